package maintenance

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The collector's review of history. A group may be retired, or have dropped a topic, so once in a
// protocol.HistoryReview some process runs a round of Retention for each stored subscription. It
// need not know whether replicas serve it, since the conditions of a deletion hold for any process.

// reviewHistory reviews those of the subscriptions that no other process has taken meanwhile. It
// covers at least one, so that short-lived publishers get through all of them in time.
func (c *Collector) reviewHistory(due []lifecycle.Subscription) (err error) {
	for _, found := range due {
		reply, takeErr := c.Run(c.Context, c.Commands.TakeReview(found.ID))
		if takeErr != nil {
			return errors.Join(err, takeErr)
		}
		if reply.Document != nil {
			err = errors.Join(err, c.deleteHistoryOf(lifecycle.DecodeSubscription(reply.Document), reply.Time))
		}
		if c.Closing {
			break
		}
	}
	return err
}

// deleteHistoryOf goes by the stored retention and cursors, and never by this process's retention.
func (c *Collector) deleteHistoryOf(stored lifecycle.Subscription, asOf bson.Timestamp) error {
	stored.Policy.Retention = cmp.Or(stored.Policy.Retention, stored.ReplicaRetention)
	if stored.Policy.Retention <= 0 {
		return nil
	}
	topic := subscription.Stored(stored)
	topics := &subscription.Registry{Process: c.Process, Topics: []*subscription.Topic{topic}}
	r := &Retention{Process: c.Process, commands: c.Commands.OfGroup(stored.Group), topics: topics}
	err := r.round(topics.Topics)
	for _, alike := range lifecycle.GroupBy(r.unpassed, func(d lifecycle.Delivery) bool { return d.Legacy }) {
		events := lifecycle.Map(alike, lifecycle.Delivery.EventPosition)
		err = errors.Join(err, c.passDeleted(topic, topic.Feed(alike[0].Legacy), events, asOf))
	}
	return err
}

// passDeleted moves a cursor past those of the events that are deleted, up to the first one that is
// still stored. The next review can then delete their deliveries.
//
// A cursor stays a visibility window behind, so a group's last replica leaves it in front of the
// last events that it has handled. This process does not know that group's LegacyWindow, and waits
// for protocol.SettledAfter instead.
func (c *Collector) passDeleted(topic *subscription.Topic, feed *discovery.Feed, events []lifecycle.Position, asOf bson.Timestamp) error {
	now := c.ServerNow()
	if !asOf.IsZero() {
		now = time.Unix(min(now.Unix(), int64(asOf.T)), 0)
	}
	settled := now.Add(-max(protocol.SettledAfter, c.LegacyWindow))
	events = slices.DeleteFunc(events, func(event lifecycle.Position) bool {
		return max(int64(event.Sequence.T), event.CreatedAt.Time().Unix()) >= settled.Unix()
	})
	if len(events) == 0 {
		return nil
	}
	query := c.Commands.EventPositions(feed.Legacy, topic.Name, feed.Cursor, slices.MaxFunc(events, lifecycle.Position.Compare), 1)
	query.After = asOf
	reply, err := c.Run(c.Context, query)
	for _, stored := range lifecycle.DecodeEvents(reply.Documents) {
		events = slices.DeleteFunc(events, func(event lifecycle.Position) bool { return event.Passed(stored.Position()) })
	}
	if err != nil || len(events) == 0 {
		return err
	}
	move := topic.CursorMove(feed, slices.MaxFunc(events, lifecycle.Position.Compare))
	_, err = c.Run(c.Context, c.Commands.SwapCursor(move, feed.Cursor))
	return err
}
