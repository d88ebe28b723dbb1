package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Materialize creates deliveries, each with its first attempt. The unique indexes make it
// idempotent. Reconciliation completes a delivery that is left without its attempt.
func (p *feedPort) Materialize(events []eventDocument) error {
	for batch := range slices.Chunk(events, p.options.DiscoveryBatch) {
		if len(batch) > 1 { // for one, writing is as cheap as asking
			if err := p.keepLease(); err != nil {
				return err
			}
			unknown, err := p.unknownEvents(p.ctx, batch)
			if err != nil {
				return err
			}
			if len(unknown) < len(batch) {
				p.work.suspectIn(p.topic) // another replica has created attempts that we may claim
			}
			if batch = unknown; len(batch) == 0 {
				continue
			}
		}
		if err := p.keepLease(); err != nil {
			return err
		}
		created, late := p.writeDeliveries(p.ctx, batch, len(batch) > 1, p.granted, p.lease.ends)
		p.wasNeeded(len(created) > 0)
		if err := p.createFirstAttempts(p.ctx, p.topic, created, p.granted); err != nil || late != nil {
			return errors.Join(late, err)
		}
	}
	return nil
}

// errTooLate says that the database has refused to create deliveries.
var errTooLate = fmt.Errorf("%w: delivery.create missed its deadline; retrying on the next scan", ErrLeaseLost)

// createDeliveries returns the deliveries that it has created, also if there is an error: those
// that exist already are their creator's. From a time on, by the database's clock, none is created:
// the error is errTooLate then. now is a date or "$$NOW".
func (d *discoverer) createDeliveries(ctx context.Context, events []eventDocument, now any, until bson.DateTime) (created []deliveryDocument, err error) {
	return d.writeDeliveries(ctx, events, false, now, until)
}

// writeDeliveries is createDeliveries. fresh says that the deliveries are unlikely to exist, and
// that now is a date.
func (d *discoverer) writeDeliveries(ctx context.Context, events []eventDocument, fresh bool, now any, until bson.DateTime) (created []deliveryDocument, err error) {
	hint := indexDelivery
	deliveries := make([]deliveryDocument, len(events))
	statements := make([]store.Statement, len(events))
	for i, event := range events {
		deliveries[i] = deliveryDocument{id: d.host.NewID(), eventID: event.ID, topic: event.Topic, status: statusPending}
		deliveries[i].place, deliveries[i].restamped = event.OrderKey(), event.NewStamp()
		deliveries[i].eventCreated, deliveries[i].legacy = event.CreatedAt, event.Legacy()
		if fresh {
			statements[i], hint = d.insertDelivery(deliveries[i], now, until), ""
			continue
		}
		statements[i] = store.Statement{
			Filter:   bson.D{d.ofGroup, is("eventId", event.ID)},
			Pipeline: []bson.D{{is("$set", newDelivery(deliveries[i], now, until))}},
			Upsert:   true,
		}
	}
	reply, err := d.run(ctx, store.Command{
		Point: protocol.DeliveryCreate, Kind: store.Update, Collection: d.collections.deliveries,
		Statements: statements, Unordered: true, Hint: hint,
	})
	for i, id := range reply.Upserts {
		if id != nil {
			created = append(created, deliveries[i])
		}
	}
	if len(created) < len(events) {
		d.work.suspect()
	}
	if errors.Is(err, store.ErrUnknownOutcome) && len(d.deliveries.torn) < mostTorn/2 { // they may not exist
		for _, delivery := range deliveries {
			d.deliveries.tear(delivery.id)
		}
	}
	switch {
	case store.IsDuplicateKey(err): // another replica was faster
		err = nil
	case store.HasCode(err, store.CodeConversionFailure):
		err = errTooLate
	}
	return created, err
}

// newDelivery is the update that fills a delivery which does not exist yet and leaves one that
// exists alone. It is fenced by the database's clock: a discoverer that was paused cannot create a
// delivery after its lease has ended, when another may have discovered the event, and retention
// forgotten it.
func newDelivery(delivery deliveryDocument, now any, until bson.DateTime) bson.D {
	set := bson.D{
		is("status", bson.D{is("$ifNull", bson.A{"$status", inTime(statusPending, until)})}),
		is("createdAt", bson.D{is("$ifNull", bson.A{"$createdAt", now})}),
		is("updatedAt", bson.D{is("$ifNull", bson.A{"$updatedAt", now})}),
	}
	for _, field := range delivery.identity() {
		literal := bson.D{is("$literal", field.Value)}
		set = append(set, is(field.Key, bson.D{is("$ifNull", bson.A{"$" + field.Key, literal})}))
	}
	return set
}

