package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Retry gives a failed, skipped or dismissed delivery its next attempt, with the same event ID.
// Retries that its policy has left still apply; it gets no new ones. Concurrent calls create one
// attempt.
//
// It refuses an expired event and an at-most-once subscription.
//
// If the delivery waits for a backoff, a snooze or a delay, Retry ends that wait instead.
func (c *Client) Retry(ctx context.Context, ref Ref, request Request) (r Result, err error) {
	if err := c.checkAction(ctx, request); err != nil {
		return r, err
	}
	d, s, err := c.resolve(ctx, ref, 1)
	if err != nil {
		return r, err
	}
	if err := request.checkDelivery(d, d.revision()); err != nil {
		return r, err
	}
	c = c.fencedAt(d, request)
	defer func() { r, err = request.conclude(d.revision(), r, err) }()
	switch now := d.summary(); {
	case now.DueAt.After(d.Now) && (ref.Attempt == 0 || ref.Attempt == now.Attempt):
		return c.runNow(ctx, s, d, request)
	case d.ranNow() && (ref.Attempt == 0 || ref.Attempt == now.Attempt),
		ref.Attempt > 0 && ref.Attempt < now.Attempt && ref.Attempt <= d.lastRetry(),
		ref.Attempt <= d.RetriedAfter && d.RetriedAfter > 0 && !now.State.Retryable():
		return Result{Unchanged: 1}, nil
	case !now.State.Retryable() && !now.DueAt.After(d.Now):
		return r, d.refuseState("it has not failed, and is not due later")
	case ref.Attempt != 0 && ref.Attempt != now.Attempt:
		return r, refused("the latest attempt is %d, not %d", now.Attempt, ref.Attempt)
	}
	if err := c.warnOfRetry(ctx, s, &r); err != nil {
		return r, err
	}
	err = c.retry(ctx, s, []storedDelivery{d}, request, &r)
	if len(r.Refused) > 0 {
		return Result{}, refused("%s", r.Refused[0].Reason)
	}
	return r, err
}

// runNow makes a waiting attempt due. It matches only the wait that was read, so a delayed command
// cannot end a later snooze.
func (c *Client) runNow(ctx context.Context, s subscription, d storedDelivery, request Request) (r Result, err error) {
	if s.Paused {
		r.warn(s, "is paused: the attempt waits until it is resumed")
	}
	r.warnOfSuccessor(s)
	reply := store.Reply{Matched: 1}
	if attempt := d.last(); !request.DryRun {
		reply, err = c.write(ctx, store.Command{
			Point: protocol.RetryNow, Kind: store.Update, Collection: c.history,
			Filter:   append(attempt.unclaimed(), is("nextAttemptAt", attempt.DueAt)),
			Pipeline: []bson.D{doc("$set", bson.D{is("nextAttemptAt", doc("$min", bson.A{"$nextAttemptAt", "$$NOW"})), request.record("retry")})},
		})
	}
	if err == nil {
		r.Changed, r.Unchanged = int(reply.Matched), 1-int(reply.Matched)
	}
	return r, err
}

// ranNow reports whether an operator has ended the latest attempt's wait, and it has not failed.
func (d storedDelivery) ranNow() bool {
	return len(d.last().Actions) > 0 && d.last().Status != statusError
}

// RetryAll retries the deliveries that match, oldest first. Filter.Until defaults to now. Pass the
// [Result.Until] of a dry run or of an interrupted call, to leave out what has failed since.
//
// With the state Retrying, it ends the wait of those that are not due yet. With the state Failed,
// it does that for the ordered heads that wait for an operator: see [HeldHead].
func (c *Client) RetryAll(ctx context.Context, f Filter, request Request) (r Result, err error) {
	f, err = f.withDefaults()
	if err := cmp.Or(err, c.checkAction(ctx, request)); err != nil {
		return r, err
	}
	unfenced := c
	switch {
	case request.Revision != "":
		return r, errRevisionOfMany
	case f.State == Retrying:
		return c.runAllNow(ctx, f, request)
	case f.State == Failed:
		c = c.fencedBy(notDismissed)
	case !f.State.Retryable():
		return r, fmt.Errorf("%w: a bulk retry takes failed, retrying, skipped or dismissed deliveries, not %s ones; "+
			"retry a delayed one by its event ID", ErrInvalid, f.State)
	}
	err = c.inBatches(ctx, f, &r, c.warnOfRetry, func(s subscription, batch []storedDelivery) error {
		return c.retry(ctx, s, batch, request, &r)
	})
	if err == nil && f.State == Failed {
		err = unfenced.releaseHeld(ctx, f, request, &r)
	}
	return r, err
}

