package scenarios

// The handler of a fleet, which does what each event asks of it.

import (
	"context"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Result is how a call of a handler ends.
type Result string

// The results. Those that are capitalized are functions of package engine.
const (
	Succeeds   Result = ""
	Fails      Result = "error"
	Misleads   Result = "misleading-error" // which wraps engine.ErrLeaseLost
	Panics     Result = "panic"
	Exits      Result = "exit" // ends its goroutine
	Permanent  Result = "Permanent"
	RetryAfter Result = "RetryAfter"
	Snooze     Result = "Snooze"
)

// Results lists them all.
var Results = []Result{Succeeds, Fails, Misleads, Panics, Exits, Permanent, RetryAfter, Snooze}

// Call is one call of a handler, or several alike.
type Call struct {
	Takes time.Duration
	// Stubborn work ignores its context, and goes on after its timeout or the loss of its lease.
	Stubborn bool
	Ends     Result
	// Wait is the argument of RetryAfter and Snooze.
	Wait time.Duration
	// Publishes is the topic to which it publishes a further event, before it ends.
	Publishes string
	// Times is how many calls in a row do this. Default 1.
	Times int
}

// nextCall counts a call of the group's handler, and returns what the event asks of it.
func (f *fleet) nextCall(event engine.Event[Order]) Call {
	key := event.ConsumerGroup + " " + event.ID
	left := f.calls[key]
	f.calls[key]++
	for _, call := range f.does[event.Data.Number] {
		left -= max(1, call.Times)
		if left < 0 && event.Data.Generation == 0 {
			return call
		}
	}
	return Call{}
}

func (f *fleet) task(eng *engine.Engine, s Subscription) task {
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		if event.Data.Generation != ofJob && !event.Data.matches(event.Headers) {
			return fmt.Errorf("%s: data %+v, headers %v", journal.NotAsPublished, event.Data, event.Headers)
		}
		var call Call
		if !s.Smooth {
			call = f.nextCall(event)
		}
		if call.Stubborn {
			ctx = context.WithoutCancel(ctx)
		}
		if takes := s.Takes + call.Takes; takes > 0 {
			if err := sim.Sleep(ctx, takes); err != nil {
				return err
			}
		}
		if call.Publishes != "" {
			next := event.Data
			next.Generation++
			if _, err := engine.NewTopic[Order](call.Publishes).Publish(ctx, eng, next, withOrderingKey(next.headers(), event.OrderingKey)); err != nil {
				return err
			}
		}
		switch call.Ends {
		case Succeeds:
			return perform(ctx, event.ID)
		case Snooze:
			return engine.Snooze(call.Wait)
		case RetryAfter:
			return engine.RetryAfter(fmt.Errorf("%w%s%v", ErrDeclined, protocol.AdviceMark, call.Wait), call.Wait)
		case Panics, Exits:
			return Work{FailBy: FailBy(call.Ends)}.failure()
		}
		return Work{Permanent: call.Ends == Permanent, Misleading: call.Ends == Misleads}.failure()
	}
}
