package engine

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// While an ordered topic has a backlog and quick handlers, its worker prefetches the next
// deliveries with their events, and leaves it to endings to end them. That leaves one round trip
// for each event: see handOff. Each still starts only after the previous success is durable.

const (
	// prefetchAfter is how many quick successes in a row start prefetching. The window then grows
	// with their number, up to largestPrefetch.
	prefetchAfter   = 2
	largestPrefetch = 32
	// prefetchLifetime bounds how long an earlier event that became visible late can be overtaken.
	// On a slow database it is prefetchRoundTrips instead, or no window would ever be used up.
	prefetchLifetime   = 250 * time.Millisecond
	prefetchRoundTrips = largestPrefetch + 8
)

// prefetchExpiry is when a window that is read now expires.
func (w *workers) prefetchExpiry() time.Duration {
	slow := min(prefetchRoundTrips*w.subscriptions.writeTime(), w.options.LockTimeout/10)
	return w.host.Monotonic() + max(prefetchLifetime, slow)
}

// prefetch is valid under one ordering lease.
type prefetch struct {
	streak   int // quick successes in a row
	next     []deliveryDocument
	events   map[string]*eventDocument  // by ID; looked up only
	attempts map[string]attemptDocument // the first, by delivery ID; looked up only
	expires  time.Duration
	leased   bson.DateTime // the lease of any of these attempts lasts at least until then
}

func (p *prefetch) hasNext() bool {
	return len(p.next) > 0 && p.attempts[p.next[0].id].status == statusPending
}

// mayPrefetch is false after a slow handler, and while endings cannot keep up.
func (w *workers) mayPrefetch(topic *topicState) bool {
	return w.host.Monotonic() < topic.prefetch.expires && len(topic.succeeded) < largestBatch
}

// canHandOff tells whether the worker would claim a prefetched attempt right after x has succeeded.
func (w *workers) canHandOff(x *execution) bool {
	topic := x.topic
	return w.wants(topic) && !w.mustYield(x) && w.mayPrefetch(topic) && topic.prefetch.hasNext()
}

// takePrefetched returns the execution that follows x. It has no lease yet.
func (x *execution) takePrefetched() *execution {
	p := &x.topic.prefetch
	head := p.next[0]
	p.next = p.next[1:]
	return &execution{
		workers: x.workers, topic: x.topic, order: x.order, prefetched: true,
		delivery: head, attempt: p.attempts[head.id], event: p.events[head.eventID],
	}
}

// claimPrefetched claims the first attempt of the delivery that follows the previous execution. If
// it returns nil, the head must be read.
func (w *workers) claimPrefetched(ctx context.Context, previous *execution, owner string) (*execution, error) {
	topic := previous.topic
	p := &topic.prefetch
	if !previous.succeeded || !w.mayPrefetch(topic) {
		*p = prefetch{expires: w.prefetchExpiry()}
		return nil, nil
	}
	if p.streak++; p.streak >= prefetchAfter && len(p.next) == 0 {
		p.leased = previous.order.ends
		if err := w.readAhead(ctx, topic); err != nil {
			return nil, err
		}
	}
	if !p.hasNext() {
		p.next = nil
		return nil, nil
	}
	x := previous.takePrefetched()
	x, err := x.claim(ctx, owner, store.Command{
		Point: protocol.OrderClaim, Kind: store.Update, Multi: true, // see insertDelivery
		Filter: claimable(is("_id", x.attempt.id)), Hint: indexID,
	}, nil)
	if x == nil {
		*p = prefetch{}
	}
	return x, err
}

// readAhead fills the window. A query is not a snapshot: it can return a new delivery and miss an
// earlier one that was created just before. A second query sees that one, so only the prefix on
// which two agree is kept.
func (w *workers) readAhead(ctx context.Context, topic *topicState) error {
	p := &topic.prefetch
	p.expires = w.prefetchExpiry()
	query := w.headQuery(topic, protocol.OrderHead)
	query.Limit = int64(min(2*p.streak, largestPrefetch))
	first, err := w.run(ctx, query)
	if err != nil || len(first.Documents) < 2 {
		p.streak = 0
		return err
	}
	query.After = first.Time
	second, err := w.run(ctx, query)
	var agreed []deliveryDocument
	for i, delivery := range decodeDeliveries(second.Documents) {
		if i == len(first.Documents) || delivery.id != document.Text(first.Documents[i], "_id") ||
			delivery.place.IsZero() { // Pulse created it: see head
			break
		}
		agreed = append(agreed, delivery)
	}
	if len(agreed) == 0 {
		return err
	}
	reply, err := w.run(ctx, store.Command{
		Point: protocol.EventRead, Kind: store.Aggregate, Collection: w.collections.history,
		Pipeline: []bson.D{
			{is("$match", bson.D{among("deliveryId", agreed, func(d deliveryDocument) string { return d.id }), is("attempt", int64(1))})},
			union(w.collections.events, bson.D{among("_id", agreed, func(d deliveryDocument) string { return d.eventID })}),
		},
	})
	p.next, p.events, p.attempts = agreed, map[string]*eventDocument{}, map[string]attemptDocument{}
	for _, found := range reply.Documents {
		if delivery := document.Text(found, "deliveryId"); delivery != "" {
			p.attempts[delivery] = decodeAttempt(found)
		} else {
			p.events[document.Text(found, "_id")] = new(decodeEvent(found))
		}
	}
	return err
}
