package broker

// The text of each response in a timeline.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

func assignment(data []byte) (words []string) {
	var member kmsg.ConsumerMemberAssignment
	_ = member.ReadFrom(data) // as in subscription
	for _, t := range member.Topics {
		for _, partition := range t.Partitions {
			words = append(words, fmt.Sprintf("%s/%d", t.Topic, partition))
		}
	}
	slices.Sort(words)
	return words
}

// result collects what the parts of a response say.
type result struct {
	words []string
	code  int16
}

func (r *result) add(code int16, words ...string) {
	r.code = cmp.Or(r.code, code)
	r.words = append(r.words, words...)
}

// reply has the text otherwise if there are no words.
func (r *result) reply(otherwise string) backend.Reply {
	if r.code != 0 {
		return backend.Reply{Error: kerr.TypedErrorForCode(r.code).Message}
	}
	return backend.Reply{Text: cmp.Or(strings.Join(r.words, ", "), otherwise), Rows: int64(len(r.words))}
}

// describeResponse returns a reply without its Data. It also learns the IDs of topics.
func (b *Broker) describeResponse(response kmsg.Response) backend.Reply {
	var all result
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for _, t := range r.Topics {
			all.add(t.ErrorCode)
			if t.Topic != nil {
				b.names[t.TopicID] = *t.Topic
			}
		}
	case *kmsg.ProduceResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all.add(p.ErrorCode, fmt.Sprint("offset ", p.BaseOffset))
			}
		}
	case *kmsg.FetchResponse:
		return b.describeFetched(r)
	case *kmsg.OffsetCommitResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all.add(p.ErrorCode)
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all.add(p.ErrorCode, fmt.Sprint("offset ", p.Offset))
			}
		}
	case *kmsg.OffsetFetchResponse:
		return b.describeOffsets(r)
	case *kmsg.JoinGroupResponse:
		if r.ErrorCode == kerr.MemberIDRequired.Code { // the first step of every join
			return all.reply("a member ID")
		}
		all.add(r.ErrorCode, fmt.Sprint("generation ", r.Generation))
	case *kmsg.SyncGroupResponse:
		all.add(r.ErrorCode, assignment(r.MemberAssignment)...)
		return all.reply("no partition")
	case *kmsg.HeartbeatResponse:
		all.add(r.ErrorCode)
	case *kmsg.ConsumerGroupHeartbeatResponse:
		all.add(r.ErrorCode)
	case *kmsg.EndTxnResponse:
		all.add(r.ErrorCode)
	default:
		return all.reply("answered")
	}
	return all.reply("ok")
}

func (b *Broker) describeFetched(r *kmsg.FetchResponse) backend.Reply {
	all := result{code: r.ErrorCode}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			all.add(p.ErrorCode)
			if content := contentOf(p.RecordBatches); content != "" {
				all.add(0, fmt.Sprintf("%s/%d%s", b.nameOf(t.Topic, t.TopicID), p.Partition, content))
			}
		}
	}
	return all.reply("no record")
}

func (b *Broker) describeOffsets(r *kmsg.OffsetFetchResponse) backend.Reply {
	all := result{code: r.ErrorCode}
	add := func(topic string, partition int32, offset int64) {
		if offset >= 0 {
			all.add(0, fmt.Sprintf("%s/%d at %d", topic, partition, offset))
		}
	}
	for _, t := range r.Topics { // until version 7
		for _, p := range t.Partitions {
			add(t.Topic, p.Partition, p.Offset)
		}
	}
	for _, group := range r.Groups {
		for _, t := range group.Topics {
			for _, p := range t.Partitions {
				add(b.nameOf(t.Topic, t.TopicID), p.Partition, p.Offset)
			}
		}
	}
	return all.reply("no committed offset")
}
