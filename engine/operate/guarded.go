package operate

// Actions in the transaction of a guard. Package attempt has the reasons.

import (
	"context"
	"errors"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// guardedPause is one call of Pause or Resume under a guard.
type guardedPause struct {
	*Client
	guard   *attempt.Transaction
	request Request
	paused  bool
	// committed is the subscription as the call has found it outside the transaction.
	committed subscription
}

// setPausedUnderGuard bypasses the transaction of ctx if it can.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	committed, r, err := c.preparePause(guard.Leave(ctx), scope, paused)
	if err != nil {
		return r, err
	}
	p := guardedPause{c, guard, request, paused, committed}
	var before subscription
	switch guard.BeginPause(p.target()) {
	case attempt.Bypass:
		before, err = p.bypass(ctx)
	case attempt.TryBypass:
		before, err = p.tryBypass(ctx)
	case attempt.Join:
		before, r, err = p.join(ctx)
	}
	if err != nil {
		return r, err
	}
	// An earlier run of the handler may have made the change.
	wasPaused := guard.WasPaused(p.key(), before.stored())
	return r.counting(before.Paused != paused || wasPaused != paused), nil
}

func (p guardedPause) key() attempt.Subscription { return p.keyOf(p.committed.Scope) }

func (p guardedPause) target() attempt.Target {
	return attempt.Target{Subscription: p.key(), Predecessors: p.committed.replacedGroups(), Paused: p.paused}
}

// bypass returns the subscription as its write has found it. So do tryBypass and join.
func (p guardedPause) bypass(ctx context.Context) (subscription, error) {
	p.guard.NoteBypass(p.target())
	before, err := p.writePaused(p.guard.Leave(ctx), p.committed, p.request, p.paused)
	if err == nil {
		p.guard.NoteWrite(p.key(), before.stored(), p.paused)
	}
	return before, err
}

// tryBypass succeeds even if it costs the transaction: the handler must know that it has a pause to
// end.
func (p guardedPause) tryBypass(ctx context.Context) (before subscription, err error) {
	p.guard.Try(func() { before, err = p.bypass(ctx) })
	return before, err
}

// join tells the guard what to repeat if the handler fails.
func (p guardedPause) join(ctx context.Context) (subscription, Result, error) {
	before, r, err := p.preparePause(ctx, p.committed.Scope, p.paused)
	if err == nil {
		before, err = p.writePaused(ctx, before, p.request, p.paused)
	}
	if err == nil || p.mayBeCleanup(err) {
		p.guard.NoteJoined(p.key(), p.repeat)
	}
	return before, r, err
}

// mayBeCleanup reports whether a call counts although it has failed. An earlier error may have
// ended the transaction, or the handler has removed what it has paused, which an abort brings back.
func (p guardedPause) mayBeCleanup(err error) bool {
	if errors.Is(err, ErrNotFound) && !p.guard.Undoes(p.target()) {
		return false
	}
	return !p.paused || p.committed.Paused
}

// repeat gives way to whoever has called Pause or Resume since, even if that has changed nothing.
func (p guardedPause) repeat(outside context.Context) error {
	if p.committed.Paused == p.paused {
		return nil
	}
	reply, err := p.write(outside, p.pauseCommand(p.committed, p.request, p.paused))
	if err == nil && reply.Matched > 0 {
		p.guard.NoteWrite(p.key(), p.committed.stored(), p.paused)
	}
	return err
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