func (c *Client) warnOfRetry(ctx context.Context, s subscription, r *Result) error {
	if s.atMostOnce() {
		return nil // it will be refused
	}
	if s.Paused {
		r.warn(s, "is paused: the retry waits until it is resumed")
	}
	r.warnOfSuccessor(s)
	if s.Ordered {
		r.warn(s, "is ordered: a retried event runs next, although later ones may have run")
	}
	return c.warnOfPulse(ctx, s, r,
		"can fail the delivery again without running it, or let it expire; check the outcome")
}

// retry reopens those of a subscription's failed deliveries that can run again.
func (c *Client) retry(
	ctx context.Context, s subscription, batch []storedDelivery, request Request, r *Result,
) error {
	events, err := read[storedEvent](ctx, c, store.Command{
		Collection: c.events, Projection: ascending("expiresAt"),
		Filter: bson.D{among("_id", batch, func(d storedDelivery) string { return d.EventID })},
	})
	if err != nil {
		return err
	}
	var chosen []storedDelivery
	reopen := store.Command{Point: protocol.RetryReopen, Kind: store.Update, Collection: c.deliveries}
	for _, d := range batch {
		if d.lastRetry() > d.RetriedAfter {
			r.Unchanged++
		} else if reason := d.retryObstacle(s, events); reason != "" {
			r.refuse(reason)
		} else {
			chosen, reopen.Statements = append(chosen, d), append(reopen.Statements, d.reopen(request))
		}
	}
	if request.DryRun || len(chosen) == 0 {
		r.Changed += len(chosen)
		return nil
	}
	ids := lifecycle.Map(chosen, func(d storedDelivery) string { return d.EventID })
	kept, err := c.write(ctx, c.commandsOf(s.Group).KeepEvents(protocol.RetryEvents, ids, lifecycle.KeptFor(chosen[0].retryDeadline())))
	if err != nil {
		return err
	}
	if int(kept.Matched) < len(chosen) { // the collector was faster
		return c.retry(ctx, s, chosen, request, r)
	}
	reply, err := c.write(ctx, reopen)
	if lifecycle.MissedDeadline(err) {
		return fmt.Errorf("the retry took over %v, so its event may be gone; try again: %w", protocol.RetryDeadline, store.ErrUnknownOutcome)
	}
	if err != nil {
		return err
	}
	r.Changed += int(reply.Matched)
	query := c.joinAttempts(bson.D{among("_id", chosen, func(d storedDelivery) string { return d.ID })}, 1)
	query.After = reply.Time
	current, err := read[storedDelivery](ctx, c, query)
	if err != nil {
		return err
	}
	missed := len(chosen) - int(reply.Matched)
	gone := min(missed, len(chosen)-len(current))
	for range gone {
		r.refuse(historyExpired)
	}
	r.Unchanged += missed - gone
	if s.byKey() && len(current) > 0 {
		current, err = c.headsAmong(ctx, s, current, reply.Time)
		if err != nil {
			return err
		}
	}
	return c.createAttempts(ctx, current)
}

// headsAmong returns those of the deliveries that no earlier one of their key precedes. A replica
// creates the attempts of the others when their turn comes.
func (c *Client) headsAmong(ctx context.Context, s subscription, deliveries []storedDelivery, asOf bson.Timestamp) ([]storedDelivery, error) {
	query := c.commandsOf(s.Group).HeadsOf(lifecycle.Map(deliveries, func(d storedDelivery) lifecycle.Delivery {
		return lifecycle.Delivery{Topic: d.Topic, Key: d.key()}
	}))
	query.After = asOf
	found, err := c.query(ctx, query)
	heads := lifecycle.DecodeHeads(found).Pending
	return slices.DeleteFunc(deliveries, func(d storedDelivery) bool {
		return !slices.ContainsFunc(heads, func(head lifecycle.Delivery) bool { return head.ID == d.ID })
	}), err
}

