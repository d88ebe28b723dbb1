package operate

// Pausing and resuming in the transaction of a guard. Package attempt has the reasons.

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// setPausedUnderGuard bypasses the transaction of ctx, unless the handler removes a group.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	target, mayBypass := guard.Outside(ctx)
	if !mayBypass {
		target = ctx
	}
	s, r, err := c.preparePause(target, scope, paused)
	if err != nil {
		return r, err
	}
	if mayBypass {
		s, err = c.writeOutside(ctx, guard, s, request, paused)
	} else {
		s, err = c.writePaused(ctx, s, request, paused)
	}
	if err != nil {
		return r, err
	}
	wasPaused := guard.WasPaused(c.keyOf(s), s.Paused)
	if mayBypass && s.Paused != paused {
		guard.NoteSwitch(c.keyOf(s), s.Paused)
	}
	return r.counting(wasPaused != paused), nil
}

// writeOutside postpones a write that only raises the revision, if the snapshot is up to date. So
// the next attempt of a handler that pauses and removes has no conflict.
func (c *Client) writeOutside(ctx context.Context, guard *attempt.Transaction, s subscription, request Request, paused bool) (subscription, error) {
	if s.Paused == paused && c.isInSnapshot(ctx, s) {
		guard.Postpone(func(outside context.Context) error {
			_, err := c.write(outside, c.pauseCommand(s, request, paused))
			return err
		})
		return s, nil
	}
	guard.NoteBypass()
	outside, _ := guard.Outside(ctx)
	return c.writePaused(outside, s, request, paused)
}

func (c *Client) isInSnapshot(ctx context.Context, s subscription) bool {
	seen, err := c.subscription(ctx, s.Scope)
	return err == nil && seen.Revision == s.Revision
}

// keyOf tells apart the subscriptions of clients with different prefixes.
func (c *Client) keyOf(s subscription) string { return c.subscriptions + " " + s.ID }
