package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction, unless that writes the
// subscription anyway, for a removal.

import (
	"context"
	"slices"
)

// Subscription names a group's subscription to a topic.
type Subscription struct{ Group, Topic string }

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	// Leave removes the transaction from a context, and keeps one that the handler has started.
	Leave func(context.Context) context.Context

	owner *attempt // its lock protects the rest
	// bypassed is what this run has written outside, which its snapshot does not show.
	bypassed []Subscription
	// conflict has ended this run, and may be due to those writes.
	conflict error
	// removed is what any run has begun to remove.
	removed []Subscription
}

type transactionKey struct{}

// NewTransaction is called before the first run.
func NewTransaction(ctx context.Context, leave func(context.Context) context.Context) *Transaction {
	return &Transaction{Leave: leave, owner: from(ctx)}
}

// TransactionOf returns one that changes nothing if the context is not that of a guarded handler.
func TransactionOf(ctx context.Context) *Transaction {
	if t, ok := ctx.Value(transactionKey{}).(*Transaction); ok {
		return t
	}
	return NewTransaction(ctx, func(ctx context.Context) context.Context { return ctx })
}

// Begin returns the context of a new run.
func (t *Transaction) Begin(ctx context.Context) context.Context {
	t.owner.locked(func() {
		t.bypassed = nil
		t.conflict = nil
	})
	return context.WithValue(ctx, transactionKey{}, t)
}

// Bypass returns a context for writing a subscription outside the transaction.
func (t *Transaction) Bypass(ctx context.Context, s Subscription) context.Context {
	t.owner.locked(func() { t.bypassed = append(t.bypassed, s) })
	return context.WithValue(t.Leave(ctx), transactionKey{}, nil)
}

// IsBypassed reports whether this run has called Bypass for a subscription.
func (t *Transaction) IsBypassed(s Subscription) (is bool) {
	t.owner.locked(func() { is = slices.Contains(t.bypassed, s) })
	return is
}

// NoteRemoval is called before the handler removes a subscription.
func (t *Transaction) NoteRemoval(s Subscription) {
	t.owner.locked(func() {
		if !slices.Contains(t.removed, s) {
			t.removed = append(t.removed, s)
		}
	})
}

// Removed returns what NoteRemoval has got, also in earlier runs.
func (t *Transaction) Removed() (removed []Subscription) {
	t.owner.locked(func() { removed = slices.Clone(t.removed) })
	return removed
}

// NoteConflict is called with the write conflict of a removal.
func (t *Transaction) NoteConflict(err error) {
	t.owner.locked(func() {
		if len(t.bypassed) > 0 {
			t.conflict = err
		}
	})
}

// Conflict returns the conflict that a bypass may have caused in this run, or nil. It calls for a
// rerun whatever the handler has made of it, since a new attempt would cause it again.
func (t *Transaction) Conflict() (err error) {
	t.owner.locked(func() { err = t.conflict })
	return err
}
