package operate

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Skip cancels a delivery that waits, in any topic. An ordered topic goes on with the next event.
// The caller names the event, so a repeated call cannot skip another. [Client.Retry] undoes it.
//
// For an event that was just published, it waits up to two poll intervals until a replica has
// discovered it.
//
// It refuses while a worker holds the attempt, since the handler could overlap with the next one,
// unless the request has [Request.IfItFails].
func (c *Client) Skip(ctx context.Context, ref Ref, request Request) (Result, error) {
	if err := c.checkAction(ctx, request); err != nil {
		return Result{}, err
	}
	attempts := int32(1)
	if request.DryRun || request.Revision != "" {
		attempts = detailAttempts // the revision covers their actions
	}
	for races := 0; ; {
		d, s, err := c.resolveOnceDiscovered(ctx, ref, attempts)
		if err != nil {
			return Result{}, err
		}
		if err := request.checkDelivery(d, d.skipRevision()); err != nil {
			return Result{}, err
		}
		r, err := c.fencedAt(d, request).skip(ctx, s, d, ref, request)
		switch {
		// With a duplicate key, it has just become the head of its key. While replication lags, no
		// read shows that attempt, so later tries pause.
		case store.IsDuplicateKey(err) && races == 0,
			request.IfItFails && errors.Is(err, errAttemptChanged) && races < maxSkipRaces:
			races++
		case store.IsDuplicateKey(err), request.IfItFails && errors.Is(err, ErrRefused) && d.isFollowedUpSoon(s):
			c.host.Enter(func() { err = c.host.Sleep(ctx, skipPause) })
			if err != nil {
				return Result{}, err
			}
		default:
			return request.conclude(d.skipRevision(), r, err)
		}
	}
}

// errAttemptChanged is the refusal of a skip that has lost its race with a worker.
var errAttemptChanged = refused("a worker has claimed or ended the attempt first; skip again")

const (
	// maxSkipRaces is how often a skip is repeated after errAttemptChanged.
	maxSkipRaces = 100
	// A skip waits up to followPatience until a replica has followed up a failure, and looks once
	// in each skipPause.
	followPatience = 15 * time.Second
	skipPause      = 10 * time.Millisecond
)

// isFollowedUpSoon reports whether the delivery's attempt has failed within the three polls in
// which a replica creates the next one. So a replica that is gone causes no long wait.
func (d storedDelivery) isFollowedUpSoon(s subscription) bool {
	last, patience := d.last(), min(max(3*s.pollInterval(), time.Second), followPatience)
	return d.Status == statusPending && last.Status == statusError && d.Now.Sub(last.EndedAt).Abs() < patience
}

func (s subscription) pollInterval() time.Duration {
	return cmp.Or(time.Duration(s.PollMs)*time.Millisecond, lifecycle.DefaultPollInterval)
}

// skip cancels the delivery as it was read.
func (c *Client) skip(ctx context.Context, s subscription, d storedDelivery, ref Ref, request Request) (r Result, err error) {
	if d.skipped() {
		return Result{Unchanged: 1}, nil
	}
	r.IfItFails = request.IfItFails && d.last().isClaimed() && !s.atMostOnce()
	if err := d.checkSkip(ref, r.IfItFails); err != nil {
		return Result{}, err
	}
	if r.IfItFails && d.last().SkipRequest != nil {
		r.Unchanged = 1
		return r, nil
	}
	r.warnOfSuccessor(s)
	if s.atMostOnce() {
		r.warn(s, "is at-most-once: a skipped event cannot be retried")
	}
	if err := c.warnOfPulse(ctx, s, &r, "can run the event once more"); err != nil {
		return r, err
	}
	if request.DryRun {
		r.Changed = 1
		return r, nil
	}
	if r.IfItFails {
		return c.requestSkip(ctx, d, request, r)
	}
	reply, err := c.write(ctx, c.skipAttempt(d, request))
	if err != nil {
		return r, err
	}
	if reply.Document != nil {
		r.Changed = 1
		_, err = c.write(ctx, c.skipDelivery(d, reply.Document))
		return r, err
	}
	d, _, err = c.resolve(ctx, ref, 1)
	if err != nil {
		return r, err
	}
	if !d.skipped() {
		return r, errAttemptChanged
	}
	return Result{Unchanged: 1}, nil
}

// requestSkip stores the skip in the attempt that a worker holds. Whoever records the failure of
// that attempt completes the skip, so the operator need not wait for it.
func (c *Client) requestSkip(ctx context.Context, d storedDelivery, request Request, r Result) (Result, error) {
	reply, err := c.write(ctx, store.Command{
		Point: protocol.SkipAttempt, Kind: store.FindAndModify, Collection: c.history,
		Filter: bson.D{
			is("_id", d.last().ID), is("status", statusPending), is("lockToken", d.last().Token),
			is(lifecycle.SkipRequest, doc("$exists", false)),
		},
		Pipeline: []bson.D{doc("$set", doc(lifecycle.SkipRequest, lifecycle.Action("skip", request.By, request.Reason)))},
	})
	if reply.Document == nil {
		return Result{}, cmp.Or(err, errAttemptChanged)
	}
	r.Changed = 1
	return r, err
}

