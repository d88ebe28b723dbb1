package engine

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// execution is one leased attempt in the hands of one worker. Three tasks share it: the worker,
// which waits and writes the outcome; the heartbeat, which renews the lease; and the handler.
// Whatever becomes of the other two, the worker notices when the lease runs out.
type execution struct {
	workers  *workers
	topic    *topicState
	delivery deliveryDocument
	attempt  attemptDocument
	event    *eventDocument // nil if retention has removed it

	lease // of the attempt
	owner string
	next  *execution // claimed together with this one's success
	order *lease     // the topic's ordering lease; nil for unordered topics

	lost       bool // the database said that the lease is somebody else's
	sent       bool // a batch may have recorded its outcome
	succeeded  bool // its success is recorded
	prefetched bool // see order_prefetch.go
	finished   bool // no more heartbeats
	outcome    *outcome
	signal     host.Signal
}

// run executes the attempt and writes what came of it.
func (x *execution) run() error {
	x.task("heartbeat", x.heartbeat)
	defer x.finish()

	if x.event == nil {
		return x.fail(failure{code: CodeEventExpired, name: "EventExpired", message: "the event was removed by retention"})
	}
	return x.handle(*x.event)
}

func (x *execution) task(kind string, run func()) {
	x.workers.task(kind+" "+x.attempt.id, run)
}

// finish ends the heartbeat.
func (x *execution) finish() {
	x.finished = true
	x.signal.Broadcast()
}

// handle runs the handler in a task of its own and waits for it, cancelling its context at the
// deadline of the lease: before anybody else can start.
func (x *execution) handle(event eventDocument) error {
	w := x.workers
	ctx, cancel := context.WithCancelCause(context.WithValue(w.context, handlerOf{}, w.core))
	defer cancel(nil)
	deliver := x.topic.deliver
	x.task("handler", func() { x.call(ctx, deliver, event) })
	w.handling++
	for x.outcome == nil {
		left := x.deadline - w.host.Monotonic()
		if x.lost || left <= 0 {
			cancel(ErrLeaseLost)
			x.signal.Wait(context.Background(), -1)
			continue
		}
		x.signal.Wait(context.Background(), left)
	}
	w.handling--
	return x.record(*x.outcome)
}

// record turns what the handler did into an attempt's status.
//
// A handler that was told that the lease is lost and then failed did not fail by itself. If the
// lease turns out to be ours still (the reply to a heartbeat came late, say), it is the worker that
// gave up, and the attempt says so.
func (x *execution) record(outcome outcome) error {
	switch {
	case !outcome.started:
		x.refuse(x.workers.context)
		if outcome.left {
			return nil
		}
		return x.leaseLost("the lease expired before the handler started")
	case x.lost:
		return x.leaseLost("the handler's outcome is dropped")
	case outcome.failure == nil:
		return x.succeed()
	case outcome.stopped:
		return x.fail(failure{code: CodeWorkerLost, name: "LeaseLost", message: "the lease was not renewed in time, and the handler was stopped"})
	default:
		return x.fail(*outcome.failure)
	}
}

func (x *execution) leaseLost(what string) error {
	x.workers.telemetry.lost.Add(x.workers.context, 1, x.workers.labels(x.topic.name))
	return fmt.Errorf("%w: attempt %d of delivery %s: %s", ErrLeaseLost, x.attempt.number, x.attempt.deliveryID, what)
}

// handlerOf is the context key under which a handler's context carries its engine.
type handlerOf struct{}

func (c *core) inHandler(ctx context.Context) bool {
	return ctx.Value(handlerOf{}) == c
}
