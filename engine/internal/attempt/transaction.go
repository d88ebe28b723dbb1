package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// pause cannot finish there: discovery moves the subscription's cursor with every new event, so
// each rerun would conflict again. So it bypasses the transaction.
//
// A removal must commit with the handler, or a rerun would find its group gone. It writes its
// subscription and those of its successors, which has two consequences:
//
//   - If the run has paused one of them outside, the snapshot is too old for that write. The
//     handler starts over, and the pauses of those groups then join.
//   - A write outside waits for any transaction that has written its document. So a run that has
//     written a subscription inside goes on bypassing only for those that it has bypassed before.
//     Whoever holds one of those has begun later, so no handlers wait in a cycle.
//
// A pause that has joined is made again outside if the handler fails. Or else an earlier one might
// stay, while its end is rolled back.

import (
	"context"
	"errors"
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

// Subscription names a group's subscription to a topic.
type Subscription struct{ Collection, Group, Topic string }

// Transaction is that of a guarded handler, with its reruns.
type Transaction struct {
	Session
	owner *attempt // its lock protects the rest

	// joining has the groups whose pauses have made a run start over.
	joining []string
	// switched has the subscriptions that runs have left paused or resumed, as they were before.
	switched []pauseState
	// joined has the last pause or end of a pause of each subscription, if that has joined.
	joined []joinedPause
	run    transactionRun
}

type joinedPause struct {
	Subscription
	repeat func(outside context.Context) error
}

type pauseState struct {
	Subscription
	paused bool
	// revision is the one that the handler has left. A later one is of another operator.
	revision int64
}

// transactionRun is the state of one call of the handler.
type transactionRun struct {
	// bypassed is what it has written outside, which its snapshot does not show.
	bypassed []bypass
	// writesInside says that it may have written a subscription in the transaction.
	writesInside bool
	// found has the subscriptions of its pauses that have joined, as the first of those found them.
	found []pauseState
	// restarts says that it must not commit.
	restarts bool
	// unseen is what earlier runs have switched, and this one has not asked about yet.
	unseen []pauseState
}

type bypass struct {
	Subscription
	predecessors []string
}

func (b bypass) isWrittenToRemove(s Subscription) bool {
	isOfTopic := b.Collection == s.Collection && b.Topic == s.Topic
	return isOfTopic && (b.Group == s.Group || slices.Contains(b.predecessors, s.Group))
}

func (r *transactionRun) hasBypassed(s Subscription) bool {
	return slices.ContainsFunc(r.bypassed, func(b bypass) bool { return b.Subscription == s })
}

type transactionKey struct{}

// NewTransaction is called before the first run.
func NewTransaction(ctx context.Context, session Session) *Transaction {
	return &Transaction{Session: session, owner: from(ctx)}
}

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
	t.owner.locked(func() { t.run = transactionRun{unseen: slices.Clone(t.switched)} })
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

// BeginPause decides where a subscription is paused or resumed.
func (t *Transaction) BeginPause(s Subscription) (bypasses bool) {
	t.owner.locked(func() {
		mustJoin := t.run.writesInside || slices.Contains(t.joining, s.Group)
		bypasses = t.run.hasBypassed(s) || !mustJoin
		t.run.writesInside = t.run.writesInside || !bypasses
	})
	return bypasses
}

// NoteBypass is called before a write outside. predecessors are the groups that s has replaced.
func (t *Transaction) NoteBypass(s Subscription, predecessors []string) {
	t.owner.locked(func() {
		t.run.bypassed = append(t.run.bypassed, bypass{s, predecessors})
		t.forgetJoined(s)
	})
}

// NoteFound is called when a pause that joins has read its subscription.
func (t *Transaction) NoteFound(s Subscription, paused bool) {
	t.owner.locked(func() {
		if indexOf(t.run.found, s) < 0 {
			t.run.found = append(t.run.found, pauseState{Subscription: s, paused: paused})
		}
	})
}

// Found returns what NoteFound has first got in this run. An abort brings that state back.
func (t *Transaction) Found(s Subscription) (paused, isKnown bool) {
	t.owner.locked(func() {
		if i := indexOf(t.run.found, s); i >= 0 {
			paused = t.run.found[i].paused
			isKnown = true
		}
	})
	return paused, isKnown
}

// NoteJoined is called after a pause, or its end, in the transaction.
func (t *Transaction) NoteJoined(s Subscription, repeat func(outside context.Context) error) {
	t.owner.locked(func() {
		t.forgetJoined(s)
		t.joined = append(t.joined, joinedPause{s, repeat})
	})
}

func (t *Transaction) forgetJoined(s Subscription) {
	t.joined = slices.DeleteFunc(t.joined, func(p joinedPause) bool { return p.Subscription == s })
}

// RepeatJoined is called when the transaction has been aborted, and no run follows.
func (t *Transaction) RepeatJoined(ctx context.Context) (err error) {
	var joined []joinedPause
	t.owner.locked(func() { joined = slices.Clone(t.joined) })
	for _, pause := range joined {
		err = errors.Join(err, pause.repeat(t.Leave(ctx)))
	}
	return err
}

// IsBypassed reports whether this run has written a subscription outside.
func (t *Transaction) IsBypassed(s Subscription) (is bool) {
	t.owner.locked(func() { is = t.run.hasBypassed(s) })
	return is
}

// BeginRemoval is called before a removal writes. It must not go on after an error.
func (t *Transaction) BeginRemoval(s Subscription) error {
	t.owner.locked(func() {
		t.run.writesInside = true
		for _, b := range t.run.bypassed {
			if b.isWrittenToRemove(s) {
				t.joining = append(t.joining, b.Group)
				t.run.restarts = true
			}
		}
	})
	if t.restarts() {
		return t.Conflict()
	}
	return nil
}

// Stored is a subscription's state before a pause or its end.
type Stored struct {
	Paused   bool
	Revision int64
}

// NoteWrite is called when a write outside has made a subscription paused, or not.
func (t *Transaction) NoteWrite(s Subscription, before Stored, paused bool) {
	t.owner.locked(func() {
		var original bool
		original, t.switched = takeOriginal(t.switched, s, before)
		if original != paused {
			t.switched = append(t.switched, pauseState{s, original, before.Revision + 1})
		}
	})
}

// WasPaused corrects the stored state for the result of a pause. A rerun must not take the pause of
// an earlier run for that of another operator.
func (t *Transaction) WasPaused(s Subscription, stored Stored) (paused bool) {
	t.owner.locked(func() { paused, t.run.unseen = takeOriginal(t.run.unseen, s, stored) })
	return paused
}

// takeOriginal removes the entry of a subscription, and returns its state before the handler's own
// writes. If someone else has written since, that is the stored one.
func takeOriginal(states []pauseState, s Subscription, stored Stored) (paused bool, rest []pauseState) {
	i := indexOf(states, s)
	if i < 0 {
		return stored.Paused, states
	}
	paused = stored.Paused
	if states[i].revision == stored.Revision {
		paused = states[i].paused
	}
	return paused, slices.Delete(states, i, i+1)
}

func indexOf(states []pauseState, s Subscription) int {
	return slices.IndexFunc(states, func(state pauseState) bool { return state.Subscription == s })
}
