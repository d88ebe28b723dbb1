package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction.
//
// The other actions commit with the handler. A pause that is tied to one of those has to join after
// all, and the reruns then see to it that it can finish: see Joins and Write.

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

	lessons
	// hasActed says that some run has come to an action that always joins; see NoteAction.
	hasActed bool
	// joined has the last pause or end of a pause of each subscription, if that has joined.
	joined []joinedPause
	// yields counts the locks that runs have given up; see Yield.
	yields int
	run    transactionRun
}

// lessons is what a rerun needs to know of the runs before it.
type lessons struct {
	// contended has the writes of subscriptions that have conflicted.
	contended []contendedWrite
	// switched has the subscriptions that runs have left paused or resumed.
	switched switches
}

// transactionRun is the state of one call of the handler.
type transactionRun struct {
	// bypassed is what it has written outside, which its snapshot does not show.
	bypassed []Subscription
	// actedOn has the subscriptions of its actions that always join.
	actedOn []Subscription
	// written has the subscriptions that it has begun to write in the transaction.
	written []Subscription
	// conflict is the error with which such a write has aborted the transaction.
	conflict error
	// yielded has the subscriptions that the next run must not begin by locking.
	yielded []Subscription
	// unseen is what earlier runs have switched, and this one has not paused or resumed yet.
	unseen switches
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
	t.owner.locked(func() {
		if !t.joinsAll() {
			t.switched.abandon()
		}
		t.run = transactionRun{unseen: slices.Clone(t.switched)}
	})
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
