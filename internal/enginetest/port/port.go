// Package port is the interface through which a driver with its own protocol, such as
// internal/enginetest/mongodriver, joins a simulation. Calls through a [Connection] yield to other
// tasks, are subject to faults, and are journaled.
package port

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Host is an additional interface of a simulated process's host.
type Host interface {
	// Connect returns the database connection of the process's current incarnation.
	Connect() Connection
}

// Connection belongs to one incarnation of a process. Once that has ended, any call unwinds the
// calling task, so that a dead process cannot write.
type Connection interface {
	// Exchange sends a message and waits for the reply. It yields, and faults can fire, before and
	// after the message is applied. The error wraps store.ErrUnknownOutcome if the request or reply
	// was lost. If a fault rejects the command, it is a *store.Error that did not come from Apply.
	Exchange(Message) error
	// Poll runs a message that is no operation of its own: it does not yield and is not journaled,
	// but faults apply if it has a point. If the error wraps store.ErrUnknownOutcome, discard the
	// reply.
	Poll(point string, apply func()) error
	// Wait returns when the database changes, the timeout passes, or ctx is done.
	Wait(ctx context.Context, timeout time.Duration) error
	// BetweenUpsert returns the hook to call between the search and the insert of the running
	// task's upsert, or nil if the upsert is atomic, as most are.
	BetweenUpsert() func()
	// Secondary returns the state of the secondary that serves the running task's read, or nil if
	// it does not lag.
	Secondary() *mongosim.ReadBehind
	// Injected returns the fault of a kind that has fired at the running task's call.
	Injected(faults.Kind) (fault faults.Fault, fired bool)
	// Sleep waits in virtual time, or until ctx is done.
	Sleep(ctx context.Context, wait time.Duration)
	// Pause yields to other ready tasks.
	Pause()
	// Ask runs a function that uses the connection. A simulation task runs it directly; a goroutine
	// of ordinary code waits while it runs as a new task. Simultaneous calls run sorted by name,
	// then by the result of order. If ctx ends first, Ask returns its cause, and the function still
	// runs. caller is only matched against Hesitate, and may be random.
	Ask(ctx context.Context, caller, name string, order func() string, run func()) error
	// Hesitate announces that the goroutine that gets the next reply will back off for a random
	// time, up to half of span, before its next Ask, most likely as caller.
	Hesitate(caller string, span time.Duration)
	// IsTurn reports whether the caller is a simulation task rather than a goroutine of ordinary
	// code.
	IsTurn() bool
	// IsCutOff reports whether all database servers are unreachable.
	IsCutOff() bool
	// Check unwinds the running task if the incarnation has ended.
	Check()
	// Decorate applies the wrappers that the world puts around every process's Store.
	Decorate(store.Store) store.Store
	// Member is the index of the replica set member that the process believes is primary.
	Member() int
	// Changed wakes the callers of Wait. The world calls it after every write; call it after any
	// other change.
	Changed()

	// NewFeed wraps a stream in a Feed, which fails with broken when a fault or partition breaks
	// it.
	NewFeed(stream *mongosim.Stream, broken error) Feed
	// StreamOpened, StreamFailed and Notified journal what the running task saw of its change
	// stream.
	StreamOpened(point string)
	StreamFailed(point string, failure error)
	Notified(store.Change)
}

// KindWatch is the Kind of a Message that opens a change stream.
const KindWatch = "watch"

// Feed is a change stream as a process sees it, after faults have dropped, delayed or duplicated
// events, or broken it. It replaces the model's stream behind a wire server.
type Feed interface {
	// Open starts delivery, beginning with the events since the model's stream was opened.
	Open()
	// NextEvent takes the next event, or returns nil if there is none yet.
	NextEvent() (bson.D, error)
	// Token resumes after the last event taken or, if none is pending, after the last one scanned.
	Token() bson.D
	// Invalidated reports whether the last event was taken.
	Invalidated() bool
	// Wait blocks the running task until there is an event or an error, or ctx is done.
	Wait(ctx context.Context) error
	// Close ends the feed. It may be called more than once.
	Close()
}

// Message is one command sent to a server.
type Message = world.Message
