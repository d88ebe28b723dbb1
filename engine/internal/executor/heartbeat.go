package executor

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// heartbeat renews the lease about every third of the lock timeout until the outcome is recorded,
// or Close gives up on the handler. Errors are only reported: the attempt continues until its
// deadline.
func (x *execution) heartbeat() {
	interval := x.LockTimeout / 3
	next := min(x.Now()+interval, x.deadline-interval/2) // the claim's reply may have been late
	for !x.state.isOver() && x.Context.Err() == nil {
		if left := next - x.Now(); left > 0 {
			x.signal.Wait(context.Background(), left)
			continue
		}
		gone, err := x.renew()
		x.Report(err)
		if gone {
			return
		}
		next = x.Now() + interval
		if last := x.deadline - interval/2; last > x.Now() {
			next = min(next, last) // after a slow heartbeat, a whole interval would be too late
		}
	}
}

// renew extends the ordering lease first, and then the attempt's lease, but not beyond the ordering
// lease. So even if the process stalls in between, no handler runs beyond the ordering lease.
//
// A lease is lost when no document matches its token. A write that matches but changes nothing,
// because the dates are equal, still counts as a renewal.
func (x *execution) renew() (gone bool, err error) {
	sent, held := x.Now(), true
	if x.order != nil {
		held, err = x.renewOrder()
	}
	if held {
		var reply store.Reply
		reply, err = x.Run(x.Context, x.hurried(x.Commands.Heartbeat(x.held(), x.orderEnds()), 0))
		held = reply.Matched > 0
	}
	if err != nil {
		return false, err
	}
	if held {
		x.deadline = lease.Deadline(sent, x.LockTimeout)
		if x.order != nil {
			x.order.Deadline = max(x.order.Deadline, x.deadline) // a later attempt may have renewed it
		}
	} else {
		x.state.on(leaseGone)
	}
	x.signal.Broadcast()
	return !held, nil
}

func (x *execution) renewOrder() (held bool, err error) {
	reply, err := x.Run(x.Context, x.hurried(x.Commands.RenewLease(lifecycle.OrderingLease, x.topic.ID, x.order.Token, x.LockTimeout), 0))
	if reply.Document != nil { // a later renewal may have overtaken this one
		x.order.Ends = max(x.order.Ends, lifecycle.OrderingLease.EndIn(reply.Document))
	}
	return reply.Document != nil, err
}

// minTimeout keeps a very short lease from giving up on replies that are merely slow.
const minTimeout = time.Second

// hurried is for a write that must arrive while a lease lasts. It is given up early enough for
// another try, so that one silent connection does not repeat a healthy handler. Each earlier try
// doubles the wait, in case the database is slow instead.
func (e *Executor) hurried(command store.Command, earlierTries int) store.Command {
	command.Timeout = max(e.LockTimeout/4, minTimeout) << min(earlierTries, 2)
	return command
}
