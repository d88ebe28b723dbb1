package broker

// The records that the test itself produces.

import (
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Produce appends a record. It works on a goroutine of the world, since a fault may stop the
// caller's while that holds the log's turn.
func (b *Broker) Produce(r Record) error {
	if err := checkTopic(r.Topic); err != nil {
		return err
	}
	done := make(chan error, 1)
	b.world.Go(func() {
		err := b.log.produce(r)
		if err == nil {
			err = b.log.follow([]string{r.Topic})
		}
		done <- err
	})
	return <-done
}

func (l *log) produce(r Record) error {
	defer l.lock()()
	metadata := &kmsg.MetadataRequest{Version: 10, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &r.Topic}}}
	response, err := l.pipe.call(metadata)
	if err != nil {
		return err
	}
	id := response.(*kmsg.MetadataResponse).Topics[0].TopicID
	partitions := []kmsg.ProduceRequestTopicPartition{{Partition: r.Partition, Records: batchOf(r, time.Now())}}
	response, err = l.pipe.call(&kmsg.ProduceRequest{Version: 7, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: r.Topic, Partitions: partitions}}})
	if err != nil {
		return err
	}
	result := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if result.ErrorCode == 0 {
		l.ofTest[position{partition{id, r.Partition}, result.BaseOffset}] = true
	}
	return kerr.ErrorForCode(result.ErrorCode)
}

// The fields of a batch that its length and its checksum leave out.
const beforeLength, beforeChecksum = 12, 21

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func batchOf(r Record, now time.Time) []byte {
	record := kmsg.Record{Key: nullable(r.Key), Value: nullable(r.Value)}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		record.Headers = append(record.Headers, kmsg.Header{Key: name, Value: []byte(r.Headers[name])})
	}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // a length of 0 takes one byte
	batch := kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: now.UnixMilli(), MaxTimestamp: now.UnixMilli(), NumRecords: 1, Records: record.AppendTo(nil),
	}
	draft := batch.AppendTo(nil)
	batch.Length = int32(len(draft) - beforeLength)
	batch.CRC = int32(crc32.Checksum(draft[beforeChecksum:], castagnoli))
	return batch.AppendTo(nil)
}

func nullable(text string) []byte {
	if text == "" {
		return nil
	}
	return []byte(text)
}
