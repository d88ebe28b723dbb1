package maintenance

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Promote starts the deliveries that follow ended ones in their keys. It ignores topics that are
// not ordered by key. After an error or a crash, reconciliation finds those heads.
func (m *Maintenance) Promote(ctx context.Context, ended []lifecycle.Delivery) error {
	heads, err := m.headsOf(ctx, ended)
	for _, ofTopic := range lifecycle.GroupBy(heads.Pending, topicOf) {
		_, startErr := m.createAttempts(ctx, ofTopic, 0, heads.Now)
		err = errors.Join(err, startErr)
	}
	return err
}

// startable leaves out the deliveries that wait behind the head of their ordering key. With an
// error it returns none.
func (m *Maintenance) startable(ctx context.Context, deliveries []lifecycle.Delivery) (lifecycle.Heads, error) {
	heads, err := m.headsOf(ctx, deliveries)
	if err != nil {
		return lifecycle.Heads{}, err
	}
	startable, isWanted := lifecycle.Heads{Now: heads.Now}, map[string]bool{}
	for _, delivery := range deliveries {
		isWanted[delivery.ID] = true
		if !delivery.Key.Ordered {
			startable.Pending = append(startable.Pending, delivery)
		}
	}
	for _, head := range heads.Pending { // as it is now: an operator may have retried it since
		if isWanted[head.ID] {
			startable.Pending = append(startable.Pending, head)
		}
	}
	return startable, nil
}

// behindInTheirKeys marks, by ID, the pending deliveries that another of them precedes in its key.
// That spares the query for their heads.
func behindInTheirKeys(pending []lifecycle.Delivery) map[string]bool {
	type queue struct{ topic, key string }
	isBehind := map[string]bool{}
	for _, ofKey := range lifecycle.GroupBy(keyed(pending), func(d lifecycle.Delivery) queue { return queue{d.Topic, d.Key.Name} }) {
		first := slices.MinFunc(ofKey, func(a, b lifecycle.Delivery) int {
			return cmp.Or(a.OrderKey.Compare(b.OrderKey), cmp.Compare(a.EventID, b.EventID))
		})
		for _, delivery := range ofKey {
			isBehind[delivery.ID] = delivery.ID != first.ID
		}
	}
	return isBehind
}

// keyed returns the deliveries of the topics that are ordered by key.
func keyed(deliveries []lifecycle.Delivery) (ofKeys []lifecycle.Delivery) {
	for _, delivery := range deliveries {
		if delivery.Key.Ordered {
			ofKeys = append(ofKeys, delivery)
		}
	}
	return ofKeys
}

// headsOf reads the heads of the deliveries' ordering keys. With an error it returns no head.
func (m *Maintenance) headsOf(ctx context.Context, deliveries []lifecycle.Delivery) (all lifecycle.Heads, err error) {
	byTopic := lifecycle.GroupBy(keyed(deliveries), topicOf)
	for topics := range sizes.Chunk(m.Sizes, sizes.KeyTopics, lifecycle.TopicsPerCommand, byTopic) {
		heads, err := m.readHeads(ctx, slices.Concat(topics...))
		if err != nil {
			return lifecycle.Heads{}, err
		}
		all.Now = max(all.Now, heads.Now)
		all.Pending = append(all.Pending, heads.Pending...)
	}
	return all, nil
}

// readHeads dequeues the heads that are finished, until every key has one that is not.
func (m *Maintenance) readHeads(ctx context.Context, deliveries []lifecycle.Delivery) (lifecycle.Heads, error) {
	for {
		query := m.Commands.HeadsOf(deliveries)
		query.After = m.ClusterTime
		reply, err := m.Run(ctx, query)
		heads := lifecycle.DecodeHeads(reply.Documents)
		if len(heads.Finished) == 0 {
			return heads, err
		}
		dequeued, err := m.Run(ctx, m.Commands.Dequeue(heads.Finished))
		if dequeued.Matched == 0 || err != nil {
			return heads, err
		}
	}
}
