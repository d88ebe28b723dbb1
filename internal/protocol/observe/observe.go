// Package observe lets a host see users' calls to an engine, and their results.
//
// An engine checks once whether its host is an [Observer]. Only the simulated host is one, so
// observing costs nothing in production.
package observe

import (
	"context"
	"time"
)

// Observer sees the calls of one host's engines. All methods run on the goroutine of the caller,
// outside the host's turn.
type Observer interface {
	// Opened is called when an engine has started.
	Opened(Engine)
	// Handle runs a user's handler and returns what it returns. It may panic, as the handler may.
	Handle(ctx context.Context, attempt Attempt, handler func(context.Context) error) error
	// Published is called with the result of Publish. In a caller's transaction the event is stored
	// on commit.
	Published(publication Publication, err error)
	// Subscribed and Unsubscribed are called after the call has succeeded.
	Subscribed(Subscription)
	Unsubscribed(group, topic string)
}

// Tracker is an Observer that tells the engines of one host apart.
type Tracker interface {
	// Track is called once for each engine, before the engine starts.
	Track() Lifetime
}

// Lifetime follows one engine, which may end before its process. Its methods run in the host's
// turn.
type Lifetime interface {
	// Go starts a task of the engine, in place of the host's Go.
	Go(name string, task func())
	// Closing is called by a tracked Close, with the topics that are subscribed.
	Closing(topics []string)
	// Closed is called with the result of such a call, if the call has waited for the engine.
	Closed(err error)
}

// Engine describes an open engine.
type Engine struct {
	Group            string
	CollectionPrefix string
	LockTimeout      time.Duration
	PollInterval     time.Duration
	HistoryRetention time.Duration // negative means forever, also for EventRetention
	EventRetention   time.Duration
	ExpireUnfinished bool
	LegacyWindow     time.Duration
	Lifetime         Lifetime // nil unless the host is a Tracker
	// Close is for the host's own shutdown, so Lifetime does not see the call.
	Close func(context.Context) error
	// CloseTracked is the Close of user code, which Lifetime sees.
	CloseTracked func(context.Context) error
}

// Publication describes a published event.
type Publication struct {
	Event         string // its ID; empty if it never got one
	Topic         string
	InTransaction bool // of the caller
}

// Subscription describes a subscription, with the effective options that its caller sees.
type Subscription struct {
	Group, Topic string
	Concurrency  int
	MaxRetries   int
	RetryDelay   time.Duration
	Latest       bool // a new group gets what is published from now on
	// FirstGetsAll says that Latest does not apply to the first group of a topic.
	FirstGetsAll bool
}

// Attempt identifies one handler call.
type Attempt struct {
	Event    string // its ID
	Topic    string
	Group    string
	Delivery string // its ID
	Number   int    // from 1
}
