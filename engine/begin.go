package engine

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// An event that comes alone, while a worker of this process has nothing to do, takes a short way to
// its handler. Whoever hears of it looks for it, and creates the delivery. The worker creates the
// first attempt, leased from the beginning. That makes three round trips to the database. The long
// way, which is cheaper for many events, takes six.
//
// No discovery lease is needed. It keeps processes from materializing the same backlog, and a few
// events are none; and it ends before retention can have forgotten what it creates, which the
// event's stamp tells as well: see begunUntil.

// begunUntil is until when, by the database's clock, a delivery of the event and its first attempt
// can be created on the short way. No history expires before that (see retention.expiry), so what
// does not exist by then never existed.
func begunUntil(stamp bson.Timestamp) bson.DateTime {
	return bson.DateTime(stamp.T+discovery.Window) * 1000
}

func (p *feedPort) FreeWorkers() int {
	if !p.few || p.topic.subscription.paused {
		return 0
	}
	return min(p.work.free(), p.topic.options.MaxConcurrency-p.topic.running)
}

func (p *feedPort) Start(events []eventDocument) (int, bool, error) {
	created, err := p.createInSlots(p.ctx, p.topic, events)
	errAttempts := p.giveAll(p.ctx, p.topic, events, created)
	if errors.Is(err, errTooLate) {
		return len(created), false, errAttempts
	}
	if err = errors.Join(err, errAttempts); err == nil {
		p.wasNeeded(len(created) > 0)
	}
	return len(created), true, err
}

// createInSlots creates the deliveries, and takes a slot of the topic for each.
func (d *discoverer) createInSlots(ctx context.Context, topic *topicState, events []eventDocument) (created []deliveryDocument, err error) {
	topic.running += len(events) // before the call gives the turn away
	defer func() {               // also if the Store panics
		for range len(events) - len(created) {
			d.work.freeSlot(topic, true)
		}
	}()
	return d.createDeliveries(ctx, events, "$$NOW", begunUntil(events[0].Sequence))
}

// giveAll hands the deliveries to workers. If these have found something else meanwhile, what is
// left gets attempts that anybody can claim.
func (d *discoverer) giveAll(ctx context.Context, topic *topicState, events []eventDocument, created []deliveryDocument) error {
	given := min(len(created), max(0, d.work.free()))
	for _, delivery := range created[:given] {
		event := slices.IndexFunc(events, func(event eventDocument) bool { return event.ID == delivery.eventID })
		d.work.give(&offer{topic, delivery, events[event]})
	}
	for range created[given:] {
		d.work.freeSlot(topic, true)
	}
	now := min(bson.DateTime(events[0].Sequence.T)*1000, bson.NewDateTimeFromTime(d.host.Now())) // the stamp's clock may be far ahead
	return d.createFirstAttempts(ctx, topic, created[given:], now)
}

// begin makes the first attempt of a delivery that this process has created, leased to the worker.
// If there is one already, another process took the delivery for torn, and has repaired it.
//
// Nobody looks at the delivery again before the handler starts. A process that stood still until
// now may have missed that it was repaired, handled and forgotten: so the database refuses to make
// the attempt from begunUntil on. Recovery makes it then, if it is still missing.
func (w *workers) begin(ctx context.Context, o *offer, owner string) (x *execution, err error) {
	defer func() {
		if x == nil {
			w.work.freeSlot(o.topic, true)
		}
	}()
	first := &execution{workers: w, topic: o.topic, delivery: o.delivery}
	if o.event.Whole {
		first.event = &o.event
	}
	fields := bson.D{is("createdAt", inTime("$$NOW", begunUntil(o.event.Sequence))), is("nextAttemptAt", "$$NOW")}
	for _, field := range w.attempt(o.delivery, 1) {
		fields = append(fields, is(field.Key, bson.D{is("$literal", field.Value)}))
	}
	x, err = first.claim(ctx, owner, store.Command{
		Point: protocol.AttemptClaim, Filter: bson.D{is("_id", w.host.NewID())}, Upsert: true,
	}, fields)
	if x == nil {
		w.deliveries.tear(o.delivery.id)
	}
	return x, err
}