// resolveOnceDiscovered is resolve, but waits for a delivery or a first attempt that is about to be
// created. To create them here would put an ordered topic's event ahead of undiscovered ones.
func (c *Client) resolveOnceDiscovered(ctx context.Context, ref Ref, attempts int32) (storedDelivery, subscription, error) {
	for waited, pause := time.Duration(0), 5*time.Millisecond; ; pause = min(2*pause, 250*time.Millisecond) {
		d, s, err := c.resolve(ctx, ref, attempts)
		if !errors.Is(err, ErrNotFound) && (err != nil || d.Status != statusPending || len(d.Attempts) > 0 || d.waitsInKey()) {
			return d, s, err
		}
		limit, limitErr := c.timeToDiscover(ctx, ref)
		if limitErr != nil || waited >= limit {
			return d, s, cmp.Or(limitErr, err)
		}
		c.host.Enter(func() { err = c.host.Sleep(ctx, pause) })
		waited += pause
		if err != nil {
			return d, s, err
		}
	}
}

// timeToDiscover is how long running replicas may take to discover the event. It is zero if the
// event does not exist, or no group has yet to pass it.
func (c *Client) timeToDiscover(ctx context.Context, ref Ref) (limit time.Duration, err error) {
	found, err := c.query(ctx, store.Command{
		Collection: c.events, Filter: doc("_id", ref.EventID), Projection: ascending("topic", "sequence", "unsettled"),
	})
	if len(found) == 0 {
		return 0, err
	}
	event := lifecycle.DecodeEvent(found[0])
	all, err := read[subscription](ctx, c, store.Command{Collection: c.subscriptions, Filter: Scope{ref.Group, event.Topic}.match(isOfAGroup)})
	for _, s := range all {
		if event.Marked || event.Sequence.After(s.Cursor) {
			limit = max(limit, 2*s.pollInterval())
		}
	}
	return limit, err
}

// waitsInKey reports whether the delivery has no current attempt because it has yet to be its key's
// head.
func (d storedDelivery) waitsInKey() bool {
	return d.key().Ordered && d.Status == statusPending && d.last().Number <= d.RetriedAfter
}

func (d storedDelivery) skipped() bool {
	return d.last().state(d.Now) == Skipped && d.last().Number > d.RetriedAfter
}

func (d storedDelivery) checkSkip(ref Ref, ifItFails bool) error {
	switch now := d.summary(); {
	case d.Status != statusPending:
		return refused("the delivery has already %s", now.State)
	case ref.Attempt > 0 && ref.Attempt != now.Attempt:
		return refused("the latest attempt is %d, not %d", now.Attempt, ref.Attempt)
	case ifItFails:
	case now.State == Running:
		return refused("attempt %d is running; pause the topic, and skip when it has ended", now.Attempt)
	case d.halfDone() != "":
		return refused("%s", d.halfDone())
	}
	return nil
}

// skipAttempt commits a skip. Replicas treat the result as a permanent failure. A delivery that
// waits in its key gets its attempt already ended, so the unique index decides a race with a
// replica.
func (c *Client) skipAttempt(d storedDelivery, request Request) store.Command {
	failure := lifecycle.SkipFailure(request.By, request.Reason)
	skip := store.Command{
		Point: protocol.SkipAttempt, Kind: store.FindAndModify, Collection: c.history,
		Filter: d.last().unclaimed(),
		Pipeline: []bson.D{doc("$set", bson.D{
			is("status", statusError), is("endedAt", "$$NOW"), is("error", doc("$literal", failure)),
			request.record("skip"),
		})},
	}
	if d.waitsInKey() {
		skip.Upsert, skip.Filter = true, bson.D{
			is("_id", c.host.NewID()), is("deliveryId", d.ID), is("eventId", d.EventID), is("consumerGroup", d.Group),
			is("topic", d.Topic), is("attempt", int64(d.RetriedAfter+1)), is(lifecycle.OrderingKey, *d.OrderingKey),
		}
		if d.RetriedAfter > 0 {
			skip.Filter = append(skip.Filter, is(lifecycle.RetriedAfter, int64(d.RetriedAfter)))
		}
		skip.Pipeline = append(skip.Pipeline, doc("$set", bson.D{is("createdAt", "$$NOW"), is("nextAttemptAt", "$$NOW")}))
	}
	return skip
}

// skipDelivery ends the delivery as reconciliation would.
func (c *Client) skipDelivery(d storedDelivery, attempt bson.D) store.Command {
	number, ended := document.Integer(document.Get(attempt, "attempt")), document.Get(attempt, "endedAt")
	return store.Command{
		Point: protocol.SkipDelivery, Kind: store.Update, Collection: c.deliveries,
		Filter: bson.D{is("_id", d.ID), is("status", statusPending), lifecycle.NotRetriedSince(number)},
		Update: doc("$set", bson.D{
			is("status", statusError), is("finalAttempt", number), is("endedAt", ended),
			is("updatedAt", ended), is("error", document.Get(attempt, "error")),
		}),
	}
}
