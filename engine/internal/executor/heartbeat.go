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
	next := x.nextHeartbeat(0)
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
		next = x.nextHeartbeat(x.LockTimeout / 20)
	}
}

// nextHeartbeat returns when to renew, at least the pause from now. That is early enough for one
// heartbeat to stay silent and the next to arrive, however little is left of the lease: a claim's
// reply can be late, and an ordered topic's attempts share one lease.
func (x *execution) nextHeartbeat(pause time.Duration) time.Duration {
	now, interval := x.Now(), x.LockTimeout/3
	if now >= x.deadline {
		return now + interval
	}
	latest := x.deadline - x.LockTimeout/4 - interval/2
	return max(now+pause, min(now+interval, latest))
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

// beforeDeadline is for a command that a handler's start waits for. It is given up while there is
// time to release the attempt, so that one silent connection does not use the attempt up.
func (e *Executor) beforeDeadline(command store.Command, deadline time.Duration) store.Command {
	command.Timeout = max(deadline-e.Now()-e.LockTimeout/4, minTimeout)
	return command
}
