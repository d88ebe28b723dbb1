// Package stores gives a crash table its data. A [Store] lists and restores records. A [Server] is
// a private Redis or PostgreSQL, which also relays the requests of a process one at a time, and
// says where each has changed something. No queue is known here, and no SQL or script is parsed.
package stores

import (
	"context"
	"net"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// Store is all that a table needs of a database, beside the steps that reach it.
type Store interface {
	// Sources names the collections, the tables or the kinds of key.
	Sources(context.Context) ([]string, error)
	// List returns the committed records by their keys, or nil if there are too many. With a step's
	// Target it returns only that record. It may reuse those of the last listing.
	List(ctx context.Context, source string, target any, last map[string]history.Record) (map[string]history.Record, error)
	// Restore deletes some records, and stores others as they were listed.
	Restore(ctx context.Context, source string, deleted, stored []history.Record) error
	// Expiries names the fields by whose dates the store deletes records.
	Expiries(ctx context.Context, source string) ([]string, error)
}

// Server is a running server that nobody else uses. It is safe for concurrent use.
type Server interface {
	Store
	// Has reports whether a source is one of this server's.
	Has(source string) bool
	// URL returns the connection string for a relay's address.
	URL(address string) string
	// Relay serves a client until its connection ends, and then closes that.
	Relay(client net.Conn, handle Handler) error
	// Touched returns the sources that may have changed since its last call.
	Touched(context.Context) ([]Touch, error)
	// Save makes the present data that of each later server of its Kind. No client may be
	// connected.
	Save(context.Context) error
	Close() error
}

// Touch is a source that may have changed.
type Touch struct {
	Source string
	// HasOnlyExpired says that the store has deleted records there by itself, and nothing else.
	HasOnlyExpired bool
}

// Kind starts servers that begin with the same data. It must be closed after them.
type Kind interface {
	// Name is the product's, such as Redis, and Port the one that a user's own server has by
	// default.
	Name() string
	Port() uint16
	// Start starts a server. If follows is set, the server gets its time from the clock.
	Start(ctx context.Context, c *clock.Clock, follows bool) (Server, error)
	Close() error
}

// Handler decides about a request. The client gets a reply only after Send or Refuse, and only if
// the handler returns true. Otherwise its connection is closed.
type Handler func(*Request) (isAnswered bool)

// Request is a command, a script or a query that may change records. It has not been sent yet.
type Request struct {
	Server Server
	// Signature is the same whenever a program makes this request, for whatever job. In a
	// transaction it includes the earlier requests.
	Signature string
	// MayHoldLocks says that its transaction has begun with an earlier request.
	MayHoldLocks bool

	// Send sets the following. IsUncommitted says that a transaction is open afterwards, and Waits
	// that the client now waits for work to arrive. Problem is the server's error, if any.
	IsUncommitted, Waits bool
	Problem              string

	send   func(Yield)
	refuse func()
	reply  []byte
}

// Yield lets other requests run while it calls wait.
type Yield func(wait func())

// Send sends the request, and keeps its reply. It yields if the request waits for another's lock.
func (r *Request) Send(yield Yield) { r.send(yield) }

// Refuse gives the request an error in place of its effect.
func (r *Request) Refuse() { r.refuse() }

// IsAnswered is false if the request was not sent, or the connection has ended.
func (r *Request) IsAnswered() bool { return r.reply != nil }
