package operate

// Actions in the transaction of a guard. Package attempt has the reasons.

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// setPausedUnderGuard bypasses the transaction of ctx if it can.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	key := c.keyOf(scope)
	bypasses := guard.BeginPause(key)
	if bypasses {
		ctx = guard.Leave(ctx)
	}
	s, r, err := c.preparePause(ctx, scope, paused)
	if err != nil {
		return r, err
	}
	if bypasses {
		guard.NoteBypass(key, s.replacedGroups())
	}
	s, err = c.writePaused(ctx, s, request, paused)
	if err != nil {
		return r, err
	}
	before := attempt.Stored{Paused: s.Paused, Revision: s.Revision}
	wasPaused := guard.WasPaused(key, before)
	if bypasses {
		guard.NoteWrite(key, before, paused)
	} else {
		guard.NoteJoined(key, func(outside context.Context) error {
			_, err := c.setPaused(outside, scope, request, paused)
			return err
		})
	}
	return r.counting(wasPaused != paused), nil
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
