package journal

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Data is what an event tells besides its time and place. Each [Kind] has one type of it, or none.
// It is immutable, and so are the documents in it.
type Data interface {
	appendFields(line []byte) []byte // as in AppendLine
}

// Advance is how far the clock moved, and how many tasks were ready all the same.
type Advance struct {
	Span  time.Duration
	Ready int
}

// Task is a coroutine of a process.
type Task struct{ Name string }

// Problem is an error, or empty if there was none.
type Problem struct{ Error string }

// Start is the wall clock at the start of the run, in milliseconds since 1970. Slack is for runs of
// real processes: by how much the journal's times may miss the moment at which something happened.
type Start struct {
	Clock int64
	Slack time.Duration
}

// End says why something ended.
type End struct{ Reason string }

// Life is one incarnation of a process, counted from 1.
type Life struct{ Number int }

// Pause is for how long a process is frozen.
type Pause struct{ Span time.Duration }

// Command is an operation that a task asks of a database.
type Command struct {
	Point      string // the step that it performs
	Name       string
	Collection string
}

// Reply is what came of a command, at the server or at the caller.
type Reply struct {
	Point     string
	Documents int64 // read or matched; the caller's reply has none
	Error     string
}

// Script is a script that Redis has run.
type Script struct {
	Point, Name, Key string
	Arguments, Reply []string
	Error            string
}

// Write is a document that has changed.
type Write struct {
	Point      string // the step that wrote, if it was one
	Collection string
	Key        string
	Document   bson.D // as it is now; nil if it is gone
}

// Notification is a change that a change stream tells of.
type Notification struct{ Key string } // of the document

// Obstacle is the fault that a notification has met.
type Obstacle struct {
	Key   string // of the document
	Fault faults.Fault
}

// Engine is what an engine was opened with.
type Engine struct {
	Group, Prefix             string
	LockTimeout, PollInterval time.Duration
	HistoryRetention          time.Duration // zero if history is kept for ever, as the next
	EventRetention            time.Duration
}

// OpenedEngine is what the journal has of an engine that was opened.
func OpenedEngine(opened observe.Engine) *Engine {
	return &Engine{
		Group: opened.Group, Prefix: opened.CollectionPrefix, LockTimeout: opened.LockTimeout, PollInterval: opened.PollInterval,
		HistoryRetention: max(0, opened.HistoryRetention), EventRetention: max(0, opened.EventRetention),
	}
}

// Subscription is that of a process. Concurrency is how many handlers it may run at once; the rest
// is what the process was told of the group's policy.
type Subscription struct {
	Group, Topic string
	Concurrency  int
	MaxRetries   int64
	RetryDelay   time.Duration
	Latest       bool // a new group was to get only what is published from then on
}

// Publication is what a publisher was told.
type Publication struct {
	Topic, Event  string // the event is empty if it has no ID
	InTransaction bool   // of the caller
	Error         string
}

// Attempt is one run of a handler, or of what a guard protects in it.
type Attempt struct {
	Event, Topic, Group, Delivery string
	Number                        int64
	Claim                         *Claim // of the guard; nil for the handler itself
	Error                         string
}

// Claim is what a guard holds. Its fields are empty if the store has none of the kind.
type Claim struct {
	Key, Token string
	Fence      int64
}

// Effect is a side effect of an attempt.
type Effect struct {
	Name     string
	Key      string // for idempotency
	Delivery string
	Number   int64 // of the attempt
	Row      bool  // in PostgreSQL: writing it was an operation too
}

// Guard is what a process guards its handlers with.
type Guard struct {
	Store string
	Lease time.Duration
}

// Fault is a fault of the plan that has found its place.
type Fault struct{ faults.Fault }

// Member is one of the replica set, from 1, and how many of its writes were rolled back.
type Member struct{ Number, Undone int }

// Remark is what ordinary code says that it does.
type Remark struct{ Text string }

// Question is what an engine asks of its Store.
type Question struct {
	Point    string
	Key      string // of the document that it is about, if it names one
	Delivery string
	Number   int64  // of the attempt
	Token    string // of the lock
}

// Answer is what an engine was told.
type Answer struct {
	Point     string
	Result    Result
	Documents int64  // inserted or matched
	Document  bson.D // that was found
}

// Result says what a Store's error means. It is empty if there was none.
type Result string

// The results.
const (
	Unknown   Result = "unknown"   // it may have been applied, now or later, or never
	Duplicate Result = "duplicate" // what was to be inserted exists
	Refused   Result = "refused"   // it was not applied
)
