// Package store is the engine's interface to MongoDB. It is the engine's own; users want
// [github.com/fencepost-sim/fencepost/engine/store/mongostore].
//
// The engine does not call a driver. It describes one MongoDB operation as a [Command], plain data
// whose filters and updates are the BSON that the server will see, and passes it to a [Store]. In
// production that is mongostore, a thin adapter on the official driver. In a simulation it is
// internal/backend/mongo/mongosim, an in-memory model that interprets the same BSON. A simulation
// therefore tests the exact queries that production sends.
//
// A Command is data, rather than a method per operation, so that a decorator can match it by its
// [Point] and change it. That is how mutants and faults are injected.
package store

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Point names the step of the protocol that a command carries out, for example
// "attempt.claim". Adapters send it as the command's comment, so that an operator
// reading MongoDB's profiler or currentOp sees which step is at work.
type Point string

// Kind is the MongoDB operation of a Command.
type Kind string

// The operations of the port. Each is one MongoDB command.
const (
	// Filter, Sort, Limit, Projection, Hint → Reply.Documents
	Find      Kind = "find"
	Aggregate Kind = "aggregate" // Pipeline, whose stages only read → Reply.Documents
	Insert    Kind = "insert"    // Documents, Unordered → Reply.Inserted
	// Filter, Update or Pipeline, Multi, Upsert; or Statements, Unordered → Reply.Matched,
	// Modified, Upserted
	Update Kind = "update"
	// Filter, Sort, Update or Pipeline, Upsert, ReturnBefore → Reply.Document
	FindAndModify    Kind = "findAndModify"
	Delete           Kind = "delete"          // Filter, Multi → Reply.Matched
	CreateCollection Kind = "create"          // Collection
	ListCollections  Kind = "listCollections" // → Reply.Documents, one {name: …} each
	CreateIndexes    Kind = "createIndexes"   // Indexes
	ListIndexes      Kind = "listIndexes"     // → Reply.Documents, one index specification each
	Hello            Kind = "hello"           // on the admin database → Reply.Document
	CollStats        Kind = "collStats"       // sent only to mongos → Reply.Document
)

// Writes reports whether the operation can change the database.
func (k Kind) Writes() bool {
	switch k {
	case Find, Aggregate, ListCollections, ListIndexes, Hello, CollStats:
		return false
	}
	return true
}

// Command is one MongoDB operation on one collection.
//
// Values in its documents are the Go types that the driver's bson package uses for BSON (string,
// bool, int32, int64, float64, nil, time.Time or bson.DateTime, bson.Timestamp, bson.ObjectID,
// bson.Binary, bson.D, bson.A, bson.Raw, bson.RawValue, …). A time.Time is truncated to
// milliseconds, as BSON stores it. Neither side changes a document after it was handed over.
type Command struct {
	Point      Point
	Kind       Kind
	Collection string

	Filter     bson.D
	Sort       bson.D
	Limit      int64 // documents; zero means no limit
	Projection bson.D
	Hint       string // the index that serves Filter, or a pipeline's first stage; empty for any
	// After makes Find and Aggregate see every write up to that time. It is a Reply.Time, or zero.
	After bson.Timestamp

	Update bson.D // update operators ($set, …)
	// Pipeline has the stages of Aggregate, or of a pipeline update. An update sets exactly one of
	// Update and Pipeline.
	Pipeline []bson.D
	Upsert   bool
	Multi    bool

	// ReturnBefore makes FindAndModify return the document before the update, instead of after it.
	ReturnBefore bool
	// NoRetry keeps a driver from resending FindAndModify. A server does not deduplicate a write
	// that matched nothing, so a retry can report no match and the delayed original still apply.
	NoRetry bool

	// Timeout, unless zero, is how long to wait for the reply. The outcome is unknown after it. The
	// engine sets it where it would rather try another connection than wait for a silent one.
	Timeout time.Duration

	Documents []bson.D // for Insert
	// Statements batches several updates in one Update, instead of the fields above.
	Statements []Statement
	Unordered  bool // Insert, Statements: continue after a failed part

	Indexes []Index // for CreateIndexes
}

// Statement is one update of a batch. Its fields are those of Command.
type Statement struct {
	Filter   bson.D
	Update   bson.D
	Pipeline []bson.D
	Upsert   bool
	Multi    bool
}

// Transactional is a Store whose commands can join a transaction that the context carries.
type Transactional interface {
	Store
	// InTransaction reports whether the context carries an open transaction.
	InTransaction(ctx context.Context) bool
}

// Index describes one index, in the terms of createIndexes.
type Index struct {
	Name               string
	Keys               bson.D
	Unique             bool
	ExpireAfterSeconds *int32 // a TTL index when not nil
	Sparse             bool
	Hidden             bool
	Partial            bson.D // partialFilterExpression
	Options            bson.D // others, as createIndexes takes them, such as collation
}

// Reply is the server's response to a Command.
type Reply struct {
	Documents []bson.D // Find, Aggregate, ListCollections, ListIndexes
	Document  bson.D   // FindAndModify (nil when nothing matched), Hello; nil with an error
	Inserted  int64    // documents inserted
	Matched   int64    // documents that the filter matched (Update), or that were deleted (Delete)
	Modified  int64    // documents that really changed; equal values change nothing
	Upserted  any      // the _id of the document that an upsert inserted, or nil
	Upserts   []any    // the same for each of Statements
	// Time is the database's logical clock, which also stamps documents. Nothing in the reply was
	// written later. It is zero on a standalone server, which has none, and in a caller's
	// transaction.
	Time bson.Timestamp
}

// Store runs commands. Implementations are safe for concurrent use. Both methods may block; in a
// simulation they yield to other tasks.
//
// After an error that wraps ErrUnknownOutcome, the command may or may not have been applied. Check
// for it first, since it can also be an *Error, such as a write concern timeout. Where it matters,
// the protocol reads back its own token. Any other *Error means that the server rejected the
// command.
type Store interface {
	Run(ctx context.Context, command Command) (Reply, error)
	// Watch opens a change stream for inserts into the collection. The pipeline, which may be
	// empty, is appended after $changeStream on the server.
	Watch(ctx context.Context, watch Watch) (Stream, error)
}

// Watch describes a change stream on one collection.
type Watch struct {
	Point      Point
	Collection string
	Pipeline   []bson.D
	MaxAwait   time.Duration // upper bound on one getMore
	// ResumeAfter is the resume token of the last change that was seen, or nil to start now.
	ResumeAfter bson.D
}

// Stream is an open change stream. Next is called by one task at a time; Close may be called by
// another.
type Stream interface {
	// Next waits for the next change. It returns an error when the stream failed, when it was
	// closed, or when ctx is done.
	Next(ctx context.Context) (Change, error)
	// Token is the resume token after the last change that Next returned, or of the stream's start.
	// A stream resumed from it misses nothing and repeats nothing. Only the task that calls Next
	// may call it.
	Token() bson.D
	// Close releases the stream. It may be called more than once.
	Close(ctx context.Context) error
}

// Change is one change-stream event.
type Change struct {
	Token     bson.D // resume token
	Operation string // "insert", "update", "replace", "delete", "invalidate", …
	Document  bson.D // fullDocument, if the operation carries one
	Key       bson.D // documentKey
	// Time is the database's logical clock at the change, or zero if the pipeline drops it.
	Time bson.Timestamp
}
