package operate

// The caller says when an action takes effect. No default can: a circuit breaker and an atomic
// suspension make the same call, and want the opposite if their handler fails.

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Immediately returns a context in which a [Client] works outside any transaction. An action takes
// effect before its call returns, and stays if the transaction of ctx aborts. The rerun of a
// transaction finds it done, and counts it as Unchanged.
//
//	_, err := client.Pause(operate.Immediately(ctx), scope, request) // a circuit breaker
//
// Only calls of a Client are affected: your own writes and publications with this context still
// belong to the transaction. Of Immediately and [OnCommit], the one that is applied last counts.
//
// A write outside waits for any transaction that has written the same document, also for the
// caller's own. So make such calls before those that join. If a guard's transaction has locked the
// subscription for an action, a Pause, Resume or Remove that would change it returns [ErrRefused].
// If the guard itself took that lock before a rerun, it then reruns the handler without the lock,
// whatever the handler returns. That happens up to 16 times in an attempt, and spends no retry.
//
// A write outside also makes a later write of that subscription in the transaction conflict. So a
// handler that makes both commits only in a rerun that finds its immediate action done: do not undo
// that action in a deferred call.
func Immediately(ctx context.Context) context.Context {
	return protocol.WithTiming(ctx, protocol.Immediately)
}

// OnCommit returns a context in which a [Client] works inside the transaction of ctx, which is your
// own or that of an enginemongo guard. An action takes effect if and only if that commits.
//
//	_, err := client.Resume(operate.OnCommit(ctx), scope, request) // together with the new credit
//
// A call returns [ErrInvalid] unless ctx carries an open transaction on the client of
// Options.Store, which must be a [store.Transactional]. It sees the transaction's snapshot, so Skip
// cannot wait for an event to be discovered.
//
// Pause, Resume and Remove write the subscription, as the engine does for each new event, so they
// conflict under traffic. A guard then reruns the handler, whatever that returns. After two
// conflicts it locks the subscription before each rerun, which can hold up all topics of the group:
// keep such a handler well below LockTimeout. In your own transaction, make these calls first.
//
// The wrapper affects only this package. If you also use [Immediately], make those calls first,
// since they cannot change what the transaction has locked. SubscribeOptions.Timeout begins anew
// for a rerun, but a deadline of your own around the guard does not.
func OnCommit(ctx context.Context) context.Context {
	return protocol.WithTiming(ctx, protocol.OnCommit)
}

// checkAction validates the request of an action, and refuses one in a transaction that does not
// say when it takes effect.
func (c *Client) checkAction(ctx context.Context, request Request) error {
	transactional, ok := c.store.(store.Transactional)
	inTransaction := (ok && transactional.InTransaction(ctx)) || attempt.TransactionOf(ctx) != nil
	if inTransaction && protocol.TimingOf(ctx) == protocol.DefaultTiming {
		return fmt.Errorf("%w: an action in a transaction must say when it takes effect: "+
			"pass operate.OnCommit(ctx) or operate.Immediately(ctx)", ErrInvalid)
	}
	return request.Validate()
}

// run sends a command. The store applies the timing of the context.
func (c *Client) run(ctx context.Context, command store.Command) (store.Reply, error) {
	if _, ok := c.store.(store.Transactional); !ok && protocol.TimingOf(ctx) == protocol.OnCommit {
		return store.Reply{}, fmt.Errorf("%w: OnCommit needs an Options.Store that is a store.Transactional", ErrInvalid)
	}
	reply, err := c.store.Run(ctx, command)
	if errors.Is(err, protocol.ErrNoTransaction) {
		err = fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return reply, err
}

// guardOf returns the guard's transaction that a call may join, or nil.
func guardOf(ctx context.Context) *attempt.Transaction {
	if protocol.TimingOf(ctx) == protocol.Immediately {
		return nil
	}
	return attempt.TransactionOf(ctx)
}

// tryOnCommit is a pause, or its end, in the transaction of a guard.
func (c *Client) tryOnCommit(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	s, r, err := c.preparePause(ctx, scope, request, paused)
	if err != nil {
		return r, err
	}
	err = guard.Write(c.keyOf(s), c.lockOf(s.match()), func() (err error) {
		s, err = c.writePaused(ctx, s, request, paused)
		return err
	})
	if err != nil {
		return r, err
	}
	return r.counting(s.Paused != paused), nil
}

// tryImmediately is a pause, or its end, beside the transaction of a guard.
func (c *Client) tryImmediately(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (Result, error) {
	s, r, err := c.preparePause(ctx, scope, request, paused)
	if err != nil {
		return r, err
	}
	// Even a write that changes nothing would make each rerun conflict, or wait for its own lock.
	if s.Paused == paused && guard.Needs(c.keyOf(s)) {
		return r.counting(false), nil
	}
	if err := c.checkUnlocked(ctx, s); err != nil {
		return r, err
	}
	s, err = c.writePaused(ctx, s, request, paused)
	if err != nil {
		return r, err
	}
	guard.NoteBypass(c.keyOf(s))
	return r.counting(s.Paused != paused), nil
}

// checkUnlocked refuses an immediate write that would wait for the caller's own transaction.
func (c *Client) checkUnlocked(ctx context.Context, s subscription) error {
	guard := attempt.TransactionOf(ctx)
	if guard == nil || protocol.TimingOf(ctx) != protocol.Immediately || !guard.HasLocked(c.keyOf(s)) {
		return nil
	}
	guard.Yield(c.keyOf(s))
	return refused("the handler's transaction has locked %s, so it cannot change immediately; use OnCommit", s.describe())
}
