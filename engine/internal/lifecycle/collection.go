package lifecycle

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// An event has no TTL, since time alone must not delete what a group has yet to handle. It has the
// end of its retention in keptUntil. From then on the collector of any process deletes it if no
// group holds it, and otherwise moves the date to its next review.

const keptUntilField = "keptUntil"

// IndexKept finds the events that are due for a review, and those that a TTL index would delete.
const IndexKept = "fencepost_events_kept"

// Collectable is the result of Commands.Collectable.
type Collectable struct {
	Due []Event // past their retention
	// Pulse or another configuration lets time delete the Expiring events and the Failures.
	Expiring []Event
	Failures []Delivery
	// Unreviewed are the subscriptions whose history is due for a review. They have only their ID
	// and their group.
	Unreviewed []Subscription
}

// Collectable finds up to limit of each kind of the collector's work. now is an estimate of the
// database's clock, which the index needs. It looks for a TTL only in the protected topics.
func (c *Commands) Collectable(now bson.DateTime, protected []string, limit int) store.Command {
	page := bson.D{is("$limit", int64(limit))}
	fields := bson.D{is("$project", Ascending("topic", "sequence", "createdAt", "unsettled", keptUntilField))}
	pipeline := []bson.D{
		match(isDueBy(now), reached(keptUntilField)), page, fields,
		union(c.Subscriptions, match(isDueForReview(now)...), page, bson.D{is("$project", Ascending("consumerGroup"))}),
	}
	if len(protected) > 0 {
		topics := in("topic", protected)
		pipeline = append(pipeline,
			union(c.Events, match(is(keptUntilField, nil), topics, hasTTL), page, fields),
			union(c.Deliveries, match(append(bson.D{c.ofGroup, topics, IsNotKept}, IsFailed...)...), page))
	}
	return store.Command{Point: protocol.CollectScan, Kind: store.Aggregate, Collection: c.Events, Pipeline: pipeline}
}

func isDueBy(now bson.DateTime) bson.E { return is(keptUntilField, bson.D{is("$lte", now)}) }

var hasTTL = is("expiresAt", bson.D{is("$lt", Never)})

// DecodeCollectable splits the result of Collectable.
func DecodeCollectable(found []bson.D) (work Collectable) {
	for _, stored := range found {
		switch {
		case document.Has(stored, "eventId"):
			work.Failures = append(work.Failures, DecodeDelivery(stored))
		case document.Has(stored, "consumerGroup"):
			work.Unreviewed = append(work.Unreviewed, DecodeSubscription(stored))
		case document.Get(stored, keptUntilField) != nil:
			work.Due = append(work.Due, DecodeEvent(stored))
		default:
			work.Expiring = append(work.Expiring, DecodeEvent(stored))
		}
	}
	return work
}

func eventID(e Event) string { return e.ID }

// ProtectEvents turns the TTL of events into a retention, after which the collector reviews them.
func (c *Commands) ProtectEvents(events []Event) store.Command {
	return store.Command{
		Point: protocol.EventKeep, Kind: store.Update, Collection: c.Events, Multi: true, Hint: indexID,
		Filter:   bson.D{among("_id", events, eventID), hasTTL},
		Pipeline: append(setStage(is(keptUntilField, "$expiresAt")), bson.D{is("$unset", bson.A{"expiresAt"})}),
	}
}

// PostponeEvents sets the next review of events that a group holds.
func (c *Commands) PostponeEvents(events []Event, now bson.DateTime, wait time.Duration) store.Command {
	return store.Command{
		Point: protocol.EventKeep, Kind: store.Update, Collection: c.Events, Multi: true, Hint: indexID,
		Filter: bson.D{among("_id", events, eventID), isDueBy(now)}, Pipeline: setStage(is(keptUntilField, nowPlus(wait))),
	}
}

// DeleteEvents deletes events that no group holds. One that has got a new stamp since it was read,
// or was published again under its key, is new to every group, and stays.
func (c *Commands) DeleteEvents(events []Event) store.Command {
	newest := slices.MaxFunc(events, func(a, b Event) int { return a.Sequence.Compare(b.Sequence) }).Sequence
	return store.Command{
		Point: protocol.EventDelete, Kind: store.Delete, Collection: c.Events, Multi: true,
		Filter: bson.D{among("_id", events, eventID), is("sequence", bson.D{is("$not", bson.D{is("$gt", newest)})})},
	}
}

// DeliveriesToAllGroups finds the deliveries of events, also those of a group that has no
// subscription yet because it is taking over. Pulse 4.5 puts several events into one delivery, so
// the unfinished deliveries of its groups are searched too.
func (c *Commands) DeliveriesToAllGroups(events []Event, groups []Subscription, asOf bson.Timestamp) store.Command {
	ids := Map(events, eventID)
	fields := bson.D{is("$project", Ascending("consumerGroup", "eventId", "eventIds", "status", "error.code", DismissedAt))}
	pipeline := []bson.D{match(anyGroup, in("eventId", ids)), fields}
	if pulse := slices.DeleteFunc(slices.Clone(groups), Subscription.HasEngine); len(pulse) > 0 {
		names := in("consumerGroup", Map(pulse, func(s Subscription) string { return s.Group }))
		topics := in("topic", Map(pulse, func(s Subscription) string { return s.Topic }))
		batches := match(names, topics, in("status", unfinishedInNewerPulse), in("eventIds", ids))
		pipeline = append(pipeline, union(c.Deliveries, batches, fields))
	}
	return store.Command{
		Point: protocol.CollectDeliveries, Kind: store.Aggregate, Collection: c.Deliveries, Pipeline: pipeline, After: asOf,
	}
}

// Holders returns the groups that have not finished each event, by its ID. found is the result of
// DeliveriesToAllGroups. The subscriptions must have been read before it, so that a cursor which
// has passed an event without a delivery shows that the group does not need the event.
func Holders(events []Event, groups []Subscription, found []bson.D) map[string][]string {
	holders, delivered := map[string][]string{}, map[[2]string]bool{}
	for _, stored := range found {
		delivery, group := DecodeDelivery(stored), document.Text(stored, "consumerGroup")
		for _, id := range append(decodeTexts(document.Get(stored, "eventIds")), delivery.EventID) {
			delivered[[2]string{group, id}] = true
			if delivery.holdsEvent() && !slices.Contains(holders[id], group) {
				holders[id] = append(holders[id], group)
			}
		}
	}
	for _, s := range groups {
		for _, event := range events {
			if event.Topic == s.Topic && !delivered[[2]string{s.Group, event.ID}] && s.willDiscover(event) {
				holders[event.ID] = append(holders[event.ID], s.Group)
			}
		}
	}
	return holders
}

func (d Delivery) holdsEvent() bool {
	return d.Status == Pending || d.Failed() || slices.Contains(unfinishedInNewerPulse, d.Status)
}

// willDiscover reports whether a scan of the group has yet to find the event.
func (s Subscription) willDiscover(event Event) bool {
	cursor := s.Cursor
	if event.Legacy() {
		cursor = s.LegacyCursor
	}
	switch {
	case s.Removing:
		return false
	case event.Marked && s.HasEngine():
		return true
	}
	return !cursor.Passed(event.Position()) && !slices.Contains(s.Skipped, event.Position())
}
