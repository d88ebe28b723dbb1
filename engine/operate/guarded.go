package operate

// Actions in the transaction of a guard. Package attempt has the reasons.

import (
	"context"
	"errors"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// setPausedUnderGuard bypasses the transaction of ctx if it can.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	key := c.keyOf(scope)
	if !guard.BeginPause(key) {
		return c.setPausedInside(ctx, guard, scope, request, paused)
	}
	ctx = guard.Leave(ctx)
	s, r, err := c.preparePause(ctx, scope, paused)
	if err != nil {
		return r, err
	}
	guard.NoteBypass(key, s.replacedGroups())
	s, err = c.writePaused(ctx, s, request, paused)
	if err != nil {
		return r, err
	}
	r = r.counting(c.isChange(guard, s, paused))
	guard.NoteWrite(key, s.stored(), paused)
	return r, nil
}

// setPausedInside joins the transaction, and tells the guard what to repeat if the handler fails.
func (c *Client) setPausedInside(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	committed, _, errOutside := c.preparePause(guard.Leave(ctx), scope, paused)
	s, r, err := c.preparePause(ctx, scope, paused)
	if err == nil {
		s, err = c.writePaused(ctx, s, request, paused)
	}
	// A cleanup counts even if an earlier error has ended the transaction, or a removal that will
	// be rolled back hides the subscription.
	mayBeCleanup := !paused || committed.Paused
	if errOutside == nil && (err == nil || mayBeCleanup) {
		guard.NoteJoined(c.keyOf(scope), func(outside context.Context) error {
			return untilNotRefused(func() error { return c.repeatPause(outside, guard, committed, request, paused) })
		})
	}
	if err != nil {
		return r, err
	}
	return r.counting(c.isChange(guard, s, paused)), nil
}

// repeatPause gives way to whoever has written since the call, which has found the subscription
// before. But it always ends the handler's own pause, since other callers leave that to its owner.
func (c *Client) repeatPause(ctx context.Context, guard *attempt.Transaction, before subscription, request Request, paused bool) error {
	key := c.keyOf(before.Scope)
	s, _, err := c.preparePause(ctx, before.Scope, paused)
	if errors.Is(err, ErrNotFound) {
		return nil // a commit whose outcome was unknown has removed it
	}
	if err != nil || s.Paused == paused {
		return err
	}
	if s.Revision != before.Revision && !guard.Reverts(key, paused) {
		return nil
	}
	s, err = c.writePaused(ctx, s, request, paused)
	if err == nil {
		guard.NoteWrite(key, s.stored(), paused)
	}
	return err
}

// untilNotRefused is for a write right after an abort, when those of other callers arrive that have
// waited for the transaction. Each of them can get between its read and its write.
func untilNotRefused(write func() error) (err error) {
	const tries = 5
	for range tries {
		if err = write(); !errors.Is(err, ErrRefused) {
			break
		}
	}
	return err
}

// isChange also holds if an earlier run of the handler has made the change.
func (c *Client) isChange(guard *attempt.Transaction, s subscription, paused bool) bool {
	wasPaused := guard.WasPaused(c.keyOf(s.Scope), s.stored())
	return s.Paused != paused || wasPaused != paused
}

func (s subscription) stored() attempt.Stored {
	return attempt.Stored{Paused: s.Paused, Revision: s.Revision}
}

func (c *Client) keyOf(scope Scope) attempt.Subscription {
	return attempt.Subscription{Collection: c.subscriptions, Group: scope.Group, Topic: scope.Topic}
}

func (s subscription) replacedGroups() (groups []string) {
	for _, predecessor := range s.Predecessors {
		groups = append(groups, predecessor.Group)
	}
	return groups
}

// addOwnPauses lets a guarded handler see what it has paused or resumed outside its snapshot.
func (c *Client) addOwnPauses(ctx context.Context, found []subscription) error {
	guard := attempt.TransactionOf(ctx)
	for i, s := range found {
		if guard == nil || !guard.IsBypassed(c.keyOf(s.Scope)) {
			continue
		}
		current, err := c.readSubscriptions(guard.Leave(ctx), s.Scope)
		if err != nil {
			return err
		}
		if len(current) > 0 { // the cursor must go on matching the deliveries of the snapshot
			found[i].Paused = current[0].Paused
			found[i].Successor = current[0].Successor
			found[i].Actions = current[0].Actions
		}
	}
	return nil
}
