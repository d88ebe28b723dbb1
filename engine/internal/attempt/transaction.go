package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction.
//
// A removal must commit with the handler, or a rerun would find its group gone. It writes
// subscriptions too, so it would conflict with an earlier bypass, and a later one would wait for
// it. Hence nothing bypasses the transaction of a handler that removes. If something already has,
// that is undone, and the handler starts over.

import (
	"context"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// errRestart ends the run of a handler that has to start over.
var errRestart = errors.New("the guard runs this handler again, with its pauses in the transaction")

// Session is the database's side of a Transaction.
type Session interface {
	// IsIn reports whether a context carries the guard's transaction, and not one that the handler
	// has started itself.
	IsIn(context.Context) bool
	// Leave removes the transaction from a context.
	Leave(context.Context) context.Context
}

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	session Session
	owner   *attempt // its lock protects the rest

	// bypassed says that this run has written outside, which its snapshot does not show.
	bypassed bool
	// restarts says that this run must not commit.
	restarts bool
	// removes says that some run has come to a removal.
	removes bool
	changes []Change
}

// Change is what a handler has written to one subscription, outside its transaction.
type Change struct {
	Subscription string
	// From and To are the subscription's revisions.
	From, To int64
	// Undo restores the state of From, unless the revision is no longer the given one.
	Undo func(ctx context.Context, revision int64) error
}

type transactionKey struct{}

// NewTransaction is called before the first run.
func NewTransaction(ctx context.Context, session Session) *Transaction {
	return &Transaction{session: session, owner: from(ctx)}
}

// Run calls the handler. It returns errRestart whatever the handler has made of that error, since
// a new attempt would cause it again.
func (t *Transaction) Run(ctx context.Context, handle func(context.Context) error) (err error) {
	defer func() {
		var restarts bool
		t.owner.locked(func() { restarts = t.restarts })
		if restarts {
			host.Rethrow(recover())
			err = errRestart
		}
	}()
	return handle(context.WithValue(ctx, transactionKey{}, t))
}

// EndRun is called after each try of the transaction. It reports whether the handler has to start
// over, which happens only once.
func (t *Transaction) EndRun() (restarts bool) {
	t.owner.locked(func() {
		restarts = t.restarts
		t.restarts = false
		t.bypassed = false
	})
	return restarts
}

// transactionOf returns nil unless the context carries the transaction of a guard.
func transactionOf(ctx context.Context) *Transaction {
	if t, ok := ctx.Value(transactionKey{}).(*Transaction); ok && t.session.IsIn(ctx) {
		return t
	}
	return nil
}

// Bypass returns the context for a pause. If that has left a guard's transaction, it returns that
// transaction too, which has to be told of the write.
func Bypass(ctx context.Context) (context.Context, *Transaction) {
	t := transactionOf(ctx)
	if t == nil {
		return ctx, nil
	}
	var joins bool
	t.owner.locked(func() {
		joins = t.removes
		t.bypassed = t.bypassed || !joins
	})
	if joins {
		return ctx, nil
	}
	return t.session.Leave(ctx), t
}

// Note records a write outside. Several in a row are undone as one.
func (t *Transaction) Note(change Change) {
	t.owner.locked(func() {
		precedes := func(c Change) bool { return c.Subscription == change.Subscription && c.To == change.From }
		if i := slices.IndexFunc(t.changes, precedes); i >= 0 {
			t.changes[i].To = change.To
			return
		}
		t.changes = append(t.changes, change)
	})
}

// FollowBypass returns a context that sees what [Bypass] has let the handler write. Without such a
// write it returns ctx.
func FollowBypass(ctx context.Context) context.Context {
	t := transactionOf(ctx)
	if t == nil {
		return ctx
	}
	var bypassed bool
	t.owner.locked(func() { bypassed = t.bypassed })
	if !bypassed {
		return ctx
	}
	return t.session.Leave(ctx)
}

// BeginRemoval is called before a removal writes. It must not go on after an error.
func BeginRemoval(ctx context.Context) error {
	t := transactionOf(ctx)
	if t == nil {
		return nil
	}
	var restarts bool
	var changes []Change
	t.owner.locked(func() {
		t.removes = true
		t.restarts = t.bypassed || len(t.changes) > 0 || t.restarts
		restarts = t.restarts
		changes = t.changes
		t.changes = nil
	})
	if !restarts {
		return nil
	}
	err := errRestart
	for _, change := range changes { // what cannot be undone stays, as after any failure
		err = errors.Join(err, change.Undo(t.session.Leave(ctx), change.To))
	}
	return err
}
