package lifecycle

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// An event has no TTL, since time alone must not delete what a group has yet to handle. It has a
// date, keptUntil, before which the collector leaves it alone. That date only rises.

const keptUntilField = "keptUntil"

// IndexRetention lists each topic's events by keptUntil, apart from those that have a TTL.
const IndexRetention = "fencepost_events_retention"

var hasTTL = is("expiresAt", bson.D{is("$lt", Never)})

// DueEvents finds events whose keptUntil is over, in the topics from the given name on.
func (c *Commands) DueEvents(from string, now bson.DateTime, limit int) store.Command {
	return store.Command{
		Point: protocol.CollectScan, Kind: store.Find, Collection: c.Events, Hint: IndexRetention,
		Filter: bson.D{is("topic", bson.D{is("$gte", from)}), is("expiresAt", nil), isDueBy(now)},
		Sort:   Ascending("topic", "expiresAt", keptUntilField), Projection: eventMetadata, Limit: int64(limit),
	}
}

func isDueBy(now bson.DateTime) bson.E { return is(keptUntilField, bson.D{is("$lte", now)}) }

// ExpiringEvents finds events with a TTL, which Pulse and earlier releases write.
func (c *Commands) ExpiringEvents(topics []string, limit int) store.Command {
	return store.Command{
		Point: protocol.CollectExpiring, Kind: store.Find, Collection: c.Events, Hint: IndexRetention,
		Filter: bson.D{in("topic", topics), hasTTL}, Projection: eventMetadata, Limit: int64(limit),
	}
}

// NewestEvent finds the dates of the topic's event with the latest stamp. Its caller names the
// step.
func (c *Commands) NewestEvent(topic string) store.Command {
	return store.Command{
		Kind: store.Find, Collection: c.Events, Filter: bson.D{is("topic", topic)},
		Sort: bson.D{is("sequence", int32(-1))}, Projection: eventMetadata, Limit: 1,
	}
}

// KeepEvents raises the keptUntil of events, and folds their TTL into it. An event that is kept for
// ever has neither date, and gets none. The reply counts the events that exist.
func (c *Commands) KeepEvents(point store.Point, ids []string, until bson.DateTime) store.Command {
	own := bson.D{is("$max", bson.A{"$" + keptUntilField, "$expiresAt"})}
	raised := bson.D{is("$cond", bson.A{bson.D{is("$gt", bson.A{own, nil})}, bson.D{is("$max", bson.A{own, until})}, "$$REMOVE"})}
	return store.Command{
		Point: point, Kind: store.Update, Collection: c.Events, Multi: true, Hint: indexID,
		Filter:   bson.D{in("_id", ids)},
		Pipeline: append(setStage(is(keptUntilField, raised)), bson.D{is("$unset", bson.A{"expiresAt"})}),
	}
}

// KeptFor returns the keptUntil that protects an event for a write which needs it and has the given
// deadline. The margin is the time that such a write may take to become visible.
func KeptFor(deadline bson.DateTime) bson.DateTime {
	return After(deadline, protocol.VisibilitySeconds*time.Second)
}

// DeleteEvents deletes events that no group held at the time now, and that are all marked or all
// unmarked. Three things can happen before the command arrives, and the filter guards against each:
//
//   - An operator retries a dismissed delivery, or a new group creates a delivery. Both first raise
//     keptUntil.
//   - A publisher gives a late event a new stamp. Its sequence is then too high.
//   - A consumer finds that an event is late, and marks it.
func (c *Commands) DeleteEvents(events []Event, now bson.DateTime) store.Command {
	newest := slices.MaxFunc(events, func(a, b Event) int { return a.Sequence.Compare(b.Sequence) }).Sequence
	filter := bson.D{in("_id", EventIDs(events)), isDueBy(now), is("sequence", bson.D{is("$not", bson.D{is("$gt", newest)})})}
	if !events[0].Marked {
		filter = append(filter, is("unsettled", absent))
	}
	return store.Command{
		Point: protocol.EventDelete, Kind: store.Delete, Collection: c.Events, Multi: true, Filter: filter, Hint: indexID,
	}
}

// DeliveriesToAllGroups finds the deliveries of events, also those of a group that has no
// subscription yet because it is taking over. Pulse 4.5 puts several events into one delivery, so
// the unfinished deliveries of its groups are searched too.
func (c *Commands) DeliveriesToAllGroups(events []Event, groups []Subscription) store.Command {
	ids := EventIDs(events)
	fields := bson.D{is("$project", Ascending("consumerGroup", "eventId", "eventIds", "status", "error.code", DismissedAt))}
	pipeline := []bson.D{match(anyGroup, in("eventId", ids)), fields}
	if pulse := slices.DeleteFunc(slices.Clone(groups), Subscription.HasEngine); len(pulse) > 0 {
		names := in("consumerGroup", Map(pulse, func(s Subscription) string { return s.Group }))
		batches := match(names, is("topic", events[0].Topic), in("status", unfinishedInNewerPulse), in("eventIds", ids))
		pipeline = append(pipeline, union(c.Deliveries, batches, fields))
	}
	return store.Command{
		Point: protocol.CollectDeliveries, Kind: store.Aggregate, Collection: c.Deliveries, Pipeline: pipeline, Hint: IndexDelivery,
	}
}
