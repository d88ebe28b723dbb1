package executor

import (
	"errors"

	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The head of an ordered topic is its oldest pending delivery. Only the head runs, and only under
// the ordering lease. An event that waits for its retry therefore blocks the topic. The one
// exception is a delivery whose success is recorded, and which the completer has yet to end.

// claimOrdered acquires the ordering lease, and claims the oldest pending delivery's attempt.
func (e *Executor) claimOrdered(topic *subscription.Topic, owner string) (*execution, error) {
	created := e.hints.TakeCreated(topic)
	if created == 0 { // without a head there is no need for the lease
		head, err := e.readHead(topic, protocol.OrderPeek)
		if head == nil {
			return nil, err
		}
	}
	state := e.stateOf(topic)
	state.hasMore = state.hasMore || created != 1
	order, _, err := e.leases.Acquire(e.Context, topic, lifecycle.OrderingLease)
	if err != nil {
		return nil, err
	}
	if order == nil { // usually another worker has it
		return nil, e.topics.RestoreIfDeleted(e.Context, topic)
	}
	state.prefetch = prefetch{expires: e.prefetchExpiry()}
	x, head, err := e.claimHead(topic, owner, order)
	if x == nil {
		err = errors.Join(err, e.releaseOrder(topic, order, head))
	}
	return x, err
}

// claimNext claims the next delivery's attempt under the ordering lease of the execution that has
// just ended. If there is none, or the worker must yield, it releases the lease.
func (e *Executor) claimNext(x *execution, failure error) (next *execution, err error) {
	if x.order == nil {
		return nil, nil
	}
	topic := x.topic
	proceed := failure == nil && !e.Closing && topic.Subscribed
	var head *lifecycle.Delivery
	switch {
	case x.next != nil:
		next, err = x.next.admit()
	case proceed && e.mustYield(x):
		e.hints.Wake(topic) // for its next turn
	case proceed:
		next, err = e.claimPrefetched(x)
		if next == nil && err == nil {
			next, head, err = e.claimHead(topic, x.owner, x.order)
		}
		e.stateOf(topic).hasMore = next != nil
	}
	if next == nil {
		err = errors.Join(err, e.releaseOrder(topic, x.order, head))
	}
	return next, err
}

// mustYield reports whether the worker has to release the ordering lease after this execution.
func (e *Executor) mustYield(x *execution) bool {
	// Short handlers send no heartbeats, so nothing renews the lease. Require half a lock timeout,
	// which leaves time for the next handler's first heartbeat.
	fresh := e.Now()+e.LockTimeout/2 < x.order.Deadline
	if e.hints.OthersStarve() || !fresh {
		return true
	}
	state := e.stateOf(x.topic)
	state.hasMore = e.hints.TakeCreated(x.topic) > 0 || state.hasMore
	return !state.hasMore
}

// releaseOrder releases the ordering lease. head is the delivery that could not be claimed, or nil.
func (e *Executor) releaseOrder(topic *subscription.Topic, order *lease.Lease, head *lifecycle.Delivery) error {
	e.stateOf(topic).prefetch = prefetch{}
	e.Report(e.leases.Release(e.Context, topic, lifecycle.OrderingLease, order))
	if head == nil {
		return nil
	}
	return e.maintenance.RepairHead(e.Context, topic, *head)
}

// claimHead rereads the oldest pending delivery, now under the lease, and claims its attempt.
func (e *Executor) claimHead(topic *subscription.Topic, owner string, order *lease.Lease) (
	x *execution, head *lifecycle.Delivery, err error) {
	head, err = e.readHead(topic, protocol.OrderHead)
	if head == nil {
		return nil, nil, err
	}
	x = e.newExecution(topic, owner, order)
	x, err = x.claim(e.Commands.ClaimHead(*head, x.newClaim()))
	if err != nil {
		return nil, nil, err
	}
	return x, head, nil
}

// readHead returns the oldest pending delivery, or nil. If that has no order key, it fills in the
// key and reads again, since the order may have changed.
func (e *Executor) readHead(topic *subscription.Topic, point store.Point) (*lifecycle.Delivery, error) {
	for filled := ""; ; {
		found, err := e.FindOne(e.Context, e.Commands.Heads(point, topic.Name, topic.Completing))
		if found == nil {
			return nil, err
		}
		head := lifecycle.DecodeDelivery(found)
		if document.Has(found, "eventSequence") || head.ID == filled { // or its event is gone
			return &head, nil
		}
		filled = head.ID
		if err := e.poller.FillOrderKeys(topic, head); err != nil {
			return nil, err
		}
	}
}
