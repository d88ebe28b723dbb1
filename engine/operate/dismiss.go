package operate

import (
	"cmp"
	"context"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Dismiss gives up on a failed delivery, which is otherwise kept for ever, together with its event.
// Any open engine deletes the delivery after its group's HistoryRetention. The event goes once it
// is past its retention and no other group needs it. Until then [Client.Retry] undoes the action.
func (c *Client) Dismiss(ctx context.Context, ref Ref, request Request) (r Result, err error) {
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
	defer func() { r, err = request.conclude(d.revision(), r, err) }()
	switch now := d.summary(); {
	case now.State == Dismissed:
		return Result{Unchanged: 1}, nil
	case now.State != Failed:
		return r, d.refuseState("only a failed one can be dismissed")
	case ref.Attempt != 0 && ref.Attempt != now.Attempt:
		return r, refused("the latest attempt is %d, not %d", now.Attempt, ref.Attempt)
	}
	r.warnOfRelease(s)
	if err := c.dismiss(ctx, []storedDelivery{d}, request, &r); err != nil || r.Changed > 0 {
		return r, err
	}
	d, _, err = c.resolve(ctx, ref, 1)
	if err == nil && d.summary().State != Dismissed {
		return Result{}, refused("another operator has just retried the delivery")
	}
	return r, err
}

// DismissAll dismisses the failed deliveries that match. Filter.Until defaults to now. Pass the
// [Result.Until] of a dry run or of an interrupted call, to leave out what has failed since.
func (c *Client) DismissAll(ctx context.Context, f Filter, request Request) (r Result, err error) {
	f, err = f.withDefaults()
	if err := cmp.Or(err, c.checkAction(ctx, request)); err != nil {
		return r, err
	}
	if request.Revision != "" {
		return r, errRevisionOfMany
	}
	if f.State != Failed {
		return r, fmt.Errorf("%w: only failed deliveries can be dismissed, not %s ones", ErrInvalid, f.State)
	}
	warn := func(_ context.Context, s subscription, r *Result) error {
		r.warnOfRelease(s)
		return nil
	}
	err = c.inBatches(ctx, f, &r, warn, func(_ subscription, batch []storedDelivery) error {
		return c.dismiss(ctx, batch, request, &r)
	})
	return r, err
}

// warnOfRelease says what a dismissal sets going.
func (r *Result) warnOfRelease(s subscription) {
	if s.byKey() {
		r.warn(s, "is ordered by key: a failed delivery holds its key, and once it is dismissed the key's later events run")
	}
}

// dismiss matches only the failures that were read. It removes their expiry, so that a replica
// deletes them as it does after any other end.
func (c *Client) dismiss(ctx context.Context, batch []storedDelivery, request Request, r *Result) error {
	if request.DryRun {
		r.Changed += len(batch)
		return nil
	}
	command := store.Command{Point: protocol.Dismiss, Kind: store.Update, Collection: c.deliveries}
	for _, d := range batch {
		asRead := bson.D{is("_id", d.ID), lifecycle.CounterEquals("finalAttempt", int64(d.FinalAttempt))}
		command.Statements = append(command.Statements, store.Statement{
			Filter: append(asRead, lifecycle.IsFailed...),
			Pipeline: []bson.D{
				doc("$set", bson.D{is(lifecycle.DismissedAt, "$$NOW"), is("updatedAt", "$$NOW"), request.record("dismiss")}),
				doc("$unset", bson.A{"expiresAt"}),
			},
		})
	}
	reply, err := c.write(ctx, command)
	if err == nil {
		r.Changed += int(reply.Matched)
		r.Unchanged += len(batch) - int(reply.Matched)
	}
	return err
}
