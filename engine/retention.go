package engine

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// retention gives ended deliveries the date at which they expire.
type retention struct {
	*core
	subscriptions *subscriptions

	// there may be ended deliveries that can get their dates, and that this process does not
	// remember
	undated bool
	waiting bool // some of them wait for the cursor, which is in a backlog
	// what it does remember: deliveries that it has ended, up to some batches
	dateless    []deliveryDocument
	moreUndated bool // there were more
	// delivery id after which the next pass over undated deliveries goes on
	undatedFrom string
}

// repairUndated gives ended deliveries and all their attempts one expiry date, a batch at a time.
// The attempts come first: as long as the delivery has no date, a later pass knows that there is
// something left to do.
//
// A delivery is what keeps its event from being discovered again, so it gets its date only when the
// group's cursor has passed the event. Who moves the cursor looks for what has waited for
// that. It reports whether it has dated some and there may be more.
//
// abandoned asks only for those that ended a lock timeout ago: whoever ended the others will date
// them.
func (r *retention) repairUndated(ctx context.Context, abandoned bool) (more bool, err error) {
	forgetful := bson.A{}
	for _, topic := range r.subscriptions.topics {
		if topic.subscribed && !r.subscriptions.keepsForever(topic) {
			forgetful = append(forgetful, topic.name)
		}
	}
	if len(forgetful) == 0 {
		return false, nil
	}
	first := r.undatedFrom == ""
	deliveries, err := r.scanUndated(ctx, forgetful, abandoned)
	if err != nil {
		r.undated = true
		return false, err
	}
	full := len(deliveries) == r.options.ReconcileBatch
	ready := slices.DeleteFunc(slices.Clone(deliveries), func(delivery deliveryDocument) bool { return !r.mayForget(delivery) })
	r.waiting = r.leadCursorPast(deliveries) || r.waiting && !first
	r.undated = full
	r.moreUndated = len(ready) < len(deliveries)
	if len(ready) == 0 {
		return false, nil
	}
	err = r.giveDates(ctx, ready)
	return full && err == nil, err
}

// cursorMoved notes that deliveries which had to wait may get their expiry now.
func (r *retention) cursorMoved() { r.undated = r.undated || r.moreUndated }

// waits tells whether this process has ended deliveries that get their dates when the cursor has
// moved.
func (r *retention) waits() bool { return len(r.dateless) > 0 }

// giveDates dates the attempts, then their deliveries. After an error a later pass looks for what
// was left.
//
// A newer policy may keep them for ever, since they were found or remembered.
func (r *retention) giveDates(ctx context.Context, deliveries []deliveryDocument) error {
	deliveries = slices.DeleteFunc(slices.Clone(deliveries), func(delivery deliveryDocument) bool {
		return r.subscriptions.keepsForever(r.subscriptions.find(delivery.topic))
	})
	if len(deliveries) == 0 {
		return nil
	}
	for batch := range slices.Chunk(deliveries, r.options.DiscoveryBatch) {
		if err := r.dateBatch(ctx, batch); err != nil {
			r.undated = true
			return err
		}
	}
	return nil
}

func (r *retention) dateBatch(ctx context.Context, deliveries []deliveryDocument) error {
	if err := r.dateAttempts(ctx, deliveries); err != nil {
		return err
	}
	return r.dateDeliveries(ctx, deliveries)
}

// rememberedBatches is how many batches of deliveries may wait for their dates, which they do for
// some 10 s. Each delivery takes some 200 bytes.
const rememberedBatches = 100

// rememberDateless notes a delivery that this process has ended, so that nobody has to look for it.
// What a process forgets when it dies, the sweep finds.
func (r *retention) rememberDateless(topic *topicState, delivery deliveryDocument) {
	switch {
	case r.subscriptions.keepsForever(topic):
	case len(r.dateless) < rememberedBatches*r.options.DiscoveryBatch:
		r.dateless = append(r.dateless, delivery)
	default:
		r.undated, r.moreUndated = true, true
	}
}

// dateRemembered dates those of them whose event the cursor has passed.
func (r *retention) dateRemembered(ctx context.Context) error {
	var ready, others []deliveryDocument
	for _, delivery := range r.dateless {
		switch topic := r.subscriptions.find(delivery.topic); {
		case !topic.subscribed: // here its cursor moves no more: another process sees to it
		case r.mayForget(delivery):
			ready = append(ready, delivery)
		default:
			others = append(others, delivery)
		}
	}
	r.dateless = others
	if len(ready) == 0 {
		return nil
	}
	err := r.giveDates(ctx, ready)
	if err != nil {
		r.dateless = append(r.dateless, ready...)
	}
	return err
}

// mayForget tells whether the cursor has passed the event. A delivery that a Pulse replica has made
// does not say where its event stands: it gets its date at once, as from Pulse.
func (r *retention) mayForget(delivery deliveryDocument) bool {
	return delivery.place.IsZero() || r.subscriptions.find(delivery.topic).passed(delivery)
}

