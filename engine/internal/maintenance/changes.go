package maintenance

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// If more deliveries are pending than a poll reads, most of them only wait. Partial states are then
// found by their dates: see lifecycle.Changes. The group checks each change once, so the cost
// follows the throughput and not the backlog, and a replica continues where a dead one has stopped.

const (
	// batchesPerChangePage is how many times ReconcileBatch a page of changes holds.
	batchesPerChangePage = 20
	// topicsPerSort keeps a query within the 200 index ranges that a server merges without sorting.
	topicsPerSort = 100
)

// settleTime is how old a change must be to be checked. By then its worker has normally made the
// write that follows, and every change with an earlier date is visible.
func (m *Maintenance) settleTime() time.Duration {
	return min(2*m.PollInterval, protocol.VisibilitySeconds*time.Second)
}

// repairChanges checks the next page of changes of the topics whose subscriptions were just read.
func (m *Maintenance) repairChanges(ctx context.Context, checked lifecycle.Checked) (all findings, err error) {
	var dated []*subscription.Topic
	for _, topic := range m.topics.Subscribed() {
		_, wasRead := checked.Until[topic.Name]
		switch {
		case !wasRead:
		case checkedUntil(topic, checked) == 0:
			all.undated = true
		default:
			dated = append(dated, topic)
		}
	}
	for topics := range sizes.Chunk(m.Sizes, sizes.RecentTopics, topicsPerSort, dated) {
		found, repairErr := m.repairChangesOf(ctx, topics, checked)
		all = all.merge(found)
		err = errors.Join(err, repairErr, m.freeKeys(ctx, topics, checked))
	}
	return all, err
}

// freeKeys starts the next heads of the keys that an operator has freed in a transaction. Such a
// change becomes visible only with the commit, when its date may have been passed. MongoDB ends a
// transaction after a minute by default, and the audit allows an event as long as this does.
func (m *Maintenance) freeKeys(ctx context.Context, topics []*subscription.Topic, checked lifecycle.Checked) error {
	var names []string
	from := checked.Now
	for _, topic := range topics {
		if topic.Policy.ByKey {
			names = append(names, topic.Name)
			from = min(from, cmp.Or(ifPast(topic.Scans.FreedUntil, checked.Now), checkedUntil(topic, checked)))
		}
	}
	if len(names) == 0 {
		return nil
	}
	reply, err := m.Run(ctx, m.Commands.StillQueued(names, lifecycle.After(from, -protocol.AuditWindow)))
	if err == nil {
		err = m.Promote(ctx, lifecycle.DecodeDeliveries(reply.Documents))
	}
	if err != nil {
		return err
	}
	for _, topic := range topics {
		topic.Scans.FreedUntil = checked.Now
	}
	return nil
}

// checkedUntil returns the date up to which the group, or this process's scan, has checked a
// topic's changes. It is zero if there is none.
func checkedUntil(topic *subscription.Topic, checked lifecycle.Checked) bson.DateTime {
	return max(ifPast(checked.Until[topic.Name], checked.Now), ifPast(topic.Scans.RepairedUntil, checked.Now))
}

// ifPast returns zero for a date in the future, which is from before the clock was set back.
func ifPast(date, now bson.DateTime) bson.DateTime {
	if date > now {
		return 0
	}
	return date
}

func (m *Maintenance) repairChangesOf(ctx context.Context, topics []*subscription.Topic, checked lifecycle.Checked) (
	found findings, err error) {
	names := lifecycle.Map(topics, func(topic *subscription.Topic) string { return topic.Name })
	from := slices.Min(lifecycle.Map(topics, func(topic *subscription.Topic) bson.DateTime { return checkedUntil(topic, checked) }))
	changes, more, err := m.readChanges(ctx, names, from, lifecycle.After(checked.Now, -m.settleTime()))
	if err != nil {
		return found, err
	}
	until := from
	if len(changes) > 0 {
		until = changes[len(changes)-1].At // and not the end of the range, whose changes a lag may still hide
		found, err = m.repairChanged(ctx, changes)
		if err != nil {
			return found, err
		}
	}
	behind := slices.DeleteFunc(slices.Clone(names), func(topic string) bool {
		stored := ifPast(checked.Until[topic], checked.Now)
		return stored >= until || (stored != 0 && len(changes) == 0) // an idle group writes nothing
	})
	if len(behind) > 0 {
		_, err = m.Run(ctx, m.Commands.RecordRepairs(behind, until))
	}
	found.behind = more && err == nil
	return found, err
}

// readChanges returns a page of changes, with all that share the date of its last one. It reports
// whether there may be later ones.
func (m *Maintenance) readChanges(ctx context.Context, topics []string, after, until bson.DateTime) (
	changes []lifecycle.Change, more bool, err error) {
	limit := m.Sizes.Of(sizes.RecentChanges, batchesPerChangePage*m.ReconcileBatch)
	reply, err := m.Run(ctx, m.Commands.Changes(topics, after, until, limit))
	changes = lifecycle.DecodeChanges(reply.Documents)
	if len(changes) < limit {
		return changes, false, err
	}
	m.Sizes.CrossedIf(sizes.RecentChanges, true)
	last := changes[len(changes)-1].At
	reply, err = m.Run(ctx, m.Commands.Changes(topics, last-1, last, 0))
	changes = slices.DeleteFunc(changes, func(c lifecycle.Change) bool { return c.At == last })
	return append(changes, lifecycle.DecodeChanges(reply.Documents)...), true, err
}

// repairChanged repairs the changed deliveries that are still pending, and the heads of their keys.
// The heads are read last, so they include what follows a delivery that has ended meanwhile.
func (m *Maintenance) repairChanged(ctx context.Context, changes []lifecycle.Change) (findings, error) {
	changed := lifecycle.Map(changes, func(c lifecycle.Change) lifecycle.Delivery { return c.Delivery })
	reply, err := m.Run(ctx, m.Commands.PendingAmong(lifecycle.DeliveryIDs(changed)))
	if err != nil {
		return findings{}, err
	}
	heads, err := m.headsOf(ctx, changed)
	if err != nil {
		return findings{}, err
	}
	pending := append(lifecycle.DecodeDeliveries(reply.Documents), heads.Pending...)
	slices.SortFunc(pending, func(a, b lifecycle.Delivery) int { return strings.Compare(a.ID, b.ID) })
	return m.repairAll(ctx, slices.CompactFunc(pending, func(a, b lifecycle.Delivery) bool { return a.ID == b.ID }))
}
