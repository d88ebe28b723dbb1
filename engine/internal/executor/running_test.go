package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func works(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestOnlyASuccessInABacklogIsRecordedInTheBackground(t *testing.T) {
	for _, c := range []struct {
		unordered bool
		known     int
		want      bool
	}{{true, 1, true}, {true, 0, false}, {false, 1, false}} {
		with(t, "", c.unordered, func(r *rig) {
			x := r.leased()
			r.hints.Claimable(r.subscribe("other", unordered), c.known)
			r.work = func(context.Context) error {
				r.Host.Enter(func() { equal(r, "running handlers", r.handlers, 1) })
				return nil
			}
			r.fails(x.run(), nil, "")
			equal(r, "in the background", r.attempt(1).Status == lifecycle.Pending, c.want)
			equal(r, "heartbeats go on", !x.state.isOver(), c.want)
			equal(r, "running handlers", r.handlers, 0)
		})
	}
}

func TestAHandlersContextEndsWithIt(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		var kept context.Context
		r.work = func(ctx context.Context) error { kept = ctx; return nil }
		_ = r.leased().run()
		r.fails(kept.Err(), context.Canceled, "")
	})
}

func TestOutcomes(t *testing.T) {
	snooze := result{started: true, failure: &lifecycle.Failure{Message: "snoozed", Advice: lifecycle.Advice{Snooze: true}}}
	interrupted := result{started: true, interrupted: true, failure: &lifecycle.Failure{}}
	once := func(r *rig, _ *execution) {
		r.topic.Policy.Delivery = lifecycle.AtMostOnce
		r.inject(protocol.DeliveryFail, lostRequest)
	}
	stolen := func(r *rig, _ *execution) { r.steal(id(1)) }
	for _, c := range []struct {
		name        string
		result      result
		before      func(*rig, *execution)
		sends       string
		err         error
		text, saved string
	}{
		{"unsubscribed", result{unsubscribed: true}, nil, "attempt.release", nil, "", ""},
		{"too late to start", result{}, nil, "attempt.release", process.ErrLeaseLost, "before the handler started", ""},
		{"lost", result{started: true}, func(_ *rig, x *execution) { x.state.on(leaseGone) }, "", process.ErrLeaseLost, "outcome is dropped", ""},
		{"timed out", result{started: true, timedOut: true, failure: &lifecycle.Failure{Message: "canceled"}}, nil,
			"attempt.fail subscription.find attempt.retry", nil, "", "the handler timed out: canceled"},
		{"snoozed", snooze, nil, "attempt.snooze", nil, "", ""},
		{"snoozed too late", snooze, stolen, "attempt.snooze attempt.fail", process.ErrLeaseLost, "its release was fenced out", ""},
		{"snoozed once", snooze, once, "attempt.fail delivery.fail", errNetwork, "", "snoozed, but an at-most-once event cannot run again"},
		{"interrupted", interrupted, nil, "attempt.release", nil, "", ""},
		{"interrupted too late", interrupted, stolen, "attempt.release", process.ErrLeaseLost, "its release was fenced out", ""},
		{"interrupted offline", interrupted, func(r *rig, _ *execution) { r.inject(protocol.AttemptRelease, lostRequest) },
			"attempt.release attempt.release", errNetwork, "", ""},
		{"interrupted once", interrupted, once, "attempt.fail delivery.fail", errNetwork, "", "the engine was closed, and the handler was stopped"},
	} {
		with(t, c.name, unordered, func(r *rig) {
			x := r.leased()
			if c.before != nil {
				c.before(r, x)
			}
			decided := c.result.outcome(x.state, r.topic.Policy.Delivery == lifecycle.AtMostOnce)
			r.fails(x.record(decided), c.err, c.text)
			r.sleep(lockTimeout)
			r.sends(c.sends)
			equal(r, "saved", document.Text(r.attempt(1).Error, "message"), c.saved)
		})
	}
	with(t, "without its event", unordered, func(r *rig) {
		x := r.leased()
		x.event = nil
		r.inject(protocol.DeliveryFail, lostRequest)
		r.fails(x.run(), errNetwork, "")
		equal(r, "code", r.attempt(1).ErrorCode, lifecycle.CodeEventExpired)
		equal(r, "heartbeats end", x.state.isOver(), true)
	})
	if got := []string{result{}.message(), snooze.message(), result{failure: &lifecycle.Failure{Message: "m"}}.message()}; got[0]+got[1] != "" ||
		got[2] != "m" || (result{}).snoozed() {
		t.Errorf("the spans get the errors %q", got)
	}
}

