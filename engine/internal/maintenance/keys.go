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

// Promote creates the first attempts that the heads of the deliveries' keys lack. Call it after
// creating or ending deliveries. It ignores those of topics that are not ordered by key. After an
// error or a crash, repairKeys finds those heads.
func (m *Maintenance) Promote(ctx context.Context, deliveries []lifecycle.Delivery) (created bool, err error) {
	keyed := slices.DeleteFunc(slices.Clone(deliveries), func(d lifecycle.Delivery) bool { return !d.Key.Ordered })
	for _, ofTopic := range lifecycle.GroupBy(keyed, func(d lifecycle.Delivery) string { return d.Topic }) {
		keys := lifecycle.Map(ofTopic, func(d lifecycle.Delivery) string { return d.Key.Name })
		slices.Sort(keys)
		heads, promoteErr := m.promoteKeys(ctx, m.topics.Find(ofTopic[0].Topic), slices.Compact(keys))
		created = created || len(heads.Unattempted) > 0
		err = errors.Join(err, promoteErr)
	}
	return created, err
}

// promoteKeys returns the heads as it has found them.
func (m *Maintenance) promoteKeys(ctx context.Context, topic *subscription.Topic, keys []string) (lifecycle.Heads, error) {
	query := m.Commands.HeadsOf(topic.Name, keys)
	query.After = m.ClusterTime
	reply, err := m.Run(ctx, query)
	heads := lifecycle.DecodeHeads(reply.Documents)
	if len(heads.Finished) > 0 {
		dequeued, err := m.Run(ctx, m.Commands.Dequeue(heads.Finished))
		if err != nil {
			return lifecycle.Heads{}, err
		}
		if dequeued.Matched > 0 {
			return m.promoteKeys(ctx, topic, keys)
		}
	}
	for _, retried := range heads.Retried {
		_, retryErr := m.completeOperatorRetry(ctx, retried)
		err = errors.Join(err, retryErr)
	}
	if len(heads.Unattempted) == 0 {
		return heads, err
	}
	return heads, errors.Join(err, m.CreateFirstAttempts(ctx, topic, heads.Unattempted, heads.Now))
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
		heads, err := m.promoteKeys(ctx, topic, keys)
		found, repairErr := m.repairAll(ctx, heads.Attempted)
		// A delivery that is no longer its key's head may hold an expired lease, and is not seen
		// here.
		all = all.merge(found).merge(findings{repaired: err == nil && len(heads.Unattempted) > 0, leased: true, waiting: []string{topic.Name}})
		if err := errors.Join(err, repairErr); err != nil {
			return all, err
		}
	}
	all.partial = true
	return all, nil
}