// leadCursorPast remembers where the events of ended deliveries stand that the cursor has not
// passed. Whoever found them may have died, and they may be gone: then no look finds them, and the
// cursor would stay in front of them until the topic's next event. In a backlog it waits.
func (r *retention) leadCursorPast(ended []deliveryDocument) (waits bool) {
	for _, delivery := range ended {
		topic := r.subscriptions.find(delivery.topic)
		if delivery.place.IsZero() {
			continue
		}
		feed, event := topic.place(delivery)
		if feed.Backlog { // the events in front of it come first
			waits = waits || !feed.Knows(event)
			continue
		}
		if feed.Owned = true; !feed.Knows(event) {
			feed.Remember(event, 0)
		}
	}
	return waits
}

func (r *retention) scanUndated(ctx context.Context, topics bson.A, abandoned bool) ([]deliveryDocument, error) {
	filter := bson.D{
		is("expiresAt", absent),
		r.ofGroup,
		is("topic", bson.D{is("$in", topics)}),
		is("status", bson.D{is("$in", bson.A{statusSuccess, statusError})}),
		is("_id", bson.D{is("$gt", r.undatedFrom)}),
	}
	if abandoned {
		// or absent
		filter = append(filter, is("$expr", bson.D{is("$lte", bson.A{"$endedAt", r.aLeaseAgo})}))
	}
	reply, err := r.run(ctx, store.Command{
		Point: protocol.ReconcileUndated, Kind: store.Find, Collection: r.collections.deliveries,
		Filter: filter,
		Sort:   byID,
		Limit:  int64(r.options.ReconcileBatch),
	})
	if err != nil {
		return nil, err
	}
	deliveries := decodeDeliveries(reply.Documents)
	r.undatedFrom = ""
	if len(deliveries) == r.options.ReconcileBatch {
		r.undatedFrom = deliveries[len(deliveries)-1].id
	}
	return deliveries, nil
}

func (r *retention) dateAttempts(ctx context.Context, deliveries []deliveryDocument) error {
	command := store.Command{Point: protocol.RetentionAttempts, Collection: r.collections.history, Hint: indexAttempts}
	return r.date(ctx, command, "deliveryId", deliveries, r.expireAttempts)
}

func (r *retention) dateDeliveries(ctx context.Context, deliveries []deliveryDocument) error {
	command := store.Command{Point: protocol.RetentionDelivery, Collection: r.collections.deliveries, Hint: indexID}
	return r.date(ctx, command, "_id", deliveries, func(ids bson.E, expires bson.DateTime) store.Statement {
		return store.Statement{
			Filter: bson.D{ids, is("expiresAt", absent)},
			Update: bson.D{is("$set", bson.D{is("expiresAt", expires)})},
			Multi:  true,
		}
	})
}

// expiry is when an ended delivery and its attempts are deleted. That is never while the fast path
// could create them again, which is for long if cluster time is ahead of the primary's clock.
func (r *retention) expiry(delivery deliveryDocument) bson.DateTime {
	topic := r.subscriptions.find(delivery.topic)
	_, event := topic.place(delivery)
	return max(r.subscriptions.expiry(topic, delivery.ended()), begunUntil(event.Sequence))
}

// date sends one statement for all deliveries with the same expiry. field holds their IDs.
func (r *retention) date(ctx context.Context, command store.Command, field string, deliveries []deliveryDocument, write func(bson.E, bson.DateTime) store.Statement) error {
	command.Kind, command.Unordered = store.Update, true
	values := func(d deliveryDocument) [2]int64 { return [2]int64{int64(r.expiry(d)), d.retriedAfter} }
	for _, alike := range groupBy(deliveries, values) {
		ids := among(field, alike, func(d deliveryDocument) string { return d.id })
		command.Statements = append(command.Statements, alike[0].unlessRetried(write(ids, r.expiry(alike[0]))))
	}
	_, err := r.run(ctx, command)
	return err
}

// expireAttempts dates the attempts of an ended delivery that have ended; one that is left over is
// dated when it is ended.
func (r *retention) expireAttempts(ofDeliveries bson.E, expires bson.DateTime) store.Statement {
	return store.Statement{
		Filter: bson.D{ofDeliveries, is("status", bson.D{is("$in", bson.A{statusSuccess, statusError})})},
		Update: bson.D{is("$set", bson.D{is("expiresAt", expires)})},
		Multi:  true,
	}
}

// expireLeftover dates an attempt whose delivery has ended, or is gone: then its ID is empty. It
// dates the delivery's other attempts, too, so the date must be the one that they may have already:
// whoever ended this one can be told so long after the delivery was dated.
func (r *retention) expireLeftover(ctx context.Context, attempt attemptDocument, delivery deliveryDocument) error {
	topic := r.subscriptions.find(attempt.topic)
	if r.subscriptions.keepsForever(topic) {
		return nil
	}
	delivery.retriedAfter = max(delivery.retriedAfter, attempt.retriedAfter)
	if delivery.id == "" {
		delivery.id, delivery.topic, delivery.endedAt = attempt.deliveryID, attempt.topic, attempt.endedAt
	}
	_, err := r.run(ctx, store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: r.collections.history,
		Statements: []store.Statement{delivery.unlessRetried(r.expireAttempts(is("deliveryId", attempt.deliveryID), r.expiry(delivery)))},
	})
	if err != nil { // no look would find what belongs to no delivery
		r.rememberDateless(topic, delivery)
	}
	return err
}
