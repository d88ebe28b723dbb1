package maintenance

import (
	"context"
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// queuedBatches bounds the queue. A delivery takes about 200 bytes, and stays queued for about 10
// s.
const queuedBatches = 100

// Retention gives an ended delivery and all its attempts one expiry date. A failed one gets none
// until an operator has dismissed it.
//
// A delivery is what keeps its event from being discovered again, so it gets its expiry only after
// the group's cursor has passed the event. A process queues the deliveries that it ends. A scan
// finds those that the queue has lost.
type Retention struct {
	*process.Process
	topics *subscription.Registry

	queue     []lifecycle.Delivery
	expiring  bool   // a task is writing the expiries of deliveries from the queue
	scannedTo string // the delivery ID after which the next scan continues

	scanNeeded     bool // deliveries outside the queue may be ready for their expiry
	scanWithCursor bool // deliveries outside the queue wait for the cursor
	behindBacklog  bool // deliveries wait for a cursor that is still in a backlog
}

// CursorMoved notes that waiting deliveries may be ready.
func (r *Retention) CursorMoved() { r.scanNeeded = r.scanNeeded || r.scanWithCursor }

// WaitsForCursor reports whether deliveries are queued.
func (r *Retention) WaitsForCursor() bool { return len(r.queue) > 0 }

// Of returns for how long a topic's history is kept, or false if it never expires.
func (r *Retention) Of(topic *subscription.Topic) (kept time.Duration, expires bool) {
	const longest = math.MaxInt64 / int64(time.Millisecond)
	milliseconds, expires := r.of(topic)
	return time.Duration(min(milliseconds, longest)) * time.Millisecond, expires
}

// of returns how many milliseconds a topic's history is kept, or false if it never expires.
func (r *Retention) of(topic *subscription.Topic) (milliseconds int64, expires bool) {
	if topic.Policy.Retention == 0 { // the legacy Pulse library stored the subscription
		return r.HistoryRetention.Milliseconds(), r.HistoryRetention > 0
	}
	return topic.Policy.Retention, topic.Policy.Retention != lifecycle.KeepForever
}

func (r *Retention) keepsForever(topic *subscription.Topic) bool {
	_, expires := r.of(topic)
	return !expires
}

// expiryOf returns the delivery's expiry, which is never before the deadlines of the fast path and
// of the audit. Those can be far in the future if cluster time is ahead of the primary's clock.
func (r *Retention) expiryOf(delivery lifecycle.Delivery) lifecycle.Expiry {
	topic := r.topics.Find(delivery.Topic)
	kept, _ := r.of(topic)
	finished := max(delivery.Ended(), delivery.DismissedAt)
	at := max(finished+bson.DateTime(kept), lifecycle.FastPathDeadline(delivery.EventPosition().Sequence))
	if topic.Policy.Audits() && !delivery.Legacy {
		at = max(at, topic.Policy.AuditDeadline(delivery.OrderKey))
	}
	return lifecycle.Expiry{Delivery: delivery.ID, RetriedAfter: delivery.RetriedAfter, At: at}
}

// mayExpire reports whether the cursor has passed the event. A delivery that the legacy Pulse
// library created does not record its event's position, and expires as it does in that library.
func (r *Retention) mayExpire(delivery lifecycle.Delivery) bool {
	feed := r.topics.Find(delivery.Topic).Feed(delivery.Legacy)
	return delivery.OrderKey.IsZero() || feed.Cursor.Passed(delivery.EventPosition())
}

// isKept reports whether the delivery stays until an operator retries or dismisses it.
func (r *Retention) isKept(delivery lifecycle.Delivery) bool {
	return delivery.Failed() && !r.ExpireUnfinished
}

func (r *Retention) enqueue(topic *subscription.Topic, delivery lifecycle.Delivery) {
	switch {
	case r.keepsForever(topic), r.isKept(delivery):
	case r.Sizes.HasRoom(sizes.ExpiryQueue, queuedBatches*r.DiscoveryBatch, len(r.queue)):
		r.queue = append(r.queue, delivery)
	default:
		r.scanNeeded, r.scanWithCursor = true, true
	}
}

// pass sets the expiries of the queue, and scans for other deliveries if there may be any or if
// sweep is set. It reports whether there may be more.
func (r *Retention) pass(ctx context.Context, sweep bool) (more bool, err error) {
	r.expireQueued(ctx)
	if !r.scanNeeded && !r.behindBacklog && !sweep {
		return false, nil
	}
	return r.scan(ctx, !r.scanNeeded)
}

// expireQueued sets the expiries that are ready, in a task of its own. In a backlog those writes
// would take a fifth of the poller's time, and the workers would run out of attempts.
func (r *Retention) expireQueued(ctx context.Context) {
	if r.expiring {
		return
	}
	var ready, waiting []lifecycle.Delivery
	for _, delivery := range r.queue {
		switch {
		case !r.topics.Find(delivery.Topic).Subscribed: // its cursor moves in other processes only
		case r.mayExpire(delivery):
			ready = append(ready, delivery)
		default:
			waiting = append(waiting, delivery)
		}
	}
	r.queue = waiting
	if len(ready) == 0 {
		return
	}
	r.expiring = true
	r.Go("expiry", func() {
		if r.Supervise(func() error { return r.expire(ctx, ready) }) != nil {
			r.queue = append(r.queue, ready...)
		}
		r.expiring = false
	})
}

// scan handles the next page of ended deliveries without an expiry. abandoned leaves recent ones to
// the process that ended them. It reports whether it made progress and there may be more.
func (r *Retention) scan(ctx context.Context, abandoned bool) (more bool, err error) {
	topics := slices.DeleteFunc(r.topics.Subscribed(), r.keepsForever)
	if len(topics) == 0 {
		return false, nil
	}
	first := r.scannedTo == ""
	limit := r.Sizes.Of(sizes.ExpiryPage, r.ReconcileBatch)
	reply, err := r.Run(ctx, r.Commands.DeliveriesWithoutExpiry(subscription.FilterOf(topics), r.scannedTo, abandoned, limit))
	if err != nil {
		r.scanNeeded = true
		return false, err
	}
	page := lifecycle.DecodeDeliveries(reply.Documents)
	r.Sizes.CrossedIf(sizes.ExpiryPage, !first && len(page) > 0)
	full := len(page) == limit
	r.scannedTo = ""
	if full {
		r.scannedTo = page[len(page)-1].ID
	}
	failed := slices.DeleteFunc(slices.Clone(page), func(delivery lifecycle.Delivery) bool { return !r.isKept(delivery) })
	if len(failed) > 0 { // in a replica that has yet to give them an expiry
		if _, err := r.Run(ctx, r.Commands.KeepFailures(failed)); err != nil {
			r.scanNeeded = true
			return false, err
		}
		page = slices.DeleteFunc(page, r.isKept)
	}
	ready := slices.DeleteFunc(slices.Clone(page), func(delivery lifecycle.Delivery) bool { return !r.mayExpire(delivery) })
	r.behindBacklog = r.leadCursorPast(page) || r.behindBacklog && !first
	r.scanNeeded, r.scanWithCursor = full, len(ready) < len(page)
	err = r.expire(ctx, ready)
	return full && len(ready)+len(failed) > 0 && err == nil, err
}

// leadCursorPast makes this process advance the cursor past the events of ended deliveries. The
// process that discovered them may have died, and the events may be gone. Then no scan finds them,
// and the cursor would wait for the topic's next event. It reports whether a backlog must be
// discovered first.
func (r *Retention) leadCursorPast(ended []lifecycle.Delivery) (behindBacklog bool) {
	for _, delivery := range ended {
		feed, event := r.topics.Find(delivery.Topic).Feed(delivery.Legacy), delivery.EventPosition()
		switch {
		case delivery.OrderKey.IsZero():
		case feed.Backlog:
			behindBacklog = behindBacklog || !feed.Knows(event)
		default:
			feed.Owned = true
			if !feed.Knows(event) {
				feed.Remember(event, 0)
			}
		}
	}
	return behindBacklog
}

// expire sets the expiries. It allows for a newer policy that keeps some of the deliveries for
// ever.
func (r *Retention) expire(ctx context.Context, deliveries []lifecycle.Delivery) error {
	deliveries = slices.DeleteFunc(slices.Clone(deliveries), func(delivery lifecycle.Delivery) bool {
		return r.keepsForever(r.topics.Find(delivery.Topic))
	})
	for batch := range sizes.Chunk(r.Sizes, sizes.ExpiryBatch, r.DiscoveryBatch, deliveries) {
		_, err := r.Run(ctx, r.Commands.ExpireAttempts(lifecycle.Map(batch, r.expiryOf)))
		if err == nil {
			_, err = r.Run(ctx, r.Commands.ExpireDeliveries(lifecycle.Map(batch, r.expiryOf)))
		}
		if err != nil {
			r.scanNeeded = true
			return err
		}
	}
	return nil
}

// ExpireLeftover sets the expiry of an attempt whose delivery has ended or is gone (the zero
// value). The write also matches the delivery's other attempts, so it uses the delivery's date.
func (r *Retention) ExpireLeftover(ctx context.Context, attempt lifecycle.Attempt, delivery lifecycle.Delivery) error {
	topic := r.topics.Find(attempt.Topic)
	if r.keepsForever(topic) || r.isKept(delivery) {
		return nil
	}
	delivery.RetriedAfter = max(delivery.RetriedAfter, attempt.RetriedAfter)
	if delivery.ID == "" {
		delivery.ID, delivery.Topic, delivery.EndedAt = attempt.DeliveryID, attempt.Topic, attempt.EndedAt
	}
	_, err := r.Run(ctx, r.Commands.ExpireLeftover(r.expiryOf(delivery)))
	if err != nil { // no scan would find an attempt without a delivery
		r.enqueue(topic, delivery)
	}
	return err
}
