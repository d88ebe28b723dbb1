package operate

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// actionBatch is how many deliveries share the commands of a bulk action.
const actionBatch = 200

// inBatches applies an action to the deliveries that match, oldest first. It records the
// filter's upper bound in the result, which is now at the latest. warn, unless nil, is called for
// each subscription that has a match.
func (c *Client) inBatches(ctx context.Context, f Filter, r *Result,
	warn func(context.Context, subscription, *Result) error, act func(subscription, []storedDelivery) error,
) error {
	all, err := c.subscriptionsIn(ctx, f.Scope)
	if err != nil {
		return err
	}
	if now := all[0].Now; f.Until.IsZero() || f.Until.After(now) {
		f.Until = now
	}
	r.Until = f.Until
	limit := c.sizes.Of(sizes.RetryBatch, actionBatch)
	for _, s := range all {
		for after, more := (position{}), true; more; {
			found, err := c.scan(ctx, s, f, after, limit)
			if err != nil {
				return err
			}
			if len(found) == 0 {
				break
			}
			c.sizes.CrossedIf(sizes.RetryBatch, after.ID != "")
			if after.ID == "" && warn != nil {
				if err := warn(ctx, s, r); err != nil {
					return err
				}
			}
			batch, err := c.load(ctx, f, found)
			for _, d := range batch {
				r.Selection += d.checksum()
			}
			if err == nil && len(batch) > 0 {
				err = act(s, batch)
			}
			if err != nil {
				return err
			}
			after = found[len(found)-1]
			more = len(found) == limit
		}
	}
	return nil
}

// runAllNow ends the wait of the retrying deliveries that match. The filter's upper bound keeps it
// from ending the next wait of one that fails again meanwhile.
func (c *Client) runAllNow(ctx context.Context, f Filter, request Request) (r Result, err error) {
	err = c.inBatches(ctx, f, &r, nil, func(s subscription, batch []storedDelivery) error {
		for _, d := range batch {
			if !d.summary().DueAt.After(d.Now) {
				continue
			}
			one, err := c.runNow(ctx, s, d, request)
			if err != nil {
				return err
			}
			r.add(one)
		}
		return nil
	})
	return r, err
}

// releaseHeld ends the wait of the ordered heads that match, and on which the engine has given up.
// They are failures in all but their state: see lifecycle.Policy.GiveUp.
func (c *Client) releaseHeld(ctx context.Context, f Filter, request Request, r *Result) error {
	all, err := c.subscriptionsIn(ctx, f.Scope)
	if err != nil {
		return err
	}
	f.State, f.Until = Retrying, r.Until
	for _, s := range slices.DeleteFunc(all, func(s subscription) bool { return !s.Ordered }) {
		found, err := c.scanIndex(ctx, s, f, position{}, c.sizes.Of(sizes.RetryBatch, actionBatch)) // only heads have retries
		if err == nil {
			found, err = c.matchErrors(ctx, f, found)
		}
		if err != nil {
			return err
		}
		batch, err := c.load(ctx, f, found)
		if err != nil {
			return err
		}
		for _, d := range slices.DeleteFunc(batch, func(d storedDelivery) bool { return !d.isHeld() }) {
			r.Selection += d.checksum()
			one, err := c.runNow(ctx, s, d, request)
			if err != nil {
				return err
			}
			r.add(one)
		}
	}
	return nil
}

func (d storedDelivery) isHeld() bool {
	return lifecycle.IsHeldUntil(bson.NewDateTimeFromTime(d.summary().DueAt), bson.NewDateTimeFromTime(d.Now))
}

// add counts the result of an action on one delivery.
func (r *Result) add(one Result) {
	r.Changed += one.Changed
	r.Unchanged += one.Unchanged
	for _, warning := range one.Warnings {
		if !slices.Contains(r.Warnings, warning) {
			r.Warnings = append(r.Warnings, warning)
		}
	}
}

// checksum identifies one failure of the delivery.
func (d storedDelivery) checksum() uint64 {
	sum := sha256.Sum256(fmt.Append(nil, d.ID, " ", d.summary().Attempt))
	return binary.BigEndian.Uint64(sum[:])
}
