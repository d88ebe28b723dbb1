package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// CursorMove is a new position for the group's cursor in one feed.
type CursorMove struct {
	Subscription string
	Legacy       bool
	To           Position
	DropSkipped  bool // the cursors have then passed all of Subscription.Skipped
	DropDueDates bool // the same for Subscription.DueDates
}

// removedFields lists the fields that the move unsets.
func (m CursorMove) removedFields() []string {
	var lists []string
	if m.DropSkipped {
		lists = append(lists, "skipped")
	}
	if m.DropDueDates {
		lists = append(lists, dueDatesField)
	}
	return append(lists, DiscoveryLease.fields()...)
}

// AdvanceCursor moves the cursor under the discovery lease, and releases the lease.
func (c *Commands) AdvanceCursor(move CursorMove, token string, moved discovery.Moved) store.Command {
	fields := append(cursorFields(move.Legacy, move.To), movedFields(moved)...)
	return store.Command{
		Point: protocol.CursorAdvance, Kind: store.Update, Collection: c.Subscriptions,
		Filter: DiscoveryLease.heldBy(move.Subscription, token),
		Update: append(set(fields...), touch, unset(move.removedFields()...)),
	}
}

// SwapCursor moves the cursor if it is still at from and the discovery lease is free. It revokes an
// expired lease. The condition is in the update, so that the reply always has the subscription.
func (c *Commands) SwapCursor(move CursorMove, from Position) store.Command {
	fields := bson.D{is("updatedAt", "$$NOW")}
	allowed := bson.D{is("$and", bson.A{cursorIsAt(move.Legacy, from), reached(DiscoveryLease.until).Value})}
	change := func(field string, value any) {
		fields = append(fields, is(field, bson.D{is("$cond", bson.A{allowed, value, "$" + field})}))
	}
	for _, field := range cursorFields(move.Legacy, move.To) {
		change(field.Key, literal(field.Value))
	}
	for _, field := range move.removedFields() {
		change(field, "$$REMOVE")
	}
	return store.Command{
		Point: protocol.CursorSettle, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter: bson.D{is("_id", move.Subscription)}, Pipeline: setStage(fields...),
	}
}

func cursorIsAt(legacy bool, at Position) bson.D {
	if at == (Position{}) { // no cursor is stored
		return bson.D{is("$lte", bson.A{"$" + cursorFields(legacy, Position{EventID: "any"})[0].Key, nil})}
	}
	equals := func(field bson.E) any { return bson.D{is("$eq", bson.A{"$" + field.Key, literal(field.Value)})} }
	return bson.D{is("$and", bson.A(Map(cursorFields(legacy, at), equals)))}
}

// cursorFields and movedFields omit zero timestamps, which a server would replace with the current
// time.
func cursorFields(legacy bool, at Position) bson.D {
	switch {
	case at == (Position{}):
		return nil
	case legacy:
		return bson.D{is("cursorCreatedAt", at.CreatedAt), is("cursorEventId", at.EventID)}
	}
	return bson.D{is("cursorSequence", at.Sequence), is("cursorSequenceEventId", at.EventID)}
}

func movedFields(moved discovery.Moved) bson.D {
	if moved.Key.IsZero() {
		return nil
	}
	return bson.D{is("movedPlace", moved.Key), is("movedAt", moved.At)}
}

func skippedField(events []Position) bson.D {
	if len(events) == 0 {
		return nil
	}
	return bson.D{is("skipped", bson.A(Map(events, func(event Position) any { return positionFields(event) })))}
}

// positionFields are named as in the event.
func positionFields(event Position) bson.D {
	f := feedOf(event.Sequence.IsZero())
	return bson.D{is("_id", event.EventID), is(f.field, f.value(event))}
}
