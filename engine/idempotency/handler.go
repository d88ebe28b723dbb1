package idempotency

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
)

// errHandlerFailed makes Do release the key, whatever the Classifier would say.
var errHandlerFailed = errors.New("idempotency: the handler failed")

// askAgain is how often an attempt asks for a claim that it cannot have yet.
const askAgain = time.Second

// Handler guards a handler of the engine: once it has returned nil for an event of the consumer
// group, it does not run again, although the event is delivered again. The key is the consumer
// group, the topic and the event's ID.
//
// After an error, and after a crash in the middle, the handler does run again. An effect that it
// had before happens twice, unless its receiver refuses a key that it knows: give it the event's
// ID.
//
// An attempt that finds another one in flight, or does not reach the store, waits and asks again,
// as long as its context lasts: neither is the handler's failure, so no retry is spent on it. That
// the store cannot be reached is reported, at growing distances. (If it were, an event whose first
// attempt died could run out of retries before the dead attempt's claim has lapsed, and never have
// its effect.) The engine renews the attempt's lease meanwhile.
//
// Close the engine before the guard: one that is shut down refuses every event, which spends its
// retries.
//
// It panics with a *ConfigurationError if one of the two is nil.
func Handler[T any](g *Guard, handler engine.Handler[T]) engine.Handler[T] {
	switch {
	case g == nil:
		panic(&ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	case handler == nil:
		panic(&ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	return func(ctx context.Context, event engine.Event[T]) error {
		key := Event{Group: event.ConsumerGroup, Topic: event.Topic, ID: event.ID}
		for asked := 1; ; asked++ {
			called, failed := false, error(nil)
			_, err := ConsumerWorker(ctx, g, key, func(ctx context.Context) error {
				called = true
				if failed = handler(ctx, event); failed != nil {
					return errHandlerFailed // whatever its class: the engine decides whether there is a retry
				}
				return nil
			})
			if errors.Is(err, errHandlerFailed) {
				return failed
			}
			wait := worthWaiting(err)
			if called || wait == 0 || !g.Pause(ctx, wait) {
				return err
			}
			if errors.Is(err, ErrUnavailable) && asked&(asked-1) == 0 {
				g.Report(fmt.Errorf("idempotency: event %s waits: %w", event.ID, err))
			}
		}
	}
}

// worthWaiting says after what time a claim that was not granted may be, or zero if asking again
// makes no sense.
func worthWaiting(err error) time.Duration {
	var held *InFlightError
	var version *VersionError
	switch {
	case errors.As(err, &held):
		return max(time.Millisecond, min(held.RetryAfter, askAgain))
	case errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrClosed) && !errors.As(err, &version):
		return askAgain
	}
	return 0
}
