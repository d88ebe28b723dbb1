package idempotency

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
)

// errHandlerFailed makes Do release the key regardless of the Classifier.
var errHandlerFailed = errors.New("idempotency: the handler failed")

// pollInterval is the longest wait between tries to claim a key.
const pollInterval = time.Second

// Handler wraps an engine handler so that it skips redeliveries of an event for which it has
// returned nil. The key is made of the consumer group, the topic and the event ID. A group that
// has replaced others claims their keys too. [ClaimFromContext] returns the same Key in every
// attempt of an event, whichever of these groups runs it.
//
// After an error or a crash the handler runs again. An effect that it already had then repeats,
// unless the receiver deduplicates it: pass the event ID as an idempotency key.
//
// If another attempt holds the key, or the store is unreachable, the attempt polls until its
// context is done, while the engine renews its lease. This uses up no retries; otherwise an event
// could exhaust them before a crashed attempt's claim expires. Nor does it count against
// SubscribeOptions.Timeout. An outage or a long wait is reported to Config.OnError at growing
// intervals.
//
// The claim is held for as long as the attempt lives. The record is kept for Config.Retention. If
// there is none, and a handler has run for the event before that, the delivery fails with
// [ErrTooOld]. An event that has only waited, or has snoozed before its handler succeeded, is
// handled at any age.
//
// An event has one key in a service. A second guarded step therefore returns an error; see
// [engine.Event.ConsumerGroups] for a key of its own.
//
// A guard that is shut down snoozes its events, so that another process handles them.
//
// Handler panics with a [*ConfigurationError] if g or handler is nil.
func Handler[T any](g *Guard, handler engine.Handler[T]) engine.Handler[T] {
	switch {
	case g == nil:
		panic(&ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	case handler == nil:
		panic(&ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	step, records := &attempt.Step{}, g.records()
	return func(ctx context.Context, event engine.Event[T]) error {
		key := attempt.Key{Records: records, Group: event.ConsumerGroup, Topic: event.Topic, Event: event.ID}
		return step.Run(ctx, key, event.Data, func(ctx context.Context) (skipped bool, err error) {
			skipped = true
			err = consume(ctx, g, event, func(ctx context.Context) error {
				skipped = false
				return handler(ctx, event)
			})
			return skipped, err
		})
	}
}

// records identifies where the guard keeps its records, so that two guards of one service are known
// to share keys.
func (g *Guard) records() any {
	if store, ok := g.config.Store.(interface{ Address() string }); ok {
		return store.Address()
	}
	if reflect.ValueOf(g.config.Store).Comparable() {
		return g.config.Store
	}
	return g
}

// consume calls handle under the claims of all groups that share the event.
func consume[T any](ctx context.Context, g *Guard, event engine.Event[T], handle func(context.Context) error) error {
	// A router that converts the data may copy Lineage by reflection. Release 0.5 had no such
	// field, and so passed the key of a rebuilt event.
	rebuilt := event.Lineage == "" || !attempt.HasType[T](ctx)
	groups, keyGroup, err := g.resolveGroups(ctx, event.ConsumerGroup, event.Lineage, rebuilt)
	if err != nil {
		return err
	}
	enclosing := ctx.Value(claimKey{})
	run := func(ctx context.Context) error {
		if err := attempt.CheckRetention(ctx, g.config.Retention); err != nil {
			return err
		}
		// Under FailOpen there may be no claim, or only that of an enclosing guard.
		if x := ctx.Value(claimKey{}); keyGroup != "" && x != enclosing {
			x.(*Execution).receiverKey = Event{Group: keyGroup, Topic: event.Topic, ID: event.ID}.Key()
		}
		return handle(ctx)
	}
	// The oldest group's claim is innermost, so that every group passes a growing Fence to a
	// receiver. All take their claims in one order, and cannot deadlock.
	for _, group := range slices.Backward(groups) {
		key, inner := Event{Group: group, Topic: event.Topic, ID: event.ID}, run
		run = func(ctx context.Context) error { return g.consumeWaiting(ctx, key, enclosing != nil, inner) }
	}
	return run(ctx)
}

// resolveGroups returns the groups to claim an event for, and the one whose key receivers get, if
// the engine has a choice. It retries while the engine's database fails. At the handler's timeout
// it snoozes the event, which frees the worker and spends no retry.
func (g *Guard) resolveGroups(ctx context.Context, name, ofEvent string, rebuilt bool) (groups []string, keyGroup string, err error) {
	shared := lineage.From(ctx)
	if shared.Resolve == nil {
		return lineage.Names(name, lineage.Decode(ofEvent)), "", nil
	}
	for try := 1; ; try++ {
		groups, keyGroup, err = shared.Resolve(rebuilt)
		if err == nil {
			return lineage.Names(name, groups), strings.Replace(name, groups[0], keyGroup, 1), nil
		}
		if try&(try-1) == 0 {
			g.Report(fmt.Errorf("idempotency: an event waits for its key: %w", err))
		}
		if shared.Attempt.Err() == nil && g.Pause(ctx, pollInterval) {
			continue
		}
		if context.Cause(shared.Attempt) == engine.ErrHandlerTimeout {
			err = engine.Snooze(pollInterval)
		}
		return nil, "", err
	}
}

// The tries from which a wait for another's claim is reported. That of a dead worker has expired
// by then, with the default lease. That of an enclosing guard never does.
const firstReport, firstNestedReport = 64, 4

// consumeWaiting runs the function unless the key has a result, and waits while it cannot tell.
func (g *Guard) consumeWaiting(ctx context.Context, key Event, nested bool, function func(context.Context) error) error {
	waiting := handlertime.Begin(ctx)
	defer waiting.End()
	for try := 1; ; try++ {
		called, handlerErr := false, error(nil)
		_, err := consumeOnce(ctx, g, key, func(ctx context.Context) error {
			called = true
			handlerErr = waiting.Run(func() error { return function(ctx) })
			if handlerErr != nil {
				return errHandlerFailed // of any class: the engine decides whether to retry
			}
			return nil
		})
		if errors.Is(err, errHandlerFailed) {
			return handlerErr
		}
		if !called && errors.Is(err, ErrClosed) {
			return g.snooze()
		}
		wait := retryDelay(err)
		if called || wait == 0 || !g.Pause(ctx, wait) {
			return err
		}
		switch unavailable := errors.Is(err, ErrUnavailable); {
		case try&(try-1) != 0: // powers of two keep a long wait out of the log
		case nested && !unavailable && try >= firstNestedReport:
			g.Report(fmt.Errorf("idempotency: event %s waits inside another guard, for good if both have one service name: %w; %s",
				key.ID, err, attempt.Remedy))
		case unavailable || try >= firstReport:
			g.Report(fmt.Errorf("idempotency: event %s waits: %w", key.ID, err))
		}
	}
}

// closedSnooze is how long an event waits after it has met a guard that is shut down.
const closedSnooze = 5 * time.Second

// snoozedError is a snooze that also wraps ErrClosed.
type snoozedError struct{ error }

func (e snoozedError) Unwrap() []error { return []error{e.error, ErrClosed} }

// snooze gives an event back without spending a retry. Waiting within the attempt would block the
// Close of the engine, which probably comes next.
func (g *Guard) snooze() error {
	g.host.Enter(func() {
		if !g.reportedSnooze {
			g.reportedSnooze = true
			g.report(fmt.Errorf("idempotency: events are snoozed until the engine closes: %w", ErrClosed))
		}
	})
	return snoozedError{engine.Snooze(closedSnooze)}
}

// retryDelay returns how long to wait before claiming again, or zero if a retry cannot succeed.
func retryDelay(err error) time.Duration {
	var inFlight *InFlightError
	var version *VersionError
	switch {
	case errors.As(err, &inFlight):
		return max(time.Millisecond, min(inFlight.RetryAfter, pollInterval))
	case errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrClosed) && !errors.As(err, &version):
		return pollInterval
	}
	return 0
}
