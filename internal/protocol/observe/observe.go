// Package observe lets a host see what users do through an engine, and what they are told.
//
// An engine asks its host once whether it is an [Observer]. Only the simulated host is one: in
// production nobody observes, and it costs nothing.
package observe

import (
	"context"
	"time"
)

// Observer sees the calls of one host's engines. All methods run on the goroutine of the caller,
// outside the host's turn.
type Observer interface {
	// Opened is told of an engine that has started.
	Opened(Engine)
	// Handle runs a user's handler and returns what it returns. It may panic, as the handler may.
	Handle(ctx context.Context, attempt Attempt, handler func(context.Context) error) error
	// Published is told what Publish returns. In a caller's transaction the event is stored when
	// that commits.
	Published(publication Publication, err error)
	// Subscribed and Unsubscribed are told after the call has succeeded.
	Subscribed(Subscription)
	Unsubscribed(group, topic string)
}

// Engine is one that runs.
type Engine struct {
	Group            string
	CollectionPrefix string
	LockTimeout      time.Duration
	PollInterval     time.Duration
	HistoryRetention time.Duration // negative: kept for ever, as the next
	EventRetention   time.Duration
	Close            func(context.Context) error
}

// Publication is an event that somebody publishes.
type Publication struct {
	Event         string // its ID; empty if it never got one
	Topic         string
	InTransaction bool // of the caller
}

// Subscription is one that somebody was given, with the options that they are told.
type Subscription struct {
	Group, Topic string
	Concurrency  int
	MaxRetries   int
	RetryDelay   time.Duration
	Latest       bool // a new group gets what is published from now on
}

// Attempt is what a handler is called for.
type Attempt struct {
	Event    string // its ID
	Topic    string
	Group    string
	Delivery string // its ID
	Number   int    // from 1
}
