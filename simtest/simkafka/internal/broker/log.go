package broker

// A copy of the committed records. Checks run on the scheduler, where they cannot wait for kfake.

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Record is simkafka.Record.
type Record struct {
	Topic      string
	Key, Value string
	Headers    map[string]string
	Partition  int32
	Offset     int64
}

// partition has the ID of its topic, which may be deleted and created again.
type partition struct {
	topic  [16]byte
	number int32
}

type position struct {
	partition
	offset int64
}

type entry struct {
	Record
	ofTest bool
	// fetched tells a null value from an empty one, and has every header of a name.
	fetched *kgo.Record
}

type log struct {
	cluster *kfake.Cluster
	// turn is held by the goroutine that uses the pipe.
	turn    chan struct{}
	pipe    pipe
	entries []entry
	// next is the first offset that has not been copied.
	next map[partition]int64
	// open lists the topics in which a transaction holds records back.
	open   []string
	ofTest map[position]bool
}

func newLog(cluster *kfake.Cluster, l *listener) *log {
	return &log{
		cluster: cluster, turn: make(chan struct{}, 1), pipe: pipe{listener: l},
		next: map[partition]int64{}, ofTest: map[position]bool{},
	}
}

func (l *log) lock() (unlock func()) {
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

// follow copies what is new in the topics, and what the end of a transaction has released.
func (l *log) follow(topics []string) error {
	defer l.lock()()
	topics = slices.Concat(topics, l.open)
	slices.Sort(topics)
	l.open = nil
	for _, topic := range slices.Compact(topics) {
		if err := l.followTopic(topic); err != nil {
			return fmt.Errorf("simkafka cannot read the topic %q: %w", topic, err)
		}
	}
	return nil
}

func (l *log) followTopic(topic string) error {
	known := l.cluster.TopicInfo(topic)
	if known == nil {
		return nil
	}
	for _, info := range l.cluster.PartitionInfos(topic) {
		if info.LastStableOffset < info.HighWatermark {
			l.open = append(l.open, topic)
		}
		p := partition{known.TopicID, info.Partition}
		from := max(l.next[p], info.LogStartOffset)
		if from >= info.LastStableOffset {
			continue
		}
		if err := l.copyFrom(topic, position{p, from}); err != nil {
			return err
		}
	}
	return nil
}

func (l *log) copyFrom(topic string, from position) error {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = from.number
	wanted.FetchOffset = from.offset
	wanted.PartitionMaxBytes = math.MaxInt32
	request := kmsg.NewPtrFetchRequest()
	request.Version = 6        // the last without fetch sessions
	request.IsolationLevel = 1 // read_committed
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := l.pipe.call(request)
	if err != nil {
		return err
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: from.number, Offset: from.offset, IsolationLevel: kgo.ReadCommitted()}
	raw := &response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	fetched, next := kgo.ProcessFetchPartition(options, raw, kgo.DefaultDecompressor(), nil)
	l.next[from.partition] = next
	for _, r := range fetched.Records {
		l.entries = append(l.entries, entry{recordOf(r), l.ofTest[position{from.partition, r.Offset}], r})
	}
	return fetched.Err
}

func recordOf(r *kgo.Record) Record {
	record := Record{Topic: r.Topic, Key: string(r.Key), Value: string(r.Value), Partition: r.Partition, Offset: r.Offset}
	if len(r.Headers) > 0 {
		record.Headers = map[string]string{}
	}
	for _, header := range r.Headers {
		record.Headers[header.Key] = string(header.Value)
	}
	return record
}

// Records returns those of a topic.
func (b *Broker) Records(topic string) (records []Record) {
	for _, e := range b.log.entries {
		if e.Topic == topic {
			e.Headers = maps.Clone(e.Headers)
			records = append(records, e.Record)
		}
	}
	return records
}

// List implements state.Store.List, with what the processes have produced. Kafka keeps the order
// of the records that have one key. A partition and a timestamp are the client's choice of the
// moment, and an offset has gaps.
func (b *Broker) List() (records []state.Record, err error) {
	for i, e := range b.log.entries {
		if e.ofTest {
			continue
		}
		record := state.New(state.Message, "kafka:"+state.Safe(e.Topic))
		record.Set(state.KeyField, e.Key)
		record.Set("", e.Value)
		if e.fetched.Value == nil {
			record.Set("record.tombstone", "true")
		}
		for _, header := range e.fetched.Headers {
			record.Set("header."+header.Key, string(header.Value))
		}
		if e.Key != "" {
			record.Position = i + 1
		}
		records = append(records, record)
	}
	if len(records) > state.MaxRecords {
		return nil, state.ErrTooLarge
	}
	return records, nil
}
