package operate

// Actions in the transaction of a guard. Package attempt has the reasons.

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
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

// setPausedUnderGuard tries again if another operator gets in between, as the guard does for the
// writes in its transaction.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (r Result, err error) {
	const maxTries = 100
	for range maxTries {
		switch protocol.TimingOf(ctx) {
		case protocol.Immediately:
			r, err = c.tryImmediately(ctx, guard, scope, request, paused)
		case protocol.OnCommit:
			r, err = c.tryOnCommit(ctx, guard, scope, request, paused)
		default:
			r, err = c.tryUnderGuard(ctx, guard, scope, request, paused)
		}
		if _, ok := errors.AsType[overtakenError](err); !ok {
			break
		}
	}
	return r, err
}

// tryUnderGuard bypasses the transaction of ctx if it can.
func (c *Client) tryUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	committed, r, err := c.preparePause(guard.Leave(ctx), scope, paused)
	if err != nil {
		return r, err
	}
	p := guardedPause{c, guard, request, paused, committed}
	var before subscription
	switch {
	case !paused && guard.RepeatsResume(p.key()) && committed.isPausedByOtherThan(request):
		before = committed // without the rerun, that pause would stay
	case !paused && guard.ProtectsAction(p.key(), committed.stored()):
		before, r, err = p.join(ctx)
	case guard.Joins(p.key()):
		before, r, err = p.join(ctx)
		// A Resume may be the cleanup after an error that has ended the transaction, or after a
		// removal that an abort takes back. So it counts even if it fails.
		if err == nil || !paused || committed.Paused {
			guard.NoteJoined(p.key(), p.repeat)
		}
	default:
		before, err = p.bypass(ctx)
	}
	if err != nil {
		return r, err
	}
	// An earlier run of the handler may have made the change.
	wasPaused := guard.WasPaused(p.key(), before.stored())
	return r.counting(before.Paused != paused || wasPaused != paused), nil
}

func (p guardedPause) key() attempt.Subscription { return p.keyOf(p.committed) }

// bypass returns the subscription as its write has found it. So does join.
//
// The write is a plain one. In a transaction of its own it would not wait for locks, but then a
// cleanup could be lost, and its commit would shift the faults of kept plans.
func (p guardedPause) bypass(ctx context.Context) (subscription, error) {
	before, err := p.writePaused(p.guard.Leave(ctx), p.committed, p.request, p.paused)
	if err == nil {
		p.guard.NoteBypass(p.key())
		p.guard.NoteWrite(p.key(), before.stored(), p.paused)
	}
	return before, err
}

func (p guardedPause) join(ctx context.Context) (subscription, Result, error) {
	before, r, err := p.rereading().preparePause(ctx, p.committed.Scope, p.paused)
	if err != nil {
		return before, r, err
	}
	err = p.guard.Write(p.key(), p.lockOf(before.match()), func() (err error) {
		before, err = p.writePaused(ctx, before, p.request, p.paused)
		return err
	})
	return before, r, err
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

func (s subscription) isPausedByOtherThan(request Request) bool {
	last := s.lastAction()
	return s.Paused && (last.By != request.By || last.Reason != request.Reason)
}

func (s subscription) lastAction() Action {
	if len(s.Actions) == 0 {
		return Action{}
	}
	return s.Actions[len(s.Actions)-1]
}

func (s subscription) stored() attempt.Stored {
	return attempt.Stored{Paused: s.Paused, Revision: s.Revision, Successor: s.Successor.Group, LastAction: s.lastAction().At}
}

func (c *Client) keyOf(s subscription) attempt.Subscription {
	key := attempt.Subscription{Collection: c.subscriptions, ID: s.ID}
	if named, ok := c.store.(interface{ DatabaseName() string }); ok {
		key.Database = named.DatabaseName()
	}
	return key
}

// rereading returns the client for a second read, on the other side of the transaction.
func (c *Client) rereading() *Client {
	second := *c
	second.readPoint = protocol.OperatorReread
	return &second
}

// noteAction keeps a later Resume of a guarded handler from taking effect before the action does.
func (c *Client) noteAction(ctx context.Context, s subscription) {
	if guard := guardOf(ctx); guard != nil {
		guard.NoteAction(c.keyOf(s))
	}
}

// removeUnderGuard is remove, which also writes the subscriptions of the group's successors.
func (c *Client) removeUnderGuard(ctx context.Context, guard *attempt.Transaction, s subscription, request Request) error {
	successors := lifecycle.RecordRemoval(c.subscriptions, s.Group, s.Topic).Filter
	lock := c.lockOf(doc("$or", bson.A{s.match(), successors}))
	guard.NoteAction(c.keyOf(s))
	return guard.Write(c.keyOf(s), lock, func() error { return c.remove(ctx, s, request) })
}

// lockOf sets a field and removes it again, since an update that changes nothing takes no lock.
func (c *Client) lockOf(filter bson.D) attempt.Lock {
	field := doc("transactionLock", true)
	command := store.Command{
		Point: protocol.TopicPause, Kind: store.Update, Collection: c.subscriptions,
		Statements: []store.Statement{
			{Filter: filter, Update: doc("$set", field), Multi: true},
			{Filter: filter, Update: doc("$unset", field), Multi: true},
		},
	}
	return func(inside context.Context) error {
		_, err := c.write(inside, command)
		return err
	}
}

// shown returns a subscription as the caller is to see it, who may be the rerun of a handler.
func (c *Client) shown(ctx context.Context, s subscription) subscription {
	guard := guardOf(ctx)
	if guard == nil {
		return s
	}
	if earlier := guard.Shown(c.keyOf(s), s.stored()); earlier.Paused != s.Paused {
		s.Paused = earlier.Paused
		s.Successor.Group = earlier.Successor
		s.Actions = slices.DeleteFunc(slices.Clone(s.Actions), func(a Action) bool { return a.At.After(earlier.LastAction) })
	}
	return s
}

// addOwnPauses lets a guarded handler see what it has paused or resumed outside its snapshot.
func (c *Client) addOwnPauses(ctx context.Context, found []subscription) error {
	guard := guardOf(ctx)
	for i, s := range found {
		if guard == nil || !guard.IsBypassed(c.keyOf(s)) {
			continue
		}
		current, err := c.rereading().readSubscriptions(Immediately(guard.Leave(ctx)), s.Scope)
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
