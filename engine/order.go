package engine

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// claimOrdered takes the attempt of the topic's head, the oldest delivery that has not ended, under
// the topic's ordering lease. It never skips the head, so an event that
// waits for its retry holds up the topic.
func (w *workers) claimOrdered(ctx context.Context, topic *topicState, owner string) (*execution, error) {
	if !topic.hasHead {
		// Without a head there is no need for the lease. Whether its attempt is due, only the claim
		// asks.
		head, err := w.head(ctx, topic, protocol.OrderPeek)
		if head == nil {
			return nil, err
		}
		topic.hasMore = true // others come in a row, too
	}
	topic.hasHead = false
	lease, _, err := w.subscriptions.take(ctx, topic, orderingLease)
	if err != nil {
		return nil, err
	}
	if lease == nil {
		// usually somebody else is at it
		return nil, w.subscriptions.ensureStillSubscribed(ctx, topic)
	}
	topic.prefetch = prefetch{expires: w.prefetchExpiry()}
	x, head, err := w.claimHead(ctx, topic, owner, lease)
	if x == nil {
		err = errors.Join(err, w.leaveHead(ctx, topic, lease, head))
	}
	return x, err
}

// leaveHead gives the ordering lease back. head is what could not be claimed, or nil.
func (w *workers) leaveHead(ctx context.Context, topic *topicState, lease *lease, head *deliveryDocument) error {
	topic.prefetch = prefetch{}
	w.report(w.subscriptions.giveBack(ctx, topic, orderingLease, lease.token))
	if head == nil {
		return nil
	}
	return w.repair.repairHead(ctx, topic, *head)
}

// following claims the next head of an ordered topic under the lease that the execution before it
// held, unless another topic needs the worker. In the end it releases the lease.
func (w *workers) following(x *execution, owner string, failed error) (next *execution, err error) {
	if x.order == nil {
		return nil, nil
	}
	topic := x.topic
	goOn := failed == nil && !w.closing && topic.subscribed
	var head *deliveryDocument
	switch {
	case x.next != nil:
		next, err = x.next.admit(w.context)
	case goOn && w.mustYield(x):
		w.work.suspectIn(topic) // the topic has its turn again
	case goOn:
		if next, err = w.claimPrefetched(w.context, x, owner); next == nil && err == nil {
			next, head, err = w.claimHead(w.context, topic, owner, x.order)
		}
		topic.hasMore = next != nil
	}
	if next == nil {
		err = errors.Join(err, w.leaveHead(w.context, topic, x.order, head))
	}
	return next, err
}

// mustYield tells whether the worker has to give up the ordering lease after this execution.
func (w *workers) mustYield(x *execution) bool {
	// Short handlers have no heartbeats, so the lease grows old. With half of it left there is time
	// for the first.
	fresh := w.host.Monotonic()+w.options.LockTimeout/2 < x.order.deadline
	return w.othersStarve(x.topic) || !fresh || !x.topic.hasMore
}

// othersStarve tells whether work waits, and may be of a topic that has no worker. An ordered topic
// can use only one, so it does not yield to a topic that has some.
func (w *workers) othersStarve(topic *topicState) bool {
	return len(w.work.offers) > 0 || w.work.waiting() && slices.ContainsFunc(w.subscriptions.topics, func(other *topicState) bool {
		return other != topic && other.subscribed && w.need(other) == unserved
	})
}

// claimHead leases the attempt of the topic's head. If x is nil, head is what could not be claimed,
// if there is anything.
func (w *workers) claimHead(ctx context.Context, topic *topicState, owner string, lease *lease) (x *execution, head *deliveryDocument, err error) {
	// under the lease: it may have changed before
	head, err = w.head(ctx, topic, protocol.OrderHead)
	if head == nil {
		return nil, nil, err
	}
	x = &execution{workers: w, topic: topic, order: lease}
	x, err = x.claim(ctx, owner, store.Command{
		Point: protocol.OrderClaim, Filter: claimable(is("deliveryId", head.id)), Sort: byDate, Hint: indexAttempts,
	}, nil)
	if err != nil {
		return nil, nil, err
	}
	return x, head, nil
}

// head reads the oldest delivery that has not ended. One that a Pulse replica has made gets its
// place first, by us or by another process, and then the head is read again: it may be another one.
func (w *workers) head(ctx context.Context, topic *topicState, point store.Point) (*deliveryDocument, error) {
	for placed := ""; ; {
		found, err := w.findOne(ctx, w.headQuery(topic, point))
		if found == nil {
			return nil, err
		}
		head := decodeDelivery(found)
		if document.Has(found, "eventSequence") || head.id == placed { // or its event is gone
			return &head, nil
		}
		placed = head.id
		if err := w.discovery.placeForeign(ctx, topic, head); err != nil {
			return nil, err
		}
	}
}

// headQuery finds the deliveries that still have to run, in order.
func (w *workers) headQuery(topic *topicState, point store.Point) store.Command {
	filter := w.pendingIn(topic)
	if len(topic.succeeded) > 0 {
		filter = append(filter, is("_id", bson.D{is("$nin", list(topic.succeeded, func(id string) string { return id }))}))
	}
	return store.Command{
		Point: point, Kind: store.Find, Collection: w.collections.deliveries,
		Filter: filter, Sort: inOrder, Hint: indexHead,
	}
}

// inOrder is the order of an ordered topic's deliveries.
var inOrder = bson.D{is("eventSequence", int32(1)), is("eventId", int32(1))}
