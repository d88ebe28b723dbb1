package engine

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// heartbeat renews the lease about every third of the lock timeout, from the claim until the
// outcome is recorded, also while the engine is closing. Errors are reported only: the deadline
// decides what they mean.
func (x *execution) heartbeat() {
	w := x.workers
	interval := w.options.LockTimeout / 3
	next := min(w.host.Monotonic()+interval, x.deadline-interval/2) // the claim may have been answered late
	for !x.finished && !x.lost {
		if left := next - w.host.Monotonic(); left > 0 {
			x.signal.Wait(context.Background(), left)
			continue
		}
		err := x.renew()
		w.report(err)
		next = w.host.Monotonic() + interval
		if last := x.deadline - interval/2; last > w.host.Monotonic() {
			next = min(next, last) // it would come too late after one that hung, or was answered late
		}
	}
}

// renew extends the topic's ordering lease, and then the attempt's lease up to the end of that one:
// if this process stands still in between, or loses the second request, no attempt outlives the
// lease that keeps others from its topic.
//
// A lease is lost when no document matches the token. That a document matched but did not change
// (equal dates within one millisecond) is not a loss.
func (x *execution) renew() error {
	w := x.workers
	asked := w.host.Monotonic()
	held, err := true, error(nil)
	if x.order != nil {
		held, err = x.renewOrder()
	}
	if held {
		held, err = x.renewAttempt()
	}
	switch {
	case err != nil:
		return err
	case !held:
		x.lost = true
		x.signal.Broadcast()
	default:
		x.deadline = w.deadline(asked)
		if x.order != nil {
			x.order.deadline = max(x.order.deadline, x.deadline) // a later attempt may have renewed it
		}
		x.signal.Broadcast()
	}
	return nil
}

func (x *execution) renewOrder() (held bool, err error) {
	w := x.workers
	reply, err := w.run(w.context, store.Command{
		Point: protocol.OrderHeartbeat, Kind: store.FindAndModify, Collection: w.collections.subscriptions,
		Filter:   orderingLease.heldBy(x.topic, x.order.token),
		Pipeline: []bson.D{{is("$set", bson.D{is(orderingLease.until, renewedEnd(orderingLease.until, w.leaseEnd))})}},
	})
	if reply.Document != nil {
		x.order.ends = max(x.order.ends, orderingLease.endIn(reply.Document)) // a later one may have overtaken it
	}
	return reply.Document != nil, err
}

func (x *execution) renewAttempt() (held bool, err error) {
	w := x.workers
	reply, err := w.run(w.context, store.Command{
		Point: protocol.AttemptHeartbeat, Kind: store.Update, Collection: w.collections.history,
		Filter:   x.fence(),
		Hint:     indexID,
		Pipeline: []bson.D{{is("$set", bson.D{is("heartbeatAt", "$$NOW"), is("lockedUntil", renewedEnd("lockedUntil", w.under(x.order)))})}},
	})
	return reply.Matched > 0, err
}
