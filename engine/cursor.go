package engine

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func (p *feedPort) SwapCursor(from, to cursor) (cursor, error) {
	reply, err := p.run(p.ctx, store.Command{
		Point: protocol.CursorSettle, Kind: store.FindAndModify, Collection: p.collections.subscriptions,
		Filter:   bson.D{is("_id", p.topic.subscription.id)},
		Pipeline: []bson.D{{is("$set", cursorSwap(p.topic, p.feed, from, to))}},
	})
	if err != nil {
		return from, err
	}
	if reply.Document == nil {
		return from, p.subscriptions.ensureStillSubscribed(p.ctx, p.topic)
	}
	stored := decodeSubscription(reply.Document)
	p.topic.learn(stored.policy)
	if stored.cursorIn(p.feed) != from {
		p.retention.cursorMoved()
	}
	return stored.cursorIn(p.feed), nil
}

// cursorSwap has the condition in the update, so that the reply always shows the stored cursor.
func cursorSwap(topic *topicState, feed *feed, from, to cursor) bson.D {
	set := bson.D{is("updatedAt", "$$NOW")}
	moves := bson.D{is("$and", bson.A{feed.standsAt(from), discoveryLease.isOver.Value})}
	choose := func(field string, value any) {
		set = append(set, is(field, bson.D{is("$cond", bson.A{moves, value, "$" + field})}))
	}
	for _, field := range feed.storedCursor(to) {
		choose(field.Key, bson.D{is("$literal", field.Value)})
	}
	for _, field := range append(topic.skippedUntil(feed, to), discoveryLease.fields()...) {
		choose(field.Key, "$$REMOVE")
	}
	return set
}

// standsAt is true if the group's cursor has not been moved from there.
func (f *feed) standsAt(at cursor) bson.D {
	if at == (cursor{}) {
		// there is none
		return bson.D{is("$lte", bson.A{"$" + f.storedCursor(cursor{EventID: "any"})[0].Key, nil})}
	}
	conditions := bson.A{}
	for _, field := range f.storedCursor(at) {
		conditions = append(conditions, bson.D{is("$eq", bson.A{"$" + field.Key, bson.D{is("$literal", field.Value)}})})
	}
	return bson.D{is("$and", conditions)}
}

func (p *feedPort) Advance(to cursor) error {
	passed := p.topic.skippedUntil(p.feed, to)
	reply, err := p.run(p.ctx, store.Command{
		Point: protocol.CursorAdvance, Kind: store.Update, Collection: p.collections.subscriptions,
		Filter: discoveryLease.heldBy(p.topic, p.lease.token),
		Update: bson.D{
			is("$set", append(p.feed.storedCursor(to), p.feed.storedMoved()...)),
			is("$currentDate", bson.D{is("updatedAt", true)}),
			is("$unset", append(passed, discoveryLease.fields()...)),
		},
	})
	if err != nil {
		return err
	}
	if reply.Matched == 0 {
		return p.leaseLost()
	}
	if passed != nil {
		p.topic.beforeStart = nil
	}
	p.retention.cursorMoved()
	return nil
}

func (f *feed) storedMoved() bson.D {
	if f.Moved.Key.IsZero() { // an update would write the present
		return nil
	}
	return bson.D{is("movedPlace", f.Moved.Key), is("movedAt", f.Moved.At)}
}

// storedCursor is how the subscription tells where the group stands in the feed. Both pairs of
// fields are Pulse's.
func (f *feed) storedCursor(at cursor) bson.D {
	switch {
	case at == (cursor{}):
		return nil // an inserted timestamp of zero would become the present
	case !f.Legacy:
		return bson.D{is("cursorSequence", at.Sequence), is("cursorSequenceEventId", at.EventID)}
	}
	return bson.D{is("cursorCreatedAt", at.CreatedAt), is("cursorEventId", at.EventID)}
}
