package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. An
// operator's action in it writes a subscription, either inside or outside, and the engine writes
// the same document with every new event. This file tracks those writes; see Write for conflicts.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// Session is the database's side of a Transaction.
type Session interface {
	// IsIn reports whether a context carries the guard's transaction, and not one that the handler
	// has started itself.
	IsIn(context.Context) bool
	// Leave removes the transaction from a context.
	Leave(context.Context) context.Context
	// IsConflict reports whether an error is a write conflict, after which the guard reruns.
	IsConflict(error) bool
}

// Subscription identifies a stored subscription. The copy of a database has the same IDs.
type Subscription struct{ Database, Collection, ID string }

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	Session
	owner *attempt // its lock protects the rest

	// contended has the writes of subscriptions that have conflicted in this or an earlier run.
	contended []contendedWrite
	// yields counts the locks that runs have given up; see Yield.
	yields int
	run    transactionRun
}

// transactionRun is the state of one call of the handler.
type transactionRun struct {
	// bypassed is what it has written outside, which its snapshot does not show.
	bypassed []Subscription
	// written has the subscriptions that it has begun to write in the transaction.
	written []Subscription
	// conflict is the error with which such a write has aborted the transaction.
	conflict error
	// yielded has the subscriptions that the next run must not begin by locking.
	yielded []Subscription
}

type transactionKey struct{}

// TransactionOf returns nil unless the context carries the transaction of a guard.
func TransactionOf(ctx context.Context) *Transaction {
	if t, ok := ctx.Value(transactionKey{}).(*Transaction); ok && t.IsIn(ctx) {
		return t
	}
	return nil
}

// Run calls the handler. It returns the conflict of a Write whatever the handler has made of that,
// since a handler has no reason to expect one with its own pause.
func (t *Transaction) Run(ctx context.Context, handle func(context.Context) error) (err error) {
	t.owner.locked(func() { t.run = transactionRun{} })
	if err := t.lockContended(ctx); err != nil {
		return err
	}
	defer func() {
		if conflict := t.endRun(); conflict != nil {
			host.Rethrow(recover())
			err = conflict
		}
	}()
	return handle(context.WithValue(ctx, transactionKey{}, t))
}

// NoteBypass is called after a write outside.
func (t *Transaction) NoteBypass(s Subscription) {
	t.owner.locked(func() { t.run.bypassed = append(t.run.bypassed, s) })
}

// IsBypassed reports whether this run has written a subscription outside.
func (t *Transaction) IsBypassed(s Subscription) (is bool) {
	t.owner.locked(func() { is = slices.Contains(t.run.bypassed, s) })
	return is
}
