package scenarios

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Work is what the handler does: it works, performs the side effect "charge" with the event's ID as
// idempotency key, and works on.
type Work struct {
	Time time.Duration
	// Later is how long it works for all events of a publisher but the first. Default: Time.
	Later time.Duration
	// FailFirst is how many attempts fail before they have the effect.
	FailFirst int
	// Misleading failures say that the lease is lost, as those of another library of leases may.
	Misleading bool
	// FailBy is how they fail: by an error unless it says otherwise.
	FailBy FailBy
	// Permanent and RetryAfter mark the errors, as the engine's functions of these names do.
	Permanent  bool
	RetryAfter time.Duration
	// Fenced effects carry the fence of the guard's claim, and their receiver refuses owners who
	// were overtaken.
	Fenced bool
	// Stubborn work does not look at its context: it goes on after its lease is lost.
	Stubborn bool
	// Publish is how many further events follow each published one, one after the other, each
	// published to its own topic by the handler of the one before.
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

// ErrDeclined is the error with which handlers fail when Work says so.
var ErrDeclined = errors.New("declined")

func (k Work) task(eng *engine.Engine) task {
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		if k.Fenced {
			perform = fenced
		}
		return k.handle(ctx, eng, event, perform)
	}
}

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
	if event.Headers[numberHeader] != strconv.Itoa(event.Data.Number) {
		return fmt.Errorf("%s: number %d, headers %v", journal.NotAsPublished, event.Data.Number, event.Headers)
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
	if event.Attempt <= k.FailFirst {
		return k.failure()
	}
	if err := perform(ctx, event.ID); err != nil {
		return err
	}
	if event.Data.Generation < k.Publish {
		next := Order{event.Data.Number, event.Data.Generation + 1}
		if _, err := engine.NewTopic[Order](event.Topic).Publish(ctx, eng, next, next.headers()); err != nil {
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
