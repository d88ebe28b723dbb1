package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The queries of package inspect. Each reads a few documents, however many wait.

// MaxHeldKeys is how many failures Progress lists.
const MaxHeldKeys = 10

// Progress is what shows whether a group's work on a topic moves. A zero document does not exist.
type Progress struct {
	Subscription
	Now       bson.DateTime
	Pending   []Delivery // the first two in the topic's order
	Succeeded Delivery   // the latest
	Furthest  Delivery   // the last in the topic's order that has succeeded
	Failed    []Delivery // the earliest, if the group orders by key
	Leased    Attempt    // the one that has started first
	Next      Attempt    // the unclaimed one that is due first
	Ended     Attempt    // the one that was due last
	Handled   Attempt    // the successful one that was due last
}

// FindProgress is the query for Progress.
func (c *Commands) FindProgress(topic string, byKey bool) store.Command {
	first := func(as, from string, limit int64, order bson.D, filter ...bson.E) bson.D {
		return lookup(as, from, "topic", "topic",
			match(append(filter, c.ofGroup)...), bson.D{is("$sort", order)}, bson.D{is("$limit", limit)})
	}
	latest := func(field string) bson.D { return bson.D{is(field, int32(-1))} }
	pipeline := []bson.D{
		match(c.ofGroup, is("topic", topic)), {is("$addFields", bson.D{withNow})},
		first("pending", c.Deliveries, 2, byOrderKey, isPending),
		first("succeeded", c.Deliveries, 1, latest("updatedAt"), is("status", Success), is("expiresAt", absent)),
		first("furthest", c.Deliveries, 1, latest("eventSequence"), is("status", Success)),
		first("leased", c.History, 1, Ascending("startedAt"), isPending, is("lockToken", bson.D{is("$gt", "")})),
		first("next", c.History, 1, byDueDate, isPending, is("lockToken", absent)),
		first("ended", c.History, 1, latest("nextAttemptAt"), hasEnded, reached("nextAttemptAt")),
		first("handled", c.History, 1, latest("nextAttemptAt"), is("status", Success)),
	}
	if byKey {
		pipeline = append(pipeline,
			first("failed", c.Deliveries, MaxHeldKeys, Ascending("updatedAt"), is("status", Error), is("expiresAt", Never)))
	}
	return store.Command{Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Subscriptions, Pipeline: pipeline}
}

// DecodeProgress decodes the result of FindProgress.
func DecodeProgress(found bson.D) Progress {
	return Progress{
		Subscription: DecodeSubscription(found), Now: DecodeNow(found),
		Pending: DecodeDeliveries(joined(found, "pending")), Failed: DecodeDeliveries(joined(found, "failed")),
		Succeeded: DecodeDelivery(firstJoined(found, "succeeded")), Leased: DecodeAttempt(firstJoined(found, "leased")),
		Next: DecodeAttempt(firstJoined(found, "next")), Ended: DecodeAttempt(firstJoined(found, "ended")),
		Furthest: DecodeDelivery(firstJoined(found, "furthest")), Handled: DecodeAttempt(firstJoined(found, "handled")),
	}
}

// FrontOfKey finds the first two deliveries in the queue of an ordering key.
func (c *Commands) FrontOfKey(topic string, key Key) store.Command {
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Find, Collection: c.Deliveries, Hint: IndexKeys,
		Filter: bson.D{c.ofGroup, is("topic", topic), is(QueuedKey, key.Name)}, Sort: byOrderKey, Limit: 2,
	}
}

// maxUntried bounds the deliveries without an outcome that FirstTried passes over.
const maxUntried = 100

// FirstTried finds the first pending delivery after an order key that has an ended attempt.
func (c *Commands) FirstTried(topic string, after bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Deliveries, Hint: IndexHead,
		Pipeline: []bson.D{
			match(append(c.PendingIn(topic), is("eventSequence", bson.D{is("$gt", after)}))...),
			{is("$sort", byOrderKey)}, {is("$limit", int32(maxUntried))},
			lookup("attempt", c.History, "_id", "deliveryId", bson.D{is("$sort", Ascending("attempt"))}, limitOne),
			match(is("attempt.status", hasEnded.Value)), limitOne,
		},
	}
}

// DecodeTried decodes the result of FirstTried: the delivery, and its first attempt.
func DecodeTried(found bson.D) (Delivery, Attempt) {
	return DecodeDelivery(found), DecodeAttempt(firstJoined(found, "attempt"))
}

// joined returns the documents that a lookup has stored in a field.
func joined(found bson.D, field string) []bson.D {
	all, _ := document.Get(found, field).(bson.A)
	return Map(all, func(entry any) bson.D {
		stored, _ := entry.(bson.D)
		return stored
	})
}

func firstJoined(found bson.D, field string) bson.D {
	if all := joined(found, field); len(all) > 0 {
		return all[0]
	}
	return nil
}

// maxAhead bounds the events after a cursor whose deliveries FirstUndiscovered looks up.
const maxAhead = 20_000

// FirstUndiscovered finds the first stamped event after the group's cursor that lacks its delivery.
func (c *Commands) FirstUndiscovered(s Subscription) store.Command {
	skipped := Map(s.Skipped, func(event Position) string { return event.EventID })
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Events,
		Pipeline: append(stampedFeed.page(stampedFeed.after(s.Topic, s.Cursor), eventMetadata, maxAhead),
			match(is("_id", bson.D{is("$nin", array(skipped))})),
			lookup("deliveries", c.Deliveries, "_id", "eventId", match(c.ofGroup)),
			match(is("deliveries", bson.D{is("$size", int32(0))})), limitOne),
	}
}

// EventOfOtherTopic finds an event of a topic other than the given ones.
func (c *Commands) EventOfOtherTopic(topics []string) store.Command {
	return store.Command{
		Point: protocol.CollectTopics, Kind: store.Find, Collection: c.Events, Hint: IndexRetention,
		Filter: bson.D{is("topic", bson.D{is("$gte", ""), is("$nin", array(topics))})},
		Sort:   Ascending("topic"), Projection: Ascending("topic"), Limit: 1,
	}
}
