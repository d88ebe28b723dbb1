package journal

// The payloads of the engine, the guards and MongoDB.

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Write is a document that has changed.
type Write struct {
	Point      string // injection point of the command, if any
	Collection string
	Key        string
	Document   bson.D // as it is now; nil if it is gone
}

// Engine holds the options that an engine was opened with.
type Engine struct {
	Group, Prefix             string
	LockTimeout, PollInterval time.Duration
	HistoryRetention          time.Duration // zero means forever, here and below
	EventRetention            time.Duration
	LegacyWindow              time.Duration // zero if a worker or a stored journal does not report it
	// KeepsUnfinished is false with ExpireUnfinished, and for a worker that does not report it.
	KeepsUnfinished bool
}

// OpenedEngine converts an observed engine to its journal form.
func OpenedEngine(opened observe.Engine) *Engine {
	return &Engine{
		Group: opened.Group, Prefix: opened.CollectionPrefix, LockTimeout: opened.LockTimeout, PollInterval: opened.PollInterval,
		HistoryRetention: max(0, opened.HistoryRetention), EventRetention: max(0, opened.EventRetention),
		LegacyWindow: opened.LegacyWindow, KeepsUnfinished: !opened.ExpireUnfinished,
	}
}

// Closing describes an engine that is closed on its own: by user code, or as one of several.
type Closing struct {
	Engine int // counts the EngineOpened events of the process's incarnation, from 1
	Group  string
	Topics []string // those that were subscribed when the engine began to close
	Tasks  []int    // all that the engine has started
	// Error is the result of Close, and Abandoned says that tasks were still running. Both are set
	// only in EngineClosed.
	Error     string
	Abandoned bool
}

// Subscription is a process's subscription to a topic. Concurrency is how many handlers it may run
// at once; the rest is the group's policy as the process saw it.
type Subscription struct {
	Group, Topic string
	Concurrency  int
	MaxRetries   int64
	RetryDelay   time.Duration
	Latest       bool // a new group gets only events published later
	FirstGetsAll bool // unless it is the first of its topic
}

// Publication is the result of a publish, as the caller saw it.
type Publication struct {
	Topic, Event  string // the event is empty if it has no ID
	InTransaction bool   // of the caller
	Error         string
	// Unknown says that the error wraps store.ErrUnknownOutcome, so the event may be stored.
	Unknown bool `json:",omitempty"`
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

// Visited returns the injection point that an event of the kind stands for, or "".
func (*Attempt) Visited(kind Kind) string {
	switch kind {
	case HandlerStarted:
		return faultspec.HandlerStart
	case HandlerEnded:
		return faultspec.HandlerEnd
	}
	return ""
}

// Visited is as for an Attempt. The visit of a row is recorded as a command.
func (e *Effect) Visited(kind Kind) string {
	if kind != EffectPerformed || e.Row {
		return ""
	}
	return "effect.perform"
}
