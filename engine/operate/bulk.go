package operate

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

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
			r.Changed += one.Changed
			r.Unchanged += one.Unchanged
			for _, warning := range one.Warnings {
				if !slices.Contains(r.Warnings, warning) {
					r.Warnings = append(r.Warnings, warning)
				}
			}
		}
		return nil
	})
	return r, err
}

// checksum identifies one failure of the delivery.
func (d storedDelivery) checksum() uint64 {
	sum := sha256.Sum256(fmt.Append(nil, d.ID, " ", d.summary().Attempt))
	return binary.BigEndian.Uint64(sum[:])
}
