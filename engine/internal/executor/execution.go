package executor

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
)

// execution is one leased attempt. Three tasks share it: the worker, which waits and records the
// outcome; the heartbeat; and the handler. The worker notices the deadline even if the others hang.
type execution struct {
	*Executor
	topic    *subscription.Topic
	delivery lifecycle.Delivery
	attempt  lifecycle.Attempt
	event    *lifecycle.Event // nil if retention has removed it

	owner, token string
	deadline     time.Duration // monotonic
	order        *lease.Lease  // the ordering lease; nil in an unordered topic
	prefetched   bool          // its delivery is from the window of an ordered topic
	hasRival     bool          // another attempt of its ordering key is leased
	next         *execution    // claimed by the command that recorded this success

	state  state
	result *result     // nil until the handler's task has ended
	signal host.Signal // of a change of the deadline, the result or the state
}

// run runs the attempt and records its outcome, or leaves a success to another task.
func (x *execution) run() error {
	x.Go("heartbeat "+x.attempt.ID, x.heartbeat)
	inBackground := false
	defer func() {
		if !inBackground {
			x.finish()
		}
		if x.attempt.Suspect {
			x.hasSuspect = false
			x.hints.Wake(x.topics.Topics...) // any may have a suspect that waits
		}
	}()
	decided := eventExpired
	if x.event != nil {
		x.handle(*x.event)
		decided = x.result.outcome(x.state, x.topic.Policy.Delivery == lifecycle.AtMostOnce)
	}
	x.state.on(handlerEnded)
	hasBacklog := x.order == nil && x.hints.HasKnown()
	if decided.action == recordSuccess && hasBacklog {
		x.succeedInBackground()
		inBackground = true
		return nil
	}
	return x.record(decided)
}

// finish ends the heartbeats.
func (x *execution) finish() {
	x.state.on(workDone)
	x.signal.Broadcast()
}

// handle runs the handler in a task of its own, and returns once x has a result.
func (x *execution) handle(event lifecycle.Event) {
	ctx, cancel := context.WithCancelCause(x.HandlerContext())
	defer cancel(nil)
	handler, timeout := x.topic.Handler, x.topic.Timeout
	var clock *handlertime.Clock
	if timeout > 0 {
		ctx, clock = handlertime.Start(ctx, x.Host)
	}
	x.Go("handler "+x.attempt.ID, func() { x.call(ctx, handler, event) })
	x.handlers++
	x.await(cancel, timeout, clock)
	x.handlers--
}

// call starts the handler unless the lease or the subscription is over. Nothing yields the turn
// between that check and the start. It sets the result whether the handler returns, panics, or ends
// its goroutine, as t.FailNow does.
func (x *execution) call(ctx context.Context, handler subscription.Handler, event lifecycle.Event) {
	var r result
	defer func() {
		x.result = &r
		x.signal.Broadcast()
	}()
	cancelled := func() bool { return errors.Is(context.Cause(ctx), process.ErrLeaseLost) }
	r.unsubscribed = !x.topic.Subscribed || x.HandlerContext().Err() != nil
	if r.unsubscribed || x.state == lost || cancelled() || x.Now() >= x.deadline {
		return
	}
	r.started = true
	r.failure = &lifecycle.Failure{Code: lifecycle.CodeHandlerError, Name: "Goexit", Message: "the handler ended its goroutine"}
	ctx = x.withLineage(ctx, event)
	x.Host.GiveWay(func() {
		// Check now: by the time this task is scheduled again, the worker may have cancelled a
		// handler that had already returned.
		defer func() {
			cause := context.Cause(ctx)
			r.cancelled, r.timedOut, r.interrupted = cancelled(), cause == process.ErrHandlerTimeout, cause == process.ErrClosed
		}()
		ctx, span := x.Telemetry.StartHandler(ctx, event, x.attempt.Number)
		defer func() { telemetry.EndSpan(span, r.message()) }()
		r.failure = guard(func() error { return handler(ctx, event, x.attempt) })
	})
}
