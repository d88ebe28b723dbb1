package discovery

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Port gives one pass over one feed access to the database and the process. Queries return events
// sorted by position. A write that fails may have been applied, fully or in part.
type Port interface {
	Stamper

	// Now is the monotonic clock. Clock has observed every query that returned events.
	Now() time.Duration
	Clock() *Clock

	// Positions lists the event positions after the first argument, up to the stamp of upTo.
	Positions(after, upTo Position, asOf bson.Timestamp, limit int) ([]Position, error)
	Fetch(events []Position) ([]Event, error)
	// Marked returns marked events up to the stamp of a position.
	Marked(upTo Position, limit int) ([]Event, error)
	// Restamped returns the events with a stamp after the given one and an order key up to key. It
	// may leave out what done covers.
	Restamped(after, key bson.Timestamp, done Moved) ([]Event, error)
	// Delivered returns IDs of events that have deliveries. The result may be incomplete.
	Delivered(events []Event) (map[string]bool, error)

	// FreeWorkers is how many events can take the fast path.
	FreeWorkers() int
	// Start is the fast path: it creates deliveries without the lease, and hands them to workers.
	// Unless it returns all, some need the lease: they must wait, or the visibility window has
	// ended.
	Start(events []Event) (created int, all bool, err error)

	// Acquire takes the topic's discovery lease, or returns nil if another process has it.
	Acquire() (*Lease, error)
	// Materialize creates deliveries in the given order, fenced by the lease.
	Materialize(events []Event) error
	// Advance stores the cursor and releases the lease, fenced by it.
	Advance(to Position) error
	Release() error
	// SwapCursor stores the cursor if it is still at from and the lease is free. It revokes an
	// expired lease, and returns the stored cursor.
	SwapCursor(from, to Position) (Position, error)
}

// Lease is the subscription's state when the lease was granted.
type Lease struct {
	Cursor  Position
	Moved   Moved
	Skipped []Position // events after the cursor that need no delivery
}
