package broker

// The injection point of each request, and its text in a timeline.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// points has the injection point of each kind of request, such as kafka.offset-commit.
var points = func() (all [kmsg.MaxKey + 1]string) {
	hump := regexp.MustCompile(`([a-z])([A-Z])`)
	for key := range all {
		all[key] = "kafka." + strings.ToLower(hump.ReplaceAllString(kmsg.NameForKey(int16(key)), "$1-$2"))
	}
	return all
}()

// describe returns a request without its Run.
func (b *Broker) describe(request kmsg.Request) backend.Request {
	point := points[request.Key()]
	op := operation.At(point)
	words := []string{kmsg.NameForKey(request.Key())}
	var oneWay bool
	switch r := request.(type) {
	case *kmsg.ApiVersionsRequest:
		return backend.Request{}
	case *kmsg.ProduceRequest:
		op.Does = operation.Writes
		oneWay = r.Acks == 0
		if topics := b.topicsOf(r); len(topics) > 0 {
			point += "." + state.Safe(topics[0])
		}
		words = append(words, b.produced(r)...)
	case *kmsg.FetchRequest:
		op.Does = operation.Reads
		words = append(words, strings.Join(b.topicsFetched(r), ","))
	case *kmsg.OffsetCommitRequest:
		op.Does = operation.Writes
		words = append(words, b.committed(r)...)
		words = append(words, "of group", r.Group)
	case *kmsg.JoinGroupRequest:
		op.Leases = []time.Duration{time.Duration(r.SessionTimeoutMillis) * time.Millisecond}
		words = append(words, r.Group, subscription(r), fmt.Sprintf("(session of %v)", op.Leases[0]))
	case *kmsg.ListOffsetsRequest:
		words = append(words, sought(r)...)
	case *kmsg.SyncGroupRequest:
		words = append(words, r.Group)
	case *kmsg.HeartbeatRequest:
		words = append(words, r.Group)
	case *kmsg.LeaveGroupRequest:
		words = append(words, r.Group)
	case *kmsg.EndTxnRequest:
		op.Does = operation.Writes
		words = append(words, fmt.Sprint("commit=", r.Commit))
	case *kmsg.TxnOffsetCommitRequest, *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest:
		op.Does = operation.Writes
	}
	return backend.Request{Point: point, Op: &op, Text: strings.Join(words, " "), OneWay: oneWay}
}

// nameOf takes both fields of a request, which has the one or the other.
func (b *Broker) nameOf(topic string, id [16]byte) string { return cmp.Or(topic, b.names[id]) }

func (b *Broker) topicsOf(r *kmsg.ProduceRequest) (topics []string) {
	for _, t := range r.Topics {
		topics = append(topics, b.nameOf(t.Topic, t.TopicID))
	}
	slices.Sort(topics)
	return topics
}

func (b *Broker) produced(r *kmsg.ProduceRequest) (words []string) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			words = append(words, fmt.Sprintf("%s/%d%s", b.nameOf(t.Topic, t.TopicID), p.Partition, contentOf(p.Records)))
		}
	}
	if r.Acks == 0 {
		words = append(words, "(acks=0)")
	}
	return words
}

var sensitive = regexp.MustCompile(`(?i)passw|secret|token`)

// contentOf shows the first value of some batches, after a space. A fetch may return any number.
func contentOf(batches []byte) string {
	const longest = 80
	var values []kmsg.Record
	for batch := new(kmsg.RecordBatch); batch.ReadFrom(batches) == nil; batches = batches[beforeLength+batch.Length:] {
		const control = 0x20
		if records, err := kfake.BatchRecords(*batch); err == nil && batch.Attributes&control == 0 {
			values = append(values, records...)
		}
	}
	if len(values) == 0 {
		return ""
	}
	text := " " + clip.To(fmt.Sprintf("%#q", values[0].Value), longest)
	if sensitive.Match(values[0].Value) {
		text = " (a value that may have a secret)"
	}
	if len(values) > 1 {
		text += fmt.Sprintf(" and %d more", len(values)-1)
	}
	return text
}

func (b *Broker) topicsFetched(r *kmsg.FetchRequest) (topics []string) {
	for _, t := range r.Topics {
		topics = append(topics, b.nameOf(t.Topic, t.TopicID))
	}
	slices.Sort(topics)
	return topics
}

func (b *Broker) committed(r *kmsg.OffsetCommitRequest) (words []string) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			words = append(words, fmt.Sprintf("%s/%d at %d", b.nameOf(t.Topic, t.TopicID), p.Partition, p.Offset))
		}
	}
	slices.Sort(words)
	return words
}

func sought(r *kmsg.ListOffsetsRequest) (words []string) {
	ends := map[int64]string{-1: "newest", -2: "oldest"}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			words = append(words, fmt.Sprintf("%s/%d %s", t.Topic, p.Partition, cmp.Or(ends[p.Timestamp], "by time")))
		}
	}
	return words
}

func subscription(r *kmsg.JoinGroupRequest) string {
	var member kmsg.ConsumerMemberMetadata
	if len(r.Protocols) > 0 {
		_ = member.ReadFrom(r.Protocols[0].Metadata) // the topics come first, and clients differ in the rest
	}
	return "for " + strings.Join(member.Topics, ",")
}