// lastRetry also sees a retry that came between the reads of the delivery and of its attempts.
func (d storedDelivery) lastRetry() int { return max(d.RetriedAfter, d.last().RetriedAfter) }

const historyExpired = "the delivery's history has expired"

// retryObstacle returns why the delivery cannot run again, or "".
func (d storedDelivery) retryObstacle(s subscription, events []storedEvent) string {
	expired := func(at time.Time) bool { return !at.IsZero() && !at.After(d.Now) }
	event := slices.IndexFunc(events, func(e storedEvent) bool { return e.ID == d.EventID })
	switch {
	case s.atMostOnce():
		return "the subscription is at-most-once, and a retry could run its handler twice"
	case event < 0 || expired(events[event].ExpiresAt):
		return "the event has expired, so there is no payload to deliver"
	case expired(d.ExpiresAt) || d.summary().Attempt == 0:
		return historyExpired
	case d.last().Status == statusSuccess:
		return "the latest attempt has succeeded"
	case d.last().Status == statusPending:
		return "a replica has yet to close a leftover attempt; try again in a few minutes"
	}
	return ""
}

// retryDeadline is until when the delivery may be reopened. The collector may be about to delete
// the event of a dismissed or skipped one, so the retry first has it kept for that long.
func (d storedDelivery) retryDeadline() bson.DateTime {
	return bson.NewDateTimeFromTime(d.Now.Add(protocol.RetryDeadline))
}

// reopen commits a retry. It matches only the failure that was read.
func (d storedDelivery) reopen(request Request) store.Statement {
	return store.Statement{
		Filter: bson.D{
			is("_id", d.ID), is("status", statusError), lifecycle.CounterEquals("finalAttempt", int64(d.FinalAttempt)),
		},
		Pipeline: []bson.D{
			doc("$set", bson.D{
				is("status", lifecycle.ValueBefore(statusPending, d.retryDeadline())),
				is(lifecycle.RetriedAfter, int64(d.summary().Attempt)), is(lifecycle.QueuedKey, "$"+lifecycle.OrderingKey),
				is("updatedAt", "$$NOW"), request.record("retry"),
			}),
			doc("$unset", bson.A{"expiresAt", "endedAt", "finalAttempt", "error"}),
		},
	}
}

// createAttempts completes retries. Reconciliation would too, but slowly in a backlog, and Pulse
// would fail the delivery again.
func (c *Client) createAttempts(ctx context.Context, deliveries []storedDelivery) error {
	keep := store.Command{Point: protocol.RetryKeep, Kind: store.Update, Collection: c.history}
	create := store.Command{
		Point: protocol.RetryAttempt, Kind: store.Insert, Collection: c.history, Unordered: true,
	}
	for _, d := range deliveries {
		if d.Status != statusPending || d.last().Number > d.RetriedAfter {
			continue
		}
		retry := lifecycle.Retry{
			Delivery: d.ID, Event: d.EventID, Group: d.Group, Topic: d.Topic,
			After: int64(d.RetriedAfter), At: d.UpdatedAt, Key: d.key(),
		}
		one := retry.KeepAttempts(c.history)
		keep.Statements = append(keep.Statements,
			store.Statement{Filter: one.Filter, Update: one.Update, Multi: one.Multi})
		create.Documents = append(create.Documents,
			retry.CreateAttempt(c.history, c.host.NewID()).Documents...)
	}
	if len(create.Documents) == 0 {
		return nil
	}
	if _, err := c.write(ctx, keep); err != nil {
		return err
	}
	if _, err := c.write(ctx, create); !store.IsDuplicateKey(err) {
		return err
	}
	return nil
}
