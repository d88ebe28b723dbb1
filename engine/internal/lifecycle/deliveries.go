package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Creating a delivery is fenced by a deadline on the database's clock. Otherwise a paused process
// could create one again after another had discovered the event and retention had removed the
// delivery.

// ServerTime, as a creation date, stands for the database's clock.
const ServerTime bson.DateTime = 0

// NewDelivery returns the pending delivery of an event to a group with the policy.
func (p Policy) NewDelivery(id string, event Event) Delivery {
	var key Key
	if p.ByKey {
		key = Key{Name: event.OrderingKey, Ordered: true}
	}
	return Delivery{
		ID: id, EventID: event.ID, Topic: event.Topic, Status: Pending,
		OrderKey: event.OrderKey(), Restamped: event.NewStamp(), EventCreatedAt: event.CreatedAt, Legacy: event.Legacy(),
		NotBefore: event.NotBefore, Inherited: event.Inherited, Key: key,
	}
}

// identity is what a delivery stores about itself and its event.
func (d Delivery) identity() bson.D {
	fields := bson.D{
		is("_id", d.ID),
		is("topic", d.Topic),
		is("eventCreatedAt", d.EventCreatedAt),
		is("eventSequence", d.OrderKey),
	}
	if !d.Restamped.IsZero() {
		fields = append(fields, is("eventRestamped", d.Restamped))
	}
	if d.Legacy {
		fields = append(fields, is("eventLegacy", true))
	}
	if d.NotBefore != 0 {
		fields = append(fields, is("notBefore", d.NotBefore))
	}
	if d.Inherited != nil {
		fields = append(fields, is(Inherited, d.Inherited))
	}
	if d.KeyGroup != "" {
		fields = append(fields, is(keyGroupField, d.KeyGroup))
	}
	return append(fields, d.Key.field()...)
}

// UpsertDeliveries creates deliveries, but only before the deadline. It adds missing fields to
// existing deliveries regardless of the deadline.
func (c *Commands) UpsertDeliveries(deliveries []Delivery, now, deadline bson.DateTime) store.Command {
	var created any = now
	if now == ServerTime {
		created = "$$NOW"
	}
	upsert := func(delivery Delivery) store.Statement {
		fields := bson.D{
			is("status", ifNull("status", ValueBefore(Pending, deadline))),
			is("createdAt", ifNull("createdAt", created)),
			is("updatedAt", ifNull("updatedAt", "$$NOW")),
		}
		for _, field := range delivery.identity() {
			fields = append(fields, is(field.Key, ifNull(field.Key, literal(field.Value))))
		}
		if delivery.Key.Ordered { // a finished delivery must not join its queue again
			exists := bson.D{is("$gt", bson.A{"$status", nil})}
			fields = append(fields, is(QueuedKey, bson.D{is("$cond", bson.A{exists, "$" + QueuedKey, literal(delivery.Key.Name)})}))
		}
		return store.Statement{
			Filter: bson.D{c.ofGroup, is("eventId", delivery.EventID)}, Pipeline: setStage(fields...), Upsert: true,
		}
	}
	return store.Command{
		Point: protocol.DeliveryCreate, Kind: store.Update, Collection: c.Deliveries,
		Statements: Map(deliveries, upsert), Unordered: true, Hint: IndexDelivery,
	}
}

// InsertDeliveries is cheaper for deliveries that are unlikely to exist. It uses an upsert only to
// enforce the deadline. A filter on _id needs no query plan, and Multi spares the server the
// bookkeeping of a retryable write.
func (c *Commands) InsertDeliveries(deliveries []Delivery, now, deadline bson.DateTime) store.Command {
	insert := func(delivery Delivery) store.Statement {
		fields := append(delivery.identity(), c.ofGroup, is("eventId", delivery.EventID),
			isPending, is("createdAt", now))
		if delivery.Key.Ordered {
			fields = append(fields, is(QueuedKey, delivery.Key.Name))
		}
		merged := bson.D{is("$mergeObjects", bson.A{ValueBefore(literal(fields), deadline), bson.D{is("updatedAt", "$$NOW")}, "$$ROOT"})}
		return store.Statement{
			Filter: bson.D{is("_id", delivery.ID)}, Pipeline: []bson.D{{is("$replaceWith", merged)}},
			Upsert: true, Multi: true,
		}
	}
	return store.Command{
		Point: protocol.DeliveryCreate, Kind: store.Update, Collection: c.Deliveries,
		Statements: Map(deliveries, insert), Unordered: true,
	}
}

// endedBy is the update that ends a delivery. Its values come from the last attempt, so every
// replica writes the same.
func endedBy(last Attempt, status string, extra ...bson.E) bson.D {
	fields := bson.D{
		is("status", status), is("finalAttempt", last.Number), is("endedAt", last.EndedAt), is("updatedAt", last.EndedAt),
	}
	update := set(append(fields, extra...)...)
	if status == Success && last.Key.Ordered {
		update = append(update, unset(QueuedKey))
	}
	return update
}

func (c *Commands) endDelivery(point store.Point, last Attempt, update bson.D) store.Command {
	return store.Command{
		Point: point, Kind: store.FindAndModify, Collection: c.Deliveries,
		Filter: bson.D{is("_id", last.DeliveryID), isPending, NotRetriedSince(last.Number)}, Update: update, Hint: indexID,
	}
}

// SucceedDelivery ends the delivery of a successful attempt, and returns it.
func (c *Commands) SucceedDelivery(last Attempt) store.Command {
	return c.endDelivery(protocol.DeliverySucceed, last, endedBy(last, Success))
}

// FailDelivery ends the delivery of a failed attempt, and returns it. It is kept, unless an
// operator has skipped it.
func (c *Commands) FailDelivery(last Attempt) store.Command {
	fields := bson.D{is("error", last.Error)}
	if last.ErrorCode != CodeSkipped {
		fields = append(fields, is("expiresAt", Never))
	}
	return c.endDelivery(protocol.DeliveryFail, last, endedBy(last, Error, fields...))
}

// SucceedDeliveries ends the deliveries of successful attempts, with one statement for all that get
// the same values. The reply only counts them. It is not fenced against an operator's retry, since
// the event has been handled in any case.
func (c *Commands) SucceedDeliveries(attempts []Attempt) store.Command {
	var statements []store.Statement
	values := func(a Attempt) [3]any { return [3]any{a.Number, a.EndedAt, a.Key.Ordered} }
	for _, alike := range GroupBy(attempts, values) {
		statements = append(statements, store.Statement{
			Filter: bson.D{among("_id", alike, attemptDeliveryID), isPending},
			Update: endedBy(alike[0], Success), Multi: len(attempts) > 1,
		})
	}
	return store.Command{
		Point: protocol.DeliverySucceed, Kind: store.Update, Collection: c.Deliveries,
		Statements: statements, Unordered: true, Hint: indexID,
	}
}
