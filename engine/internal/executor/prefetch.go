package executor

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// While an ordered topic has a backlog and quick handlers, its worker prefetches the next
// deliveries with their events, and leaves it to the completer to end them. That leaves one round
// trip per event: see handOff. Each still starts only after the previous success is durable.

const (
	// prefetchAfter is how many quick successes in a row start prefetching. The window then grows
	// with their number, up to maxPrefetch.
	prefetchAfter = 2
	maxPrefetch   = 32
	// prefetchLifetime bounds how long prefetched events can overtake an earlier one that became
	// visible late. On a slow database the bound is prefetchRoundTrips instead, or every window
	// would expire before it was used up.
	prefetchLifetime   = 250 * time.Millisecond
	prefetchRoundTrips = maxPrefetch + 8
)

// prefetch is a window of deliveries. It is valid under one ordering lease.
type prefetch struct {
	streak      int // quick successes in a row
	next        []lifecycle.Delivery
	events      map[string]*lifecycle.Event  // by ID
	attempts    map[string]lifecycle.Attempt // the first, by delivery ID
	expires     time.Duration
	leasedUntil bson.DateTime // the lease of any of these attempts lasts at least until then
}

func (p *prefetch) hasNext() bool {
	return len(p.next) > 0 && p.attempts[p.next[0].ID].Status == lifecycle.Pending
}

// prefetchExpiry is when a window that is read now expires.
func (e *Executor) prefetchExpiry() time.Duration {
	slow := min(prefetchRoundTrips*e.leases.WriteTime(), e.LockTimeout/10)
	return e.Now() + max(prefetchLifetime, slow)
}

func (x *execution) window() *prefetch { return &x.stateOf(x.topic).prefetch }

// mayPrefetch is false after a slow handler, and while the completer cannot keep up.
func (x *execution) mayPrefetch() bool {
	return x.Now() < x.window().expires && x.Sizes.HasRoom(sizes.CompletionQueue, maxBatch, len(x.topic.Completing))
}

// canHandOff reports whether the worker would claim a prefetched attempt right after x succeeds.
func (x *execution) canHandOff() bool {
	return x.wants(x.topic) && !x.mustYield(x) && x.mayPrefetch() && x.window().hasNext()
}

// takePrefetched returns the execution that follows x. It has no lease yet.
func (x *execution) takePrefetched() *execution {
	p, next := x.window(), x.newExecution(x.topic, x.owner, x.order)
	next.delivery, p.next = p.next[0], p.next[1:]
	next.attempt, next.event, next.prefetched = p.attempts[next.delivery.ID], p.events[next.delivery.EventID], true
	return next
}

// claimPrefetched claims the first attempt of the delivery that follows the previous execution. If
// it returns nil, the caller must query for the oldest pending delivery.
func (e *Executor) claimPrefetched(previous *execution) (*execution, error) {
	p := previous.window()
	if previous.state != overWithSuccess || !previous.mayPrefetch() {
		*p = prefetch{expires: e.prefetchExpiry()}
		return nil, nil
	}
	p.streak++
	if p.streak >= prefetchAfter && len(p.next) == 0 {
		p.leasedUntil = previous.order.Ends
		if err := e.fillWindow(previous.topic, p); err != nil {
			return nil, err
		}
	}
	if !p.hasNext() {
		p.next = nil
		return nil, nil
	}
	next := previous.takePrefetched()
	x, err := next.claim(e.Commands.ClaimPrefetched(next.attempt, next.newClaim()))
	if x == nil {
		*p = prefetch{}
	}
	return x, err
}

// fillWindow reads the next deliveries twice. A query is not a snapshot: it can return a new
// delivery and miss an earlier one that was created just before. A second query sees that one, so
// only the prefix on which both agree is kept.
func (e *Executor) fillWindow(topic *subscription.Topic, p *prefetch) error {
	p.expires = e.prefetchExpiry()
	query := e.Commands.Heads(protocol.OrderHead, topic.Name, topic.Completing)
	query.Limit = int64(e.Sizes.Clamp(sizes.PrefetchWindow, maxPrefetch, 2*p.streak))
	first, err := e.Run(e.Context, query)
	if err != nil || len(first.Documents) < 2 {
		p.streak = 0
		return err
	}
	query.After = first.Time
	second, err := e.Run(e.Context, query)
	var agreed []lifecycle.Delivery
	for i, delivery := range lifecycle.DecodeDeliveries(second.Documents) {
		if i == len(first.Documents) || delivery.ID != document.Text(first.Documents[i], "_id") ||
			delivery.OrderKey.IsZero() { // see readHead
			break
		}
		agreed = append(agreed, delivery)
	}
	if len(agreed) == 0 {
		return err
	}
	reply, err := e.Run(e.Context, e.Commands.Prefetch(agreed))
	found := lifecycle.DecodeJoined(reply.Documents)
	p.next, p.events, p.attempts = agreed, found.Events, map[string]lifecycle.Attempt{}
	for _, attempt := range found.Attempts {
		p.attempts[attempt.DeliveryID] = attempt
	}
	return err
}

// handOff records the success of a prefetched attempt and claims the next with one command, since
// durable writes bound an ordered topic's rate. The next handler starts only if both matched.
// Otherwise its claim is released, and x stays inBatch, so its success is sent again alone.
//
// The server runs the claim even if the success has not matched. Two things keep the order then:
// the count of matches, and leasedUntil, after which a delayed command claims nothing.
func (x *execution) handOff(next *execution) {
	p := x.window()
	x.state.on(batchSent)
	reply, err := x.Run(x.Context, x.hurried(x.Commands.HandOff(x.held(), next.attempt, next.newClaim(), p.leasedUntil), 0))
	switch {
	case err != nil:
		x.Report(err)
		x.Report(x.leases.ReleaseAfterError(x.Context, x.topic, err, next.sendRelease))
	case reply.Matched < 2:
		next.release()
	default:
		x.succeededInBatch(reply.Time)
		x.next = next
		p.streak++
		x.hints.CountClaim()
		return
	}
	*p = prefetch{}
}
