package executor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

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
	next         *execution    // claimed by the command that recorded this success

	prefetched bool
	lost       bool // a heartbeat has found the lease gone
	inBatch    bool // a batch may have recorded its success
	detached   bool // a task of its own records its success
	succeeded  bool // its success is recorded
	finished   bool // no more heartbeats
	result     *result
	signal     host.Signal
}

// result is the outcome of a handler call.
type result struct {
	started      bool
	unsubscribed bool               // not started, because the topic was unsubscribed or Close gave up
	failure      *lifecycle.Failure // nil for success
	took         time.Duration

	// Why its context was cancelled before it returned: by a lost lease, its timeout, or Close.
	cancelled, timedOut, interrupted bool
}

func (r result) snoozed() bool { return r.failure != nil && r.failure.Advice.Snooze }

func (r result) message() string {
	if r.failure == nil || r.snoozed() {
		return ""
	}
	return r.failure.Message
}

// run runs the attempt and records its outcome, or leaves a success to another task.
func (x *execution) run() error {
	x.Go("heartbeat "+x.attempt.ID, x.heartbeat)
	defer func() {
		if !x.detached {
			x.finish()
		}
	}()
	if x.event == nil {
		return x.fail(lifecycle.Failure{
			Code: lifecycle.CodeEventExpired, Name: "EventExpired", Message: "the event was removed by retention",
		})
	}
	return x.handle(*x.event)
}

// finish ends the heartbeats.
func (x *execution) finish() {
	x.finished = true
	x.signal.Broadcast()
}

// handle runs the handler in a task of its own.
func (x *execution) handle(event lifecycle.Event) error {
	ctx, cancel := context.WithCancelCause(x.HandlerContext())
	defer cancel(nil)
	handler, timeout := x.topic.Handler, x.topic.Timeout
	var clock *handlertime.Clock
	if timeout > 0 {
		ctx, clock = handlertime.Start(ctx, x.Host)
	}
	x.Go("handler "+x.attempt.ID, func() { x.call(ctx, handler, event) })
	x.handlers++
	began := x.Now()
	x.await(cancel, timeout, clock)
	x.result.took = x.Now() - began
	x.handlers--
	return x.record(*x.result)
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
	if r.unsubscribed || x.lost || cancelled() || x.Now() >= x.deadline {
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

// record writes the attempt's outcome. A failure after cancellation is not recorded as the
// handler's error, but by the cause. If a lease that seemed lost is still held, for example after a
// late heartbeat reply, that is a lost worker.
func (x *execution) record(r result) error {
	switch {
	case !r.started:
		if x.release(); r.unsubscribed {
			return nil
		}
		return x.leaseLost("the lease expired before the handler started")
	case x.lost:
		return x.leaseLost("the handler's outcome is dropped")
	case r.failure == nil && x.order == nil && r.took >= batchDelay && x.hints.HasKnown():
		x.succeedDetached()
		return nil
	case r.failure == nil:
		return x.succeed()
	case r.cancelled:
		return x.fail(lifecycle.Failure{
			Code: lifecycle.CodeWorkerLost, Name: "LeaseLost",
			Message: "the lease was not renewed in time, and the handler was stopped",
		})
	case r.timedOut && (!r.snoozed() || x.topic.Policy.Delivery == lifecycle.AtMostOnce):
		r.failure.Code = lifecycle.CodeHandlerTimeout
		r.failure.Message = "the handler timed out: " + r.failure.Message // often just "context canceled"
	case r.snoozed() || r.interrupted:
		return x.runAgain(r)
	}
	return x.fail(*r.failure)
}

// runAgain makes the attempt claimable again, which spends no retry. An at-most-once attempt fails
// instead.
func (x *execution) runAgain(r result) error {
	switch once := x.topic.Policy.Delivery == lifecycle.AtMostOnce; {
	case once && r.interrupted:
		return x.fail(lifecycle.Failure{
			Code: lifecycle.CodeWorkerLost, Name: "Closed", Message: "the engine was closed, and the handler was stopped",
		})
	case once:
		r.failure.Message += ", but an at-most-once event cannot run again"
		return x.fail(*r.failure)
	case r.snoozed():
		return x.releaseStarted(x.snooze(r.failure.Advice.Delay))
	}
	return x.releaseStarted(x.sendRelease)
}

// releaseStarted is release for an attempt whose handler has run, and so reports a lost lease.
func (x *execution) releaseStarted(send lease.ReleaseFunc) error {
	held, err := send(x.Context)
	if err != nil {
		x.leases.RetryRelease(send)
	} else if !held {
		return x.leaseLost("its release was fenced out")
	}
	return err
}

func (x *execution) snooze(delay time.Duration) lease.ReleaseFunc {
	return func(ctx context.Context) (held bool, err error) {
		if err := x.maintenance.KeepEvent(ctx, x.delivery, bson.NewDateTimeFromTime(x.ServerNow()), delay); err != nil {
			return false, err
		}
		reply, err := x.Run(ctx, x.Commands.Snooze(x.held(), delay))
		x.pollerHints.RetryDueIn(delay, x.topic) // it may be applied even after an error
		return reply.Matched > 0, err
	}
}

func (x *execution) leaseLost(what string) error {
	x.Telemetry.LeaseLost(x.Context, x.topic.Name)
	return fmt.Errorf("%w: attempt %d of delivery %s: %s", process.ErrLeaseLost, x.attempt.Number, x.attempt.DeliveryID, what)
}
