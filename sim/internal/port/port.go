// Package port is how a driver with a protocol of its own takes part in a simulated world, as that
// of sim/mongodriver does. What goes through a [Connection] gives way to other tasks, is struck by
// faults and stands in the journal.
package port

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// Host is what the host of a simulated process is besides.
type Host interface {
	// Connect returns the connection of the process's present life to the database.
	Connect() Connection
}

// Connection is called by tasks of one life of a process. After its end it unwinds whoever calls
// it: the dead do not write.
type Connection interface {
	// Exchange sends a message and waits for the reply: it is issued, gives way, is applied, gives
	// way, and is answered. Faults strike between. The error wraps store.ErrUnknownOutcome if the
	// request or the reply was lost; it is a *store.Error that Apply did not return if the database
	// refuses such commands.
	Exchange(Message) error
	// Poll is for messages that are not operations of their own: they give no way and leave no
	// trace, but faults strike them, if they have a point. If the error wraps
	// store.ErrUnknownOutcome, the reply is to be thrown away.
	Poll(point string, apply func()) error
	// Wait returns when something of the database has changed, and at the latest after the time or
	// when ctx is done.
	Wait(ctx context.Context, patience time.Duration) error
	// BetweenUpsert returns what is to be called between the search and the insert of the running
	// task's upsert, or nil: most upserts are done in one step.
	BetweenUpsert() func()
	// Secondary is what the secondary has that answers the running task's read, or nil if it does
	// not lag.
	Secondary() *mongosim.ReadBehind
	// Injected returns the fault of a kind that has fired at the running task's call.
	Injected(faults.Kind) (fault faults.Fault, fired bool)
	// Sleep lets virtual time pass, until ctx is done at the latest.
	Sleep(ctx context.Context, wait time.Duration)
	// Pause gives way to the other tasks that are ready.
	Pause()
	// Ask runs a function that uses the connection: at once if a task of the world calls, and
	// otherwise as a task of its own, for which the calling goroutine of ordinary code waits.
	// Functions that are asked for at the same moment run in the order of their names, and of what
	// order returns. The error is the cause for which ctx is done; the function runs all the same.
	// who asks matters to those who Hesitate; it can be random.
	Ask(ctx context.Context, who, name string, order func() string, run func()) error
	// Hesitate says that the goroutine of ordinary code that gets the next answer will wait for a
	// random time, up to half of this, before it asks again, most likely as who.
	Hesitate(who string, most time.Duration)
	// IsTurn tells whether a task of the world calls, and not a goroutine of ordinary code.
	IsTurn() bool
	// IsCutOff tells whether no server of the database can be reached now.
	IsCutOff() bool
	// Check unwinds the running task if the connection's life is over.
	Check()
	// Decorate wraps a Store as the world wraps that of every process.
	Decorate(store.Store) store.Store
	// Member is the member of the replica set, from 0, that the process takes for the primary.
	Member() int
	// Changed lets those look again that Wait. The world calls it after every write; whoever
	// changes something else does too.
	Changed()

	// NewFeed returns a feed of a stream. One that faults break, or that a partition cuts off,
	// fails with the error broken.
	NewFeed(stream *mongosim.Stream, broken error) Feed
	// StreamOpened, StreamFailed and Notified tell the journal what the running task has seen of
	// its change stream.
	StreamOpened(point string)
	StreamFailed(point string, failure error)
	Notified(store.Change)
}

// Message is one command on its way to a server.
type Message struct {
	Point      string // the step that the command performs, by which faults find it
	Kind       string
	Collection string
	// Context is that of a task that waits for the reply, or nil. Where there is ordinary code,
	// which gives deadlines to engines, a call that hangs is given up at its end.
	Context context.Context
	// Apply lets the server run the command. It is called once, unless the request is lost. It
	// returns how many documents the reply is about, and the error that the server answers with.
	// Between the parts of a batch it calls between, since other clients' commands come there.
	Apply func(between func()) (documents int64, err error)
}

// KindWatch is the Kind of a Message that opens a change stream.
const KindWatch = "watch"

// Feed is a change stream of the model, event by event, as a process gets it: what faults drop,
// delay, duplicate or break is dropped, delayed, duplicated or broken. It stands in the place of
// the model's stream behind a wire server.
type Feed interface {
	// Open begins to feed the process. What happened since the stream was opened in the model is in
	// it.
	Open()
	// NextEvent takes the next event, or returns nil if there is none yet.
	NextEvent() (bson.D, error)
	// Token resumes the stream after what was taken, or after all that was looked at if nothing is
	// left to take.
	Token() bson.D
	// Invalidated reports whether the last event was taken.
	Invalidated() bool
	// Wait lets the running task sleep until there is an event or an error, or until ctx is done.
	Wait(ctx context.Context) error
	// Close ends the feed. It may be called more than once.
	Close()
}
