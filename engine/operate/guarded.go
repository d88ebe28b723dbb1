package operate

// Actions in the transaction of a guard. Pause and Resume run outside it, and Remove inside.
//
// If a handler pauses a subscription that its removal then writes, the server reports a conflict,
// since the pause is newer than the snapshot. In the guard's rerun, that pause joins too.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// forPause returns the context in which to pause or resume. Outside a transaction that has written
// the subscription, the action would wait for its own caller.
func (c *Client) forPause(ctx context.Context, scope Scope) (context.Context, error) {
	transaction := attempt.TransactionOf(ctx)
	if removed := transaction.Removed(); len(removed) > 0 {
		s, err := c.subscription(ctx, scope)
		if err != nil || slices.ContainsFunc(removed, s.isWrittenToRemove) {
			return ctx, err
		}
	}
	return transaction.Bypass(ctx, attempt.Subscription(scope)), nil
}

// removeInTransaction is remove, and keeps a guard's transaction informed if there is one.
func (c *Client) removeInTransaction(ctx context.Context, s subscription, request Request) error {
	const codeWriteConflict = 112
	transaction := attempt.TransactionOf(ctx)
	transaction.NoteRemoval(attempt.Subscription(s.Scope))
	err := c.remove(ctx, s, request)
	if store.HasCode(err, codeWriteConflict) {
		transaction.NoteConflict(err)
	}
	return err
}

// isWrittenToRemove reports whether s is the other subscription, or has taken over from it.
func (s subscription) isWrittenToRemove(other attempt.Subscription) bool {
	isOther := func(scope Scope) bool { return scope.Group == other.Group }
	return s.Topic == other.Topic && (isOther(s.Scope) || slices.ContainsFunc(s.Predecessors, isOther))
}

// addOwnPauses lets a handler see what it has paused or resumed outside its snapshot. Each Revision
// stays that of the snapshot, where a removal's fence has to match.
func (c *Client) addOwnPauses(ctx context.Context, found []subscription) error {
	transaction := attempt.TransactionOf(ctx)
	for i := range found {
		s := &found[i]
		if !transaction.IsBypassed(attempt.Subscription(s.Scope)) {
			continue
		}
		current, err := c.readSubscriptions(transaction.Leave(ctx), s.Scope)
		if err != nil {
			return err
		}
		if len(current) > 0 {
			s.Paused = current[0].Paused
			s.Successor = current[0].Successor
			s.Actions = current[0].Actions
		}
	}
	return nil
}
