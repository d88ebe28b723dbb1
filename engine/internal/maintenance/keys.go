package maintenance

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Promote starts the deliveries that follow ended ones in their keys. It ignores topics that are
// not ordered by key. After an error or a crash, repairKeys finds those heads.
func (m *Maintenance) Promote(ctx context.Context, ended []lifecycle.Delivery) (err error) {
	for _, ofTopic := range keyedByTopic(ended) {
		topic := m.topics.Find(ofTopic[0].Topic)
		heads, readErr := m.headsOf(ctx, topic, keysOf(ofTopic))
		_, startErr := m.startHeads(ctx, topic, heads)
		err = errors.Join(err, readErr, startErr)
	}
	return err
}

// keyedByTopic groups the deliveries of the topics that are ordered by key.
func keyedByTopic(deliveries []lifecycle.Delivery) [][]lifecycle.Delivery {
	keyed := slices.DeleteFunc(slices.Clone(deliveries), func(d lifecycle.Delivery) bool { return !d.Key.Ordered })
	return lifecycle.GroupBy(keyed, topicOf)
}

func keysOf(deliveries []lifecycle.Delivery) []string {
	keys := lifecycle.Map(deliveries, func(d lifecycle.Delivery) string { return d.Key.Name })
	slices.Sort(keys)
	return slices.Compact(keys)
}

// headsOf reads the heads of the keys, after it has dequeued those that are finished. With an error
// it returns no head.
func (m *Maintenance) headsOf(ctx context.Context, topic *subscription.Topic, keys []string) (lifecycle.Heads, error) {
	for len(keys) > 0 {
		query := m.Commands.HeadsOf(topic.Name, keys)
		query.After = m.ClusterTime
		reply, err := m.Run(ctx, query)
		if err != nil {
			return lifecycle.Heads{}, err
		}
		heads := lifecycle.DecodeHeads(reply.Documents)
		if len(heads.Finished) == 0 {
			return heads, nil
		}
		dequeued, err := m.Run(ctx, m.Commands.Dequeue(heads.Finished))
		if err != nil {
			return lifecycle.Heads{}, err
		}
		if dequeued.Matched == 0 {
			return heads, nil
		}
	}
	return lifecycle.Heads{}, nil
}

// startHeads creates the attempts of deliveries that have just become heads. It does not ask which
// exist, since hardly any do, and the unique index refuses those.
func (m *Maintenance) startHeads(ctx context.Context, topic *subscription.Topic, heads lifecycle.Heads) (created int, err error) {
	var first []lifecycle.Delivery
	for _, head := range heads.Pending {
		if head.RetriedAfter == 0 {
			first = append(first, head)
			continue
		}
		retried, retryErr := m.completeOperatorRetry(ctx, head)
		if retried {
			created++
		}
		err = errors.Join(err, retryErr)
	}
	inserted, insertErr := m.createFirstAttempts(ctx, topic, first, heads.Now)
	return created + inserted, errors.Join(err, insertErr)
}

// repairHeads makes the writes that the heads of the keys are missing.
func (m *Maintenance) repairHeads(ctx context.Context, topic *subscription.Topic, keys []string) (findings, error) {
	heads, err := m.headsOf(ctx, topic, keys)
	if err != nil {
		return findings{}, err
	}
	return m.repairAll(ctx, heads.Pending)
}

// repairKeys continues the scan of the topics that are ordered by key. It visits only the head of
// each key, so a blocked key costs the same however many events wait behind it.
func (m *Maintenance) repairKeys(ctx context.Context) (all findings, err error) {
	for _, topic := range m.topics.Subscribed() {
		if topic.Policy.ByKey {
			found, repairErr := m.repairKeysOf(ctx, topic)
			all, err = all.merge(found), errors.Join(err, repairErr)
		}
	}
	return all, err
}

func (m *Maintenance) repairKeysOf(ctx context.Context, topic *subscription.Topic) (all findings, err error) {
	all.partial = topic.Scans.NextKey != ""
	for pages := 0; m.Sizes.HasRoom(sizes.ReconcilePass, pagesPerPass, pages); pages++ {
		reply, err := m.Run(ctx, m.Commands.QueuedKeys(topic.Name, topic.Scans.NextKey, m.Sizes.Of(sizes.KeyPage, m.ReconcileBatch)))
		if err != nil {
			return all, err
		}
		if len(reply.Documents) == 0 {
			topic.Scans.NextKey = ""
			return all, nil
		}
		m.Sizes.CrossedIf(sizes.KeyPage, topic.Scans.NextKey != "")
		keys := lifecycle.Map(reply.Documents, func(key bson.D) string { return document.Text(key, "_id") })
		topic.Scans.NextKey = keys[len(keys)-1] + "\x00" // the next possible key
		found, err := m.repairHeads(ctx, topic, keys)
		// A delivery that is no longer its key's head may hold an expired lease, and is not seen
		// here.
		all = all.merge(found).merge(findings{leased: true, waiting: []string{topic.Name}})
		if err != nil {
			return all, err
		}
	}
	all.partial = true
	return all, nil
}
