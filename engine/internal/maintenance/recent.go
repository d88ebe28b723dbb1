package maintenance

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A full scan of the pending deliveries takes a poll for every few hundred, most of which only
// wait. While it spans several passes, each also checks the deliveries that have changed last.

// recentPages is how many pages of each kind of change a pass looks at. Changes that are displaced
// between two polls, and an operator's interrupted retry, are left to the full scan.
const recentPages = 20

// repairRecent checks each recent change once.
func (m *Maintenance) repairRecent(ctx context.Context) (found findings, err error) {
	var changes []lifecycle.Attempt // or deliveries, which have no DeliveryID
	topics := lifecycle.Map(m.topics.Subscribed(), func(topic *subscription.Topic) string { return topic.Name })
	limit := m.Sizes.Of(sizes.RecentChanges, recentPages*m.ReconcileBatch)
	byKey := slices.ContainsFunc(m.topics.Subscribed(), func(topic *subscription.Topic) bool { return topic.Policy.ByKey })
	for _, query := range m.Commands.RecentChanges(topics, byKey, limit, m.Sizes) {
		reply, err := m.Run(ctx, query)
		if err != nil {
			return found, err
		}
		m.Sizes.CrossedIf(sizes.RecentChanges, len(reply.Documents) == limit)
		changes = append(changes, lifecycle.DecodeAttempts(reply.Documents)...)
	}
	var changed, overdue []string
	var ofKeys []lifecycle.Delivery // one that has ended may have left its key without an attempt
	checked := make(map[string]bool, len(changes))
	for _, change := range changes {
		done, seen := m.recent[change.ID]
		// A success gets one more poll, in which its worker normally ends the delivery.
		checked[change.ID] = seen || change.Status != lifecycle.Success
		if checked[change.ID] && !done {
			changed = append(changed, cmp.Or(change.DeliveryID, change.ID))
			ofKeys = append(ofKeys, lifecycle.Delivery{Topic: change.Topic, Key: change.Key})
		}
		if seen && !done {
			overdue = append(overdue, change.DeliveryID)
		}
	}
	if len(changed) > 0 {
		defer func(before []string) { m.round.graceOver = before }(m.round.graceOver)
		m.round.graceOver = overdue
		found, err = m.repairAmong(ctx, changed)
	}
	for _, ofTopic := range keyedByTopic(ofKeys) {
		ofHeads, repairErr := m.repairHeads(ctx, m.topics.Find(ofTopic[0].Topic), keysOf(ofTopic))
		found = found.merge(ofHeads)
		err = errors.Join(err, repairErr)
	}
	if err == nil {
		m.recent = checked
	}
	return found, err
}
