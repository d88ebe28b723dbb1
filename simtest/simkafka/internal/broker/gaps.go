package broker

// An aborted transaction uses up offsets, as a rollback uses up the numbers of a sequence. So some
// runs without faults begin with such a gap, which shows that a stored offset is an ID.

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// VaryNumbers implements that of state.Store. Only a topic that gets transactions can have gaps, so
// leaveGaps waits for the first one.
func (b *Broker) VaryNumbers(round int) { b.gapRound = round }

// leaveGaps comes before a transaction's first record in a topic.
func (b *Broker) leaveGaps(topics []string) error {
	defer b.log.lock()()
	for _, topic := range topics {
		if b.gapRound == 0 || slices.Contains(b.withGap, topic) || b.cluster.TopicInfo(topic) == nil {
			continue
		}
		b.withGap = append(b.withGap, topic)
		const maxRounds = 2
		for range maxRounds*len(b.withGap) + b.gapRound { // no other topic or round has that many
			if err := b.log.abortNothing(topic); err != nil {
				return err
			}
		}
	}
	return nil
}

// abortNothing ends an empty transaction. Its marker takes an offset in each partition, and no
// consumer shows it.
func (l *log) abortNothing(topic string) error {
	id := "fencepost-gap"
	response, err := l.pipe.call(&kmsg.InitProducerIDRequest{Version: 1, TransactionalID: &id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1})
	if err != nil {
		return err
	}
	producer := response.(*kmsg.InitProducerIDResponse)
	joined := kmsg.AddPartitionsToTxnRequestTopic{Topic: topic}
	for _, info := range l.cluster.PartitionInfos(topic) {
		joined.Partitions = append(joined.Partitions, info.Partition)
	}
	_, err = l.pipe.call(&kmsg.AddPartitionsToTxnRequest{
		Version: 1, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{joined},
	})
	if err != nil {
		return err
	}
	response, err = l.pipe.call(&kmsg.EndTxnRequest{Version: 1, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch})
	if err != nil {
		return err
	}
	return errors.Join(kerr.ErrorForCode(producer.ErrorCode), kerr.ErrorForCode(response.(*kmsg.EndTxnResponse).ErrorCode))
}
