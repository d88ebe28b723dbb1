package engineidem

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
	"github.com/fencepost-sim/fencepost/internal/protocol/eventclaim"
)

// pollInterval is the longest wait between tries to claim a key.
const pollInterval = time.Second

// Handler wraps an engine handler so that it skips redeliveries of an event for which it has
// returned nil. The key is made of the consumer group, the topic and the event ID. A group that has
// replaced others claims their keys too. [idempotency.ClaimFromContext] returns the same Key in
// every attempt of an event, whichever of these groups runs it.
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
// [idempotency.ErrTooOld]. An event that has only waited, or has snoozed before its handler
// succeeded, is handled at any age.
//
// An event has one key in a service. A second guarded step therefore returns an error; see
// [engine.Event.ConsumerGroups] for a key of its own.
//
// A guard that is shut down snoozes its events, so that another process handles them.
//
// Handler panics with a [*idempotency.ConfigurationError] if g or handler is nil.
func Handler[T any](g *idempotency.Guard, handler engine.Handler[T]) engine.Handler[T] {
	switch {
	case g == nil:
		panic(&idempotency.ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	step, records := &attempt.Step{}, eventclaim.Records(g)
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

// consume calls handle under the claims of all groups that share the event.
func consume[T any](ctx context.Context, g *idempotency.Guard, event engine.Event[T], handle func(context.Context) error) error {
	// A router that converts the data may copy Lineage by reflection. Release 0.5 had no such
	// field, and so passed the key of a rebuilt event.
	rebuilt := event.Lineage == "" || !attempt.HasType[T](ctx)
	groups, keyGroup, err := resolveGroups(ctx, g, event.ConsumerGroup, event.Lineage, rebuilt)
	if err != nil {
		return err
	}
	var receiverKey idempotency.Key
	if keyGroup != "" {
		receiverKey = eventclaim.Key(keyGroup, event.Topic, event.ID)
	}
	_, nested := idempotency.ClaimFromContext(ctx)
	run := func(ctx context.Context) error {
		if err := attempt.CheckRetention(ctx, g.Config().Retention); err != nil {
			return err
		}
		return handle(ctx)
	}
	// The oldest group's claim is innermost, so that every group passes a growing Fence to a
	// receiver. All take their claims in one order, and cannot deadlock.
	for _, group := range slices.Backward(groups) {
		op, err := eventclaim.Op(group, event.Topic, event.ID)
		if err != nil {
			return err
		}
		op.ReceiverKey = receiverKey
		inner := run
		run = func(ctx context.Context) error { return consumeWaiting(ctx, g, op, event.ID, nested, inner) }
	}
	return run(ctx)
}

// resolveGroups returns the groups to claim an event for, and the one whose key receivers get, if
// the engine has a choice. It retries while the engine's database fails. At the handler's timeout
// it snoozes the event, which frees the worker and spends no retry.
func resolveGroups(
	ctx context.Context, g *idempotency.Guard, name, ofEvent string, rebuilt bool,
) (groups []string, keyGroup string, err error) {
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
func consumeWaiting(
	ctx context.Context, g *idempotency.Guard, op idempotency.Op, eventID string, nested bool,
	function func(context.Context) error,
) error {
	waiting := handlertime.Begin(ctx)
	defer waiting.End()
	for try := 1; ; try++ {
		called := false
		err := eventclaim.Run(ctx, g, op, func(ctx context.Context) error {
			called = true
			return waiting.Run(func() error { return function(ctx) })
		})
		if called {
			return err
		}
		if errors.Is(err, idempotency.ErrClosed) {
			return snooze(g)
		}
		wait := retryDelay(err)
		if wait == 0 || !g.Pause(ctx, wait) {
			return err
		}
		switch unavailable := errors.Is(err, idempotency.ErrUnavailable); {
		case try&(try-1) != 0: // powers of two keep a long wait out of the log
		case nested && !unavailable && try >= firstNestedReport:
			g.Report(fmt.Errorf("idempotency: event %s waits inside another guard, for good if both have one service name: %w; %s",
				eventID, err, attempt.Remedy))
		case unavailable || try >= firstReport:
			g.Report(fmt.Errorf("idempotency: event %s waits: %w", eventID, err))
		}
	}
}

// closedSnooze is how long an event waits after it has met a guard that is shut down.
const closedSnooze = 5 * time.Second

// snoozedError is a snooze that also wraps ErrClosed.
type snoozedError struct{ error }

func (e snoozedError) Unwrap() []error { return []error{e.error, idempotency.ErrClosed} }

// snooze gives an event back without spending a retry. Waiting within the attempt would block the
// Close of the engine, which probably comes next.
func snooze(g *idempotency.Guard) error {
	g.ReportClosed("events are snoozed until the engine closes")
	return snoozedError{engine.Snooze(closedSnooze)}
}

// retryDelay returns how long to wait before claiming again, or zero if a retry cannot succeed.
func retryDelay(err error) time.Duration {
	if inFlight, ok := errors.AsType[*idempotency.InFlightError](err); ok {
		return max(time.Millisecond, min(inFlight.RetryAfter, pollInterval))
	}
	_, unreadable := errors.AsType[*idempotency.VersionError](err)
	if errors.Is(err, idempotency.ErrUnavailable) && !errors.Is(err, idempotency.ErrClosed) && !unreadable {
		return pollInterval
	}
	return 0
}
