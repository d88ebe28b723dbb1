package journal

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Data is the payload of an event. Each [Kind] has one payload type, or none. It is immutable, and
// so are the documents in it.
type Data interface {
	appendFields(line []byte) []byte // as in AppendLine
}

// Advance is how far the clock moved, and how many tasks were ready when it did.
type Advance struct {
	Span  time.Duration
	Ready int
}

// Task is a coroutine of a process.
type Task struct{ Name string }

// Problem is an error, or empty if there was none.
type Problem struct{ Error string }

// Start is the wall clock at the start of the run, in Unix milliseconds. Slack is the uncertainty
// of the journal's times in a run of real processes.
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

// Command is a database operation that a task issues.
type Command struct {
	Point      string // its injection point
	Name       string
	Collection string
	// Detail is for timelines only. It may differ between equal runs, as temporary paths do.
	Detail string `json:",omitempty"`
	// Op is for the search. It is nil if the point says all that is known, as in a saved run.
	Op *operation.Op `json:"-"`
}

// Operation returns what the command does.
func (c *Command) Operation() operation.Op {
	if c.Op == nil {
		return operation.At(c.Point)
	}
	return *c.Op
}

// Reply is the outcome of a command, at the server or at the caller.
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
	Point      string // injection point of the command, if any
	Collection string
	Key        string
	Document   bson.D // as it is now; nil if it is gone
}

// Notification is a change that a change stream delivered.
type Notification struct{ Key string } // of the document

// Obstacle is a fault injected into a notification.
type Obstacle struct {
	Key   string // of the document
	Fault faults.Fault
}

// Engine holds the options that an engine was opened with.
type Engine struct {
	Group, Prefix             string
	LockTimeout, PollInterval time.Duration
	HistoryRetention          time.Duration // zero means forever, here and below
	EventRetention            time.Duration
}

// OpenedEngine converts an observed engine to its journal form.
func OpenedEngine(opened observe.Engine) *Engine {
	return &Engine{
		Group: opened.Group, Prefix: opened.CollectionPrefix, LockTimeout: opened.LockTimeout, PollInterval: opened.PollInterval,
		HistoryRetention: max(0, opened.HistoryRetention), EventRetention: max(0, opened.EventRetention),
	}
}

// Subscription is a process's subscription to a topic. Concurrency is how many handlers it may run
// at once; the rest is the group's policy as the process saw it.
type Subscription struct {
	Group, Topic string
	Concurrency  int
	MaxRetries   int64
	RetryDelay   time.Duration
	Latest       bool // a new group gets only events published later
}

// Publication is the result of a publish, as the caller saw it.
type Publication struct {
	Topic, Event  string // the event is empty if it has no ID
	InTransaction bool   // of the caller
	Error         string
}

// Attempt is one call of a handler, or one guarded execution inside it.
type Attempt struct {
	Event, Topic, Group, Delivery string
	Number                        int64
	Claim                         *Claim // of the guard; nil for the handler itself
	Error                         string
}

// Claim is a guard's hold on a key. Fields that its store does not support are empty.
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
	Row      bool  // a database write, so it counts as an operation too
}

// Guard describes a process's idempotency guard.
type Guard struct {
	Store string
	Lease time.Duration
}

// Fault is a planned fault that was injected.
type Fault struct{ faults.Fault }

// Member is a replica set member, numbered from 1, and how many of its writes were rolled back.
type Member struct{ Number, Undone int }

// Remark is a note that user code adds to the journal.
type Remark struct {
	Text   string
	Detail string `json:",omitempty"` // as that of a Command
}

// Question is an engine's request to its Store.
type Question struct {
	Point    string
	Key      string // of the document that it is about, if it names one
	Delivery string
	Number   int64  // of the attempt
	Token    string // of the lock
}

// Answer is the Store's response, as the engine saw it.
type Answer struct {
	Point     string
	Result    Result
	Documents int64  // inserted or matched
	Document  bson.D // that was found
}

// Result classifies a Store's error. It is empty on success.
type Result string

// The results.
const (
	Unknown   Result = "unknown"   // it may have been applied, now or later, or never
	Duplicate Result = "duplicate" // duplicate key
	Refused   Result = "refused"   // it was not applied
)
