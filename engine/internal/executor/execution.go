package executor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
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
	succeeded  bool // its success is recorded
	finished   bool // no more heartbeats
	result     *result
	signal     host.Signal
}

// result is the outcome of a handler call.
type result struct {
	started      bool
	unsubscribed bool               // not started, because the topic was unsubscribed
	failure      *lifecycle.Failure // nil for success
	cancelled    bool               // the lease was lost before the handler returned
}

func (r result) message() string {
	if r.failure == nil {
		return ""
	}
	return r.failure.Message
}

// run runs the attempt and records its outcome.
func (x *execution) run() error {
	x.Go("heartbeat "+x.attempt.ID, x.heartbeat)
	defer func() {
		x.finished = true
		x.signal.Broadcast()
	}()
	if x.event == nil {
		return x.fail(lifecycle.Failure{
			Code: lifecycle.CodeEventExpired, Name: "EventExpired", Message: "the event was removed by retention",
		})
	}
	return x.handle(*x.event)
}

// handle runs the handler in a task of its own. It cancels the handler's context at the deadline,
// before any other worker can start.
func (x *execution) handle(event lifecycle.Event) error {
	ctx, cancel := context.WithCancelCause(x.HandlerContext())
	defer cancel(nil)
	handler := x.topic.Handler
	x.Go("handler "+x.attempt.ID, func() { x.call(ctx, handler, event) })
	x.handlers++
	for x.result == nil {
		left := x.deadline - x.Now()
		if x.lost || left <= 0 {
			cancel(process.ErrLeaseLost)
			left = -1
		}
		x.signal.Wait(context.Background(), left)
	}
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
	if r.unsubscribed = !x.topic.Subscribed; r.unsubscribed || x.lost || cancelled() || x.Now() >= x.deadline {
		return
	}
	r.started = true
	r.failure = &lifecycle.Failure{Code: lifecycle.CodeHandlerError, Name: "Goexit", Message: "the handler ended its goroutine"}
	x.Host.GiveWay(func() {
		// Check now: by the time this task is scheduled again, the worker may have cancelled a
		// handler that had already returned.
		defer func() { r.cancelled = cancelled() }()
		ctx, span := x.Telemetry.StartHandler(ctx, event, x.attempt.Number)
		defer func() { telemetry.EndSpan(span, r.message()) }()
		r.failure = guard(func() error { return handler(ctx, event, x.attempt) })
	})
}

// record writes the attempt's outcome. A failure after cancellation is not recorded as the
// handler's error. If the lease is still held, for example after a late heartbeat reply, it is
// recorded as a lost worker.
func (x *execution) record(r result) error {
	switch {
	case !r.started:
		if x.release(); r.unsubscribed {
			return nil
		}
		return x.leaseLost("the lease expired before the handler started")
	case x.lost:
		return x.leaseLost("the handler's outcome is dropped")
	case r.failure == nil:
		return x.succeed()
	case r.cancelled:
		return x.fail(lifecycle.Failure{
			Code: lifecycle.CodeWorkerLost, Name: "LeaseLost",
			Message: "the lease was not renewed in time, and the handler was stopped",
		})
	}
	return x.fail(*r.failure)
}

func (x *execution) leaseLost(what string) error {
	x.Telemetry.LeaseLost(x.Context, x.topic.Name)
	return fmt.Errorf("%w: attempt %d of delivery %s: %s", process.ErrLeaseLost, x.attempt.Number, x.attempt.DeliveryID, what)
}
