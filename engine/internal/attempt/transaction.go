package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction.
//
// A removal must commit with the handler, or a rerun would find its group gone. It writes
// subscriptions too, so it conflicts with an earlier bypass, and a later one would wait for it.
// Hence nothing bypasses the transaction once the handler has come to a removal. If something
// already has, the handler starts over, as after any conflict.

import (
	"cmp"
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
	// Conflict returns an error after which the guard reruns the handler.
	Conflict() error
}

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	session Session
	owner   *attempt // its lock protects the rest

	// removes says that some run has come to a removal.
	removes bool
	// switched has the subscriptions that runs have paused or resumed outside, as they were before.
	switched []pauseState
	run      transactionRun
}

type pauseState struct {
	subscription string
	paused       bool
}

// transactionRun is the state of one call of the handler.
type transactionRun struct {
	// bypassed says that it has written outside, which its snapshot does not show.
	bypassed bool
	// restarts says that it must not commit.
	restarts bool
	// unseen is what earlier runs have switched, and this one has not asked about yet.
	unseen    []pauseState
	postponed []func(context.Context) error
}

type transactionKey struct{}

// NewTransaction is called before the first run.
func NewTransaction(ctx context.Context, session Session) *Transaction {
	return &Transaction{session: session, owner: from(ctx)}
}

// Run calls the handler. If that has to start over, Run returns a conflict whatever the handler has
// made of the one that it got.
func (t *Transaction) Run(ctx context.Context, handle func(context.Context) error) (err error) {
	t.owner.locked(func() { t.run = transactionRun{unseen: slices.Clone(t.switched)} })
	defer func() {
		if t.state().restarts {
			host.Rethrow(recover())
			err = t.session.Conflict()
		}
	}()
	err = handle(context.WithValue(ctx, transactionKey{}, t))
	for _, write := range t.state().postponed {
		err = cmp.Or(err, write(t.session.Leave(ctx)))
	}
	return err
}

func (t *Transaction) state() (run transactionRun) {
	t.owner.locked(func() { run = t.run })
	return run
}

// TransactionOf returns nil unless the context carries the transaction of a guard.
func TransactionOf(ctx context.Context) *Transaction {
	if t, ok := ctx.Value(transactionKey{}).(*Transaction); ok && t.session.IsIn(ctx) {
		return t
	}
	return nil
}

// Outside returns the context for a pause, or false if that has to join the transaction.
func (t *Transaction) Outside(ctx context.Context) (outside context.Context, mayBypass bool) {
	t.owner.locked(func() { mayBypass = !t.removes })
	return t.session.Leave(ctx), mayBypass
}

// NoteBypass is called before a write outside.
func (t *Transaction) NoteBypass() { t.owner.locked(func() { t.run.bypassed = true }) }

// Postpone makes a write outside when the handler returns, unless that comes to a removal.
func (t *Transaction) Postpone(write func(context.Context) error) {
	t.owner.locked(func() { t.run.postponed = append(t.run.postponed, write) })
}

// NoteSwitch is called when a write outside has paused or resumed a subscription.
func (t *Transaction) NoteSwitch(subscription string, wasPaused bool) {
	t.owner.locked(func() {
		if indexOf(t.switched, subscription) < 0 {
			t.switched = append(t.switched, pauseState{subscription, wasPaused})
		}
	})
}

// WasPaused corrects the stored state of a subscription for the result of a pause. A rerun must not
// take the pause of an earlier run for that of another operator.
func (t *Transaction) WasPaused(subscription string, stored bool) (paused bool) {
	paused = stored
	t.owner.locked(func() {
		if i := indexOf(t.run.unseen, subscription); i >= 0 {
			paused = t.run.unseen[i].paused
			t.run.unseen = slices.Delete(t.run.unseen, i, i+1)
		}
	})
	return paused
}

func indexOf(states []pauseState, subscription string) int {
	return slices.IndexFunc(states, func(s pauseState) bool { return s.subscription == subscription })
}

// FollowBypass returns a context that sees what the handler has written outside its transaction.
// Without such a write it returns ctx.
func FollowBypass(ctx context.Context) context.Context {
	if t := TransactionOf(ctx); t != nil && t.state().bypassed {
		return t.session.Leave(ctx)
	}
	return ctx
}

// BeginRemoval is called before a removal writes. It must not go on after an error.
func BeginRemoval(ctx context.Context) error {
	t := TransactionOf(ctx)
	if t == nil {
		return nil
	}
	t.owner.locked(func() {
		t.removes = true
		t.run.restarts = t.run.bypassed
		t.run.postponed = nil
	})
	if t.state().restarts {
		return t.session.Conflict()
	}
	return nil
}
