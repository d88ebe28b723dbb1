package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

var (
	// ErrConfiguration is wrapped by every [*ConfigurationError].
	ErrConfiguration = errors.New("fencepost: configuration")
	// ErrIndex is wrapped by every [*IndexError].
	ErrIndex = errors.New("fencepost: index")
	// ErrKeyReused is wrapped by every [*KeyReusedError].
	ErrKeyReused = errors.New("fencepost: " + protocol.KeyReused)
	// ErrLeaseLost means that a worker no longer owns its attempt. It is the cause with which the
	// handler's context is cancelled. Options.OnError gets it when an outcome was fenced out.
	ErrLeaseLost = process.ErrLeaseLost
	// ErrClosed is returned by calls on an engine that is closing or closed.
	ErrClosed = process.ErrClosed
	// ErrHandlerTimeout is the cause with which a handler's context is cancelled after
	// SubscribeOptions.Timeout. It wraps context.DeadlineExceeded.
	ErrHandlerTimeout = process.ErrHandlerTimeout
)

// ConfigurationError reports an invalid option, argument or server topology, and what it must be.
// It wraps [ErrConfiguration].
type ConfigurationError struct {
	Field   string // for example "Options.LockTimeout"
	Value   any    // the invalid value
	Allowed string // for example "at least 30ms"
}

func (e *ConfigurationError) Error() string {
	value := fmt.Sprintf("%#v", e.Value)
	if readable, ok := e.Value.(fmt.Stringer); ok { // such as a duration
		value = readable.String()
	}
	return fmt.Sprintf("fencepost: %s is %s; it must be %s", e.Field, value, e.Allowed)
}

func (e *ConfigurationError) Unwrap() error { return ErrConfiguration }

// KeyReusedError reports messages that were not stored, because the topic has an event with the
// same PublishOptions.Key and other data. Publishing them again fails in the same way. It wraps
// [ErrKeyReused].
type KeyReusedError struct {
	Topic    string
	Key      string // of the first such message
	Messages []int  // their indexes in the argument of PublishAll; 0 for Publish
}

func (e *KeyReusedError) Error() string {
	what := "the message is"
	if len(e.Messages) > 1 {
		what = fmt.Sprintf("%d such messages are", len(e.Messages))
	}
	return fmt.Sprintf("%v: topic %s has an event with Key %.100q, so %s not stored; "+
		"give each event a Key of its own, and use OrderingKey for what events share", ErrKeyReused, e.Topic, e.Key, what)
}

func (e *KeyReusedError) Unwrap() error { return ErrKeyReused }

// IndexError reports an index that differs from the expected one, is lost, or cannot be built. The
// engine never drops or replaces an index; that is left to you. It wraps [ErrIndex] and Cause.
//
// A running engine treats a change of its indexes as follows. [Engine.Health] answers from the last
// check, so it notices a change one call late.
//
//   - It builds a dropped unique index again, and adds nothing to the collection meanwhile. Health
//     fails until the index is built.
//   - It leaves a TTL index dropped, so nothing in the collection expires by its expiresAt.
//   - It builds any other dropped index again.
//   - It leaves a hidden or changed index as it is. Health fails only if that no longer enforces a
//     unique key.
//
// Replicas can write duplicates before they notice, and these prevent the build of that one index.
// Health then names one, and Open fails. Keep one document for each key, and delete the others;
// stop the replicas if more appear. The engine tries again within a minute. While the server
// refuses the build, delivery goes on without the index, and an event can run twice. The documents
// of a dropped collection stay lost, so the events that were in progress can run again, or never.
type IndexError struct {
	Collection string
	Index      string
	Expected   string
	Actual     string
	Cause      error // the server's error, if any
}

func (e *IndexError) Error() string {
	text := fmt.Sprintf("fencepost: index %s of collection %s: expected %s, found %s",
		e.Index, e.Collection, e.Expected, e.Actual)
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	if store.IsDuplicateKey(e.Cause) {
		text += "; keep one document for each such key, and delete the others"
	}
	return text
}

func (e *IndexError) Unwrap() []error {
	if e.Cause == nil {
		return []error{ErrIndex}
	}
	return []error{ErrIndex, e.Cause}
}

// BlockedError reports that an ordered topic waits for an event that keeps failing. It goes on when
// the event succeeds, an operator skips it, or it has used up a MaxRetries that the group has set.
type BlockedError struct {
	Topic, EventID string
	Failures       int
	LastError      string
	// RetryAt is by the database's clock. It is zero if the engine has given up, as after three
	// default timeouts, and the event waits until an operator retries or skips it.
	RetryAt time.Time
}

func (e *BlockedError) Error() string {
	next := "is retried at " + e.RetryAt.UTC().Format(time.RFC3339)
	if e.RetryAt.IsZero() {
		next = "which waits to be retried or skipped"
	}
	return fmt.Sprintf("fencepost: ordered topic %s is blocked by event %s, whose attempt %d has failed and %s: %s",
		e.Topic, e.EventID, e.Failures, next, e.LastError)
}

// StuckError reports that a topic stands still: a handler hangs, handlers only fail, a delayed
// event or a failure holds up others, the database refuses writes or its clock was set back, or no
// worker is free.
type StuckError struct {
	Topic string
	// Reason says why, in words that can follow the topic's name.
	Reason string
	// HeldKeys are up to ten ordering keys that wait for a failed delivery.
	HeldKeys []string
	// LastError is what this process has lately passed to Options.OnError, or nil.
	LastError error
}

func (e *StuckError) Error() string {
	text := fmt.Sprintf("fencepost: topic %s %s", e.Topic, e.Reason)
	if e.LastError != nil {
		text += "; the last error of this process: " + e.LastError.Error()
	}
	return text
}

// UndiscoveredError reports that events of a topic may have been deleted before the group scanned
// for them. Either the group has Options.ExpireUnfinished, or Pulse has published them with a TTL
// that ended while no engine was running. A replica of the group passes the error to its
// Options.OnError. The subscription keeps it in the field "undiscovered".
type UndiscoveredError struct {
	ConsumerGroup, Topic string
	// From and Until bound when the possibly missing events were published, by the database's
	// clock.
	From, Until time.Time
}

func (e *UndiscoveredError) Error() string {
	return fmt.Sprintf("fencepost: events of topic %s that were published from %s to %s "+protocol.Undiscovered+
		" %s discovered them",
		e.Topic, e.From.UTC().Format(time.RFC3339), e.Until.UTC().Format(time.RFC3339), e.ConsumerGroup)
}

// The values of AttemptFailure.Code.
const (
	// CodeHandlerError means that the handler failed or panicked, or the data could not be decoded.
	CodeHandlerError = "handler_error"
	// CodeHandlerTimeout means that the handler failed after SubscribeOptions.Timeout.
	CodeHandlerTimeout = "handler_timeout"
	// CodeWorkerLost means that the worker did not renew its lease in time, or that Close
	// cancelled an at-most-once handler.
	CodeWorkerLost = "worker_lost"
	// CodeEventExpired means that retention removed the event before its handler could run.
	CodeEventExpired = "event_expired"
	// CodeAlreadyTerminal is for a leftover attempt of a delivery that had already ended.
	CodeAlreadyTerminal = "delivery_already_terminal"
	// CodeDeliveryMissing is for a leftover attempt of a delivery that retention had removed.
	CodeDeliveryMissing = "delivery_missing"
)
