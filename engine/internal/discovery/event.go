package discovery

import (
	"cmp"
	"math"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Position is a point in a feed. One of Sequence and CreatedAt is zero.
type Position struct {
	Sequence  bson.Timestamp
	CreatedAt bson.DateTime // of a legacy event
	EventID   string
}

// Compare orders positions. The zero Position is before all others, even those created in 1969.
func (p Position) Compare(other Position) int {
	switch {
	case p == other:
		return 0
	case p == (Position{}):
		return -1
	case other == (Position{}):
		return 1
	}
	return cmp.Or(p.Sequence.Compare(other.Sequence), cmp.Compare(p.CreatedAt, other.CreatedAt),
		cmp.Compare(p.EventID, other.EventID))
}

// Passed reports whether p is at or after the event.
func (p Position) Passed(event Position) bool { return p.Compare(event) >= 0 }

// Event is a document of the events collection.
type Event struct {
	ID          string
	Topic       string
	Data        any
	Encoding    string   // of Data
	Registry    *bool    // whether its publisher had one; nil if it does not say
	Uncoded     []string // see payload.Format
	Codecs      []string // likewise
	Protobuf    []string // likewise
	Omitted     []string // likewise
	Headers     bson.D
	Whole       bool // Data and Headers were read
	CreatedAt   bson.DateTime
	Sequence    bson.Timestamp // its stamp when it was read
	First       bson.Timestamp // its original stamp, if it was restamped before the read
	Restamped   bson.Timestamp // its new stamp, if this process restamped it after the read
	Marked      bool
	NotBefore   bson.DateTime // when a delayed event is due, or zero
	KeptUntil   bson.DateTime // from when it can be deleted, or zero for never
	HasTTL      bool          // the server deletes it at KeptUntil, unless the collector is faster
	MayExpire   bool          // its publisher lets it go even if the topic has no group
	OrderingKey string
	Inherited   bson.D // not stored: what its delivery gets from a replaced group in which it failed

	moved bool // found by its order key; a later scan will reach its position
}

// Legacy reports whether the event has no stamp, like those of the legacy Pulse library before 4.4.
func (e Event) Legacy() bool { return e.Sequence.IsZero() }

// Position is where the event was when it was read.
func (e Event) Position() Position {
	if e.Legacy() {
		return Position{CreatedAt: e.CreatedAt, EventID: e.ID}
	}
	return Position{Sequence: e.Sequence, EventID: e.ID}
}

// OrderKey returns the event's sort key in an ordered topic. It is never zero, since a server may
// replace a zero timestamp with the current time. Dates outside a timestamp's range are clamped.
func (e Event) OrderKey() bson.Timestamp {
	if !e.Legacy() {
		return cmp.Or(e.First, e.Sequence)
	}
	at := min(max(e.CreatedAt, 0), math.MaxUint32*1000+999)
	return bson.Timestamp{T: uint32(at / 1000), I: uint32(at%1000) + 1}
}

// Published is when the event was stored: to the second by its first stamp, or else by its
// publisher's clock.
func (e Event) Published() bson.DateTime { return bson.DateTime(e.OrderKey().T) * 1000 }

// PublishedBy reports whether the event was stored by a cluster time.
func (e Event) PublishedBy(at bson.Timestamp) bool { return !e.OrderKey().After(at) }

// MayGoBy reports whether retention can delete the event by that time.
func (e Event) MayGoBy(at bson.DateTime) bool { return e.KeptUntil != 0 && e.KeptUntil < at }

// NewStamp is the current stamp, or zero if that is the order key.
func (e Event) NewStamp() bson.Timestamp {
	if e.Restamped.IsZero() && !e.First.IsZero() {
		return e.Sequence
	}
	return e.Restamped
}

func (e Event) in(events []Event) bool {
	return slices.ContainsFunc(events, func(other Event) bool { return other.ID == e.ID })
}

func isMarked(e Event) bool     { return e.Marked }
func byPosition(a, b Event) int { return a.Position().Compare(b.Position()) }
func byOrderKey(a, b Event) int {
	return cmp.Or(a.OrderKey().Compare(b.OrderKey()), cmp.Compare(a.ID, b.ID))
}
