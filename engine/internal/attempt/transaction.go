package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction.
//
// A removal must commit with the handler, or a rerun would find its group gone. It writes its
// subscription and those of its successors, so their pauses have to join: see BeginPause.

import (
	"context"
	"maps"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// Session is the database's side of a Transaction.
type Session interface {
	// IsIn reports whether a context carries the guard's transaction, and not one that the handler
	// has started itself.
	IsIn(context.Context) bool
	// Leave removes the transaction from a context.
	Leave(context.Context) context.Context
	// Await calls write, and aborts the transaction if that takes much longer than slowest. It then
	// returns how long the write has taken, and otherwise 0. It never cancels the write, whose
	// outcome would be unknown.
	Await(slowest time.Duration, write func()) (took time.Duration)
	// Conflict returns an error after which the guard reruns the handler.
	Conflict() error
}

// Subscription names a group's subscription to a topic.
type Subscription struct{ Collection, Group, Topic string }

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	Session
	owner *attempt // its lock protects the rest

	lessons
	// hasRemoved says that a run has come to a removal.
	hasRemoved bool
	// joined has the last pause or end of a pause of each subscription, if that has joined.
	joined []joinedPause
	run    transactionRun
}

// lessons is what a rerun needs to know of the runs before it.
type lessons struct {
	// joining has the subscriptions whose pauses have made a run start over.
	joining []Subscription
	// switched has the subscriptions that runs have left paused or resumed.
	switched switches
	// slowest is how long the last write outside has taken that cost a run its transaction.
	slowest time.Duration
}

// transactionRun is the state of one call of the handler.
type transactionRun struct {
	// bypassed is what it has written outside, which its snapshot does not show.
	bypassed []Target
	// removed is what it has begun to remove.
	removed []Subscription
	// inside is what it has begun to pause or resume in the transaction.
	inside []Subscription
	// restarts says that it must not commit.
	restarts bool
	// unseen is what earlier runs have switched, and this one has not asked about yet.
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

// Run calls the handler. If that has to start over, Run returns a conflict whatever the handler has
// made of the one that it got.
func (t *Transaction) Run(ctx context.Context, handle func(context.Context) error) (err error) {
	t.owner.locked(func() { t.run = transactionRun{unseen: maps.Clone(t.switched)} })
	defer func() {
		if t.restarts() {
			host.Rethrow(recover())
			err = t.Conflict()
		}
	}()
	return handle(context.WithValue(ctx, transactionKey{}, t))
}

func (t *Transaction) restarts() (restarts bool) {
	t.owner.locked(func() { restarts = t.run.restarts })
	return restarts
}
