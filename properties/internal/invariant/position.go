package invariant

// Positions of events and of cursors in a topic.

import (
	"cmp"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Position is a position in a topic, either among sequenced events or among legacy events, which
// have no sequence.
type Position struct {
	Sequence  bson.Timestamp
	CreatedAt bson.DateTime // of a legacy event
	EventID   string
}

// Legacy reports whether the position is among the legacy events.
func (p Position) Legacy() bool { return p.Sequence.IsZero() }

// Before reports whether p is guaranteed to precede other. Equal sequences have no guaranteed
// order.
func (p Position) Before(other Position) bool {
	if p.Legacy() != other.Legacy() {
		return false
	}
	if !p.Legacy() {
		return p.Sequence.Before(other.Sequence)
	}
	return cmp.Or(cmp.Compare(p.CreatedAt, other.CreatedAt), cmp.Compare(p.EventID, other.EventID)) < 0
}

// Cursors are a group's positions in a topic. A zero cursor precedes every event.
type Cursors struct{ Sequenced, Legacy Position }

// passed reports whether the group's cursor is at or beyond the position.
func (c Cursors) passed(position Position) bool {
	if position.Legacy() {
		return cmp.Or(cmp.Compare(c.Legacy.CreatedAt, position.CreatedAt), cmp.Compare(c.Legacy.EventID, position.EventID)) >= 0
	}
	return cmp.Or(c.Sequenced.Sequence.Compare(position.Sequence), cmp.Compare(c.Sequenced.EventID, position.EventID)) >= 0
}

func skippedBy(subscription bson.D) (positions []Position) {
	named, _ := document.Get(subscription, "skipped").(bson.A)
	for _, entry := range named {
		event, _ := entry.(bson.D)
		position := Position{EventID: document.Text(event, "_id")}
		position.Sequence, _ = document.Get(event, "sequence").(bson.Timestamp)
		position.CreatedAt, _ = document.Get(event, "createdAt").(bson.DateTime)
		positions = append(positions, position)
	}
	return positions
}

func cursorsOf(subscription bson.D) (c Cursors) {
	c.Sequenced.Sequence, _ = document.Get(subscription, "cursorSequence").(bson.Timestamp)
	c.Sequenced.EventID = document.Text(subscription, "cursorSequenceEventId")
	c.Legacy.CreatedAt, _ = document.Get(subscription, "cursorCreatedAt").(bson.DateTime)
	c.Legacy.EventID = document.Text(subscription, "cursorEventId")
	return c
}
