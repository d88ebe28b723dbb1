package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Work describes the handler: it sleeps, performs the side effect "charge" with the event's ID as
// idempotency key, and sleeps again.
type Work struct {
	Time time.Duration
	// Later replaces Time for all but a publisher's first event. Default: Time.
	Later time.Duration
	// FailFirst is how many attempts fail before they have the effect.
	FailFirst int
	// FailUntil is the virtual time before which every attempt fails, as in an outage.
	FailUntil time.Duration
	// HangFirst is how many attempts wait for an answer that never comes, until they are cancelled.
	HangFirst int
	// Misleading failures wrap ErrLeaseLost, as errors from another lease library might.
	Misleading bool
	// FailBy is how those attempts fail. Default: ByError.
	FailBy FailBy
	// Permanent and RetryAfter mark the errors, as the engine's functions of these names do.
	Permanent  bool
	RetryAfter time.Duration
	// SnoozeUntil is the virtual time before which the handler snoozes, for at least a second.
	SnoozeUntil time.Duration
	// SnoozeStep is the longest single snooze until then. Default: one snooze is enough.
	SnoozeStep time.Duration
	// SnoozeTimeoutsUntil is the virtual time before which it snoozes when its Timeout ends it.
	SnoozeTimeoutsUntil time.Duration
	// Only is the number of the only order that fails or snoozes. Default: all do.
	Only int
	// Fenced effects carry the fencing token of the guard's claim, and their receiver refuses stale
	// owners.
	Fenced bool
	// Stubborn work ignores its context, so it continues after its lease is lost.
	Stubborn bool
	// Publish is the length of the chain of events that follows each published one. Each is
	// published to the same topic by the handler of the one before.
	Publish int
}

// FailBy is a way in which a handler fails.
type FailBy string

const (
	ByError FailBy = ""
	ByPanic FailBy = "panic"
	// ByExit ends the handler's goroutine, as t.FailNow does.
	ByExit FailBy = "exit"
)

// ErrDeclined is the error of the attempts that FailFirst fails.
var ErrDeclined = errors.New("declined")

func (k Work) task(world *sim.World, eng *engine.Engine) task {
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		if left := k.SnoozeUntil - world.Now(); left > 0 && k.affects(event.Data) {
			return engine.Snooze(max(min(left, cmp.Or(k.SnoozeStep, left)), time.Second))
		}
		if world.Now() < k.FailUntil && k.affects(event.Data) {
			return k.failure()
		}
		if event.Attempt <= k.HangFirst && k.affects(event.Data) {
			return sim.Sleep(ctx, 1000*time.Hour)
		}
		if k.Fenced {
			perform = fencedEffect
		}
		err := k.handle(ctx, eng, event, perform)
		if errors.Is(err, engine.ErrHandlerTimeout) && world.Now() < k.SnoozeTimeoutsUntil {
			return engine.Snooze(time.Second)
		}
		return err
	}
}

func (k Work) affects(order Order) bool { return k.Only == 0 || k.Only == order.Number }

func (k Work) failure() error {
	switch k.FailBy {
	case ByPanic:
		panic(ErrDeclined)
	case ByExit:
		runtime.Goexit()
	}
	switch {
	case k.Permanent:
		return engine.Permanent(fmt.Errorf("%w%snever", ErrDeclined, protocol.AdviceMark))
	case k.RetryAfter > 0:
		return engine.RetryAfter(fmt.Errorf("%w%s%v", ErrDeclined, protocol.AdviceMark, k.RetryAfter), k.RetryAfter)
	case k.Misleading:
		return fmt.Errorf("%w: %w", ErrDeclined, engine.ErrLeaseLost)
	}
	return ErrDeclined
}

func (k Work) handle(ctx context.Context, eng *engine.Engine, event engine.Event[Order], perform effect) error {
	if event.CreatedAt.Year() < 2000 {
		return fmt.Errorf("%s: created at %v", journal.NotAsPublished, event.CreatedAt)
	}
	if !event.Data.matches(event.Headers) {
		return fmt.Errorf("%s: data %+v, headers %v", journal.NotAsPublished, event.Data, event.Headers)
	}
	if k.Later > 0 && event.Data.Number > 1 {
		k.Time = k.Later
	}
	if k.Stubborn {
		ctx = context.WithoutCancel(ctx)
	}
	if err := k.work(ctx); err != nil {
		return err
	}
	if event.Attempt <= k.FailFirst && k.affects(event.Data) {
		return k.failure()
	}
	if err := perform(ctx, event.ID); err != nil {
		return err
	}
	if event.Data.Generation < k.Publish {
		next := Order{event.Data.Number, event.Data.Generation + 1, event.Data.Wait}
		options := withOrderingKey(next.headers(), event.OrderingKey)
		if _, err := engine.NewTopic[Order](event.Topic).Publish(ctx, eng, next, options); err != nil {
			return err
		}
	}
	return k.work(ctx)
}

func (k Work) work(ctx context.Context) error {
	if k.Time == 0 {
		return ctx.Err()
	}
	return sim.Sleep(ctx, k.Time/2)
}
