package maintenance

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// The scan reads the pending deliveries by event ID, one page with each poll. Usually that page has
// them all. In a backlog the changes find what is incomplete, and the scan is left with what no
// date shows: a write that became visible late, a wrong clock, or a topic whose changes no replica
// has checked before.

// pagesPerPass bounds a pass that hurries through the scan, so that discovery has its turn.
const pagesPerPass = 8

// round is one scan of all pending deliveries, which can span many passes.
type round struct {
	after  string                // the event ID after which the next page begins; empty between rounds
	began  bson.DateTime         // by the estimate of the database's clock
	topics []*subscription.Topic // those of which every page so far was checked
}

func (r *round) inProgress() bool { return r.after != "" }

// NextPage selects the pending deliveries that the next Pass needs.
func (m *Maintenance) NextPage() lifecycle.PendingPage {
	page := lifecycle.PendingPage{Topics: m.topics.Filter, After: m.round.after, Limit: m.pageSize()}
	now := bson.NewDateTimeFromTime(m.ServerNow())
	if !m.round.inProgress() {
		m.round = round{began: now, topics: m.topics.Subscribed()}
		return page
	}
	m.round.topics = slices.DeleteFunc(m.round.topics, func(topic *subscription.Topic) bool { return !topic.Subscribed })
	page.NewFrom, page.NewUntil = m.round.began, now // or the round would never overtake a busy topic
	return page
}

func (m *Maintenance) pageSize() int { return m.Sizes.Of(sizes.ReconcilePage, m.ReconcileBatch) }

// repairPage repairs the next page of the round. One that is not full ends the round, which has
// then checked all that had changed when it began.
func (m *Maintenance) repairPage(ctx context.Context, page []lifecycle.Delivery) (findings, error) {
	isLater, isFull := m.round.inProgress(), len(page) == m.pageSize()
	m.Sizes.CrossedIf(sizes.ReconcilePage, isLater && len(page) > 0)
	found, err := m.repairAll(ctx, page)
	found.partial = isLater || isFull
	if err != nil {
		m.round.topics = nil
	}
	if isFull {
		m.round.after = page[len(page)-1].EventID
		return found, err
	}
	m.round.after = ""
	// The margin covers the estimate's error, and the successes that were left to their workers.
	checked := lifecycle.After(m.round.began, -max(m.LockTimeout, m.settleTime()))
	for _, topic := range m.round.topics {
		topic.Scans.RepairedUntil = checked
	}
	return found, err
}

// hurry repairs further pages of the round without waiting for a poll.
func (m *Maintenance) hurry(ctx context.Context) (all findings, err error) {
	for pages := 1; m.round.inProgress() && m.Sizes.HasRoom(sizes.ReconcilePass, pagesPerPass, pages); pages++ {
		reply, err := m.Run(ctx, m.Commands.PendingDeliveries(m.NextPage()))
		if err != nil {
			return all, err
		}
		found, err := m.repairPage(ctx, lifecycle.DecodeDeliveries(reply.Documents))
		all = all.merge(found)
		if err != nil {
			return all, err
		}
	}
	return all, nil
}