// insertDelivery is an insert with the fence of newDelivery, which only an upsert can carry. By _id
// it needs no query plan, and the unique index refuses a second delivery. Multi spares the server
// the bookkeeping of a retryable write.
func (c *core) insertDelivery(delivery deliveryDocument, now any, until bson.DateTime) store.Statement {
	fields := append(delivery.identity(), c.ofGroup, is("eventId", delivery.eventID),
		is("status", statusPending), is("createdAt", now), is("updatedAt", now))
	merged := bson.D{is("$mergeObjects", bson.A{inTime(bson.D{is("$literal", fields)}, until), "$$ROOT"})}
	return store.Statement{
		Filter: bson.D{is("_id", delivery.id)}, Pipeline: []bson.D{{is("$replaceWith", merged)}},
		Upsert: true, Multi: true,
	}
}

// identity is what a delivery stores about itself and its event.
func (d deliveryDocument) identity() bson.D {
	fields := bson.D{
		is("_id", d.id),
		is("topic", d.topic),
		is("eventCreatedAt", d.eventCreated),
		is("eventSequence", d.place),
	}
	if !d.restamped.IsZero() {
		fields = append(fields, is("eventRestamped", d.restamped))
	}
	if d.legacy {
		fields = append(fields, is("eventLegacy", true))
	}
	return fields
}

// inTime is the value until a time by the database's clock, and refuses the update from then on.
func inTime(value any, until bson.DateTime) bson.D {
	return bson.D{is("$cond", bson.A{bson.D{is("$lt", bson.A{"$$NOW", until})}, value, refuseLate})}
}

// refuseLate makes the whole update fail: a text that is no number. It names a field, so that the
// server does not evaluate it ahead of time, as it does with constants.
var refuseLate = bson.D{is("$toLong", bson.D{is("$concat", bson.A{"too late to materialize", bson.D{is("$ifNull", bson.A{"$none", ""})}})})}

// createFirstAttempts inserts attempt number 1 of each.
func (d *discoverer) createFirstAttempts(ctx context.Context, topic *topicState, deliveries []deliveryDocument, now bson.DateTime) error {
	if len(deliveries) == 0 {
		return nil
	}
	documents := make([]bson.D, len(deliveries))
	for i, delivery := range deliveries {
		documents[i] = d.deliveries.newAttempt(delivery, 1, now, now)
	}
	reply, err := d.run(ctx, store.Command{
		Point: protocol.AttemptCreate, Kind: store.Insert, Collection: d.collections.history, Documents: documents, Unordered: true,
	})
	if reply.Inserted > 0 {
		topic.hasHead = true
	}
	topic.hasMore = topic.hasMore || reply.Inserted > 1
	d.work.claimable(topic, int(reply.Inserted))
	if store.IsDuplicateKey(err) {
		err = nil // somebody has repaired it already
	}
	if err != nil {
		for _, delivery := range deliveries {
			d.deliveries.tear(delivery.id)
		}
	}
	return err
}

// unknownEvents leaves out the events that other replicas have materialized: one read instead of a
// write for each.
func (d *discoverer) unknownEvents(ctx context.Context, events []eventDocument) ([]eventDocument, error) {
	ids := list(events, func(event eventDocument) string { return event.ID })
	reply, err := d.run(ctx, store.Command{
		Point: protocol.DiscoveryKnown, Kind: store.Find, Collection: d.collections.deliveries,
		Filter:     bson.D{d.ofGroup, is("eventId", bson.D{is("$in", ids)})},
		Projection: bson.D{is("eventId", int32(1))},
		Hint:       indexDelivery,
	})
	if err != nil {
		return nil, err
	}
	known := map[string]bool{} // looked up only
	for _, delivery := range reply.Documents {
		known[document.Text(delivery, "eventId")] = true
	}
	return slices.DeleteFunc(slices.Clone(events), func(event eventDocument) bool { return known[event.ID] }), nil
}
