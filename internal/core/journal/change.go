package journal

import "time"

// Change is a write to a store whose contents the journal follows. The core cannot read the store's
// documents, so they describe themselves.
type Change struct {
	Point, Collection, Key string
	Document
}

// Document is the state that a Change leaves. start is the wall clock at the start of the run.
type Document interface {
	// Fields formats each field. It returns nil if the document is gone.
	Fields(start time.Time) []Field
	// Brief formats the document for a line of a timeline.
	Brief(start time.Time) string
	// Durations returns the values that may be leases, and the time until each timestamp.
	Durations(now time.Time) []time.Duration
	// Canonical returns a payload that does not depend on the order of the fields.
	Canonical() Data
}

// Field is a formatted field of a Document.
type Field struct{ Key, Value string }

// Changer is the payload of Wrote, Deleted and Expired.
type Changer interface{ Change() Change }

// Visitor is a payload that can stand for a visit to an injection point at which no command is
// sent.
type Visitor interface{ Visited(Kind) (point string) }