func TestNoHandlerStartsOnceItsContextHasEnded(t *testing.T) {
	with(t, "by Close", unordered, func(r *rig) {
		x := r.leased()
		_ = r.Drain(context.Background())
		r.fails(x.run(), nil, "")
		equal(r, "handled", len(r.handled), 0)
	})
	with(t, "by a lost lease", unordered, func(r *rig) {
		x := r.leased()
		ctx, cancel := context.WithCancelCause(r.Context)
		cancel(process.ErrLeaseLost)
		x.call(ctx, r.topic.Handler, *x.event)
		equal(r, "result", *x.result, result{})
	})
}

func TestHeartbeats(t *testing.T) {
	const interval = lockTimeout / 3
	with(t, "renew both leases", ordered, func(r *rig) {
		x := r.leased()
		r.work = works(2*interval + time.Second)
		r.fails(x.run(), nil, "")
		r.sends("order.heartbeat attempt.heartbeat order.heartbeat attempt.heartbeat attempt.succeed delivery.succeed")
		equal(r, "the ordering lease's deadline", x.order.Deadline, x.deadline)
	})
	with(t, "hurry after a slow one", unordered, func(r *rig) {
		x := r.leased()
		r.inject(protocol.AttemptHeartbeat, r.delay(14*time.Second), r.delay(4*time.Second))
		r.work = works(2 * lockTimeout)
		r.fails(x.run(), nil, "")
		equal(r, "status", r.attempt(1).Status, lifecycle.Success)
	})
	with(t, "cancel the handler when the lease is gone", unordered, func(r *rig) {
		x := r.leased()
		r.steal(id(1))
		r.work = works(time.Hour)
		r.takes(interval+roundTrip, func() { r.fails(x.run(), process.ErrLeaseLost, "") })
	})
	for name, stop := range map[string]func(*rig){
		"a lost lease": func(r *rig) { r.steal(id(1)) },
		"Close": func(r *rig) {
			ctx, cancel := context.WithCancel(r.Context)
			r.Context = ctx
			r.inject(protocol.AttemptHeartbeat, after(cancel))
		},
	} {
		with(t, "end with "+name, unordered, func(r *rig) {
			x := r.leased()
			stop(r)
			r.work = func(context.Context) error { time.Sleep(lockTimeout); return nil }
			_ = x.run()
			equal(r, "heartbeats", len(r.sentAt(protocol.AttemptHeartbeat)), 1)
		})
	}
}

func TestAStuckHandlerIsCountedUntilItReturns(t *testing.T) {
	for timeout, stuckAfter := range map[time.Duration]time.Duration{0: longRunningLeases * lockTimeout, 1: 1 + lockTimeout/10} {
		with(t, "", unordered, func(r *rig) {
			r.sleep(time.Hour)
			x := r.leased()
			r.topic.Timeout = timeout
			r.work = func(context.Context) error { time.Sleep(stuckAfter + time.Minute); return nil }
			r.Go("worker", func() { _ = x.run() })
			for i, wait := range []time.Duration{stuckAfter - ms, 2 * ms, time.Minute} {
				r.sleep(wait)
				equal(r, "lost workers", r.StuckHandlers() == 1, i == 1 && timeout > 0)
				equal(r, "metric", r.metric("handlers.stuck"), int64(i%2))
			}
		})
	}
}

type hostileError struct{ error }

func (hostileError) Unwrap() error { panic("in Unwrap") }

func TestAFailureIsNamedAfterItsCause(t *testing.T) {
	permanent := lifecycle.Advice{Permanent: true}
	advised := WithAdvice(hostileError{errNetwork}, permanent)
	failures := lifecycle.Map([]error{hostileError{errNetwork}, advised, fmt.Errorf("%w", advised)}, func(err error) string {
		f := guard(func() error { return err })
		return fmt.Sprint(f.Name, " ", f.Advice.Permanent)
	})
	if want := []string{"executor.hostileError false", "executor.hostileError true", "*fmt.wrapError true"}; !slices.Equal(failures, want) {
		t.Errorf("got %q, want %q", failures, want)
	}
	if !errors.Is(WithAdvice(errNetwork, permanent), errNetwork) {
		t.Error("advice hides its error")
	}
}
