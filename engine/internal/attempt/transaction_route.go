package attempt

// Which pauses join the transaction of a handler that removes a group.

import (
	"slices"
	"time"
)

// Target is a subscription that is paused or resumed.
type Target struct {
	Subscription
	// Predecessors are the groups that it has replaced.
	Predecessors []string
	// Paused is the state that it is to get.
	Paused bool
}

func (t Target) isWrittenToRemove(s Subscription) bool {
	isOfTopic := t.Collection == s.Collection && t.Topic == s.Topic
	return isOfTopic && (t.Group == s.Group || slices.Contains(t.Predecessors, s.Group))
}

// Route is the way of a pause, or of its end.
type Route int

const (
	// Bypass writes outside the transaction.
	Bypass Route = iota
	// TryBypass does so in Transaction.Try. A write outside waits for any transaction that has
	// written its document, and that one may be waiting for this one.
	TryBypass
	// Join writes inside.
	Join
)

// BeginPause chooses a route.
func (t *Transaction) BeginPause(target Target) (route Route) {
	t.owner.locked(func() {
		route = t.routeOf(target)
		if route == Join {
			t.run.inside = append(t.run.inside, target.Subscription)
		}
	})
	return route
}

func (t *Transaction) routeOf(target Target) Route {
	switch {
	case t.run.hasBypassed(target.Subscription):
		return Bypass // whoever holds it has begun later, so no handlers wait in a cycle
	case t.run.holds(target):
		return Join // outside, it would wait for its own caller
	case t.expectsRemoval(target):
		return Join
	case t.run.holdsAny():
		return TryBypass
	}
	return Bypass
}

// expectsRemoval reports whether a later removal of this run is likely to write the target. Without
// a guess, a handler that pauses and removes many topics would start over for each.
func (t *Transaction) expectsRemoval(target Target) bool {
	if slices.Contains(t.joining, target.Subscription) {
		return true
	}
	if len(t.joining) == 0 || t.switched.areRevertedBy(target) {
		return false
	}
	ofGroup := 0
	for _, joining := range t.joining {
		if joining.Group == target.Group {
			ofGroup++
		}
	}
	return ofGroup >= 2 || (target.Paused && t.run.holdsAny())
}

// holds reports whether the run may have written the target in the transaction.
func (r *transactionRun) holds(target Target) bool {
	return slices.Contains(r.inside, target.Subscription) || slices.ContainsFunc(r.removed, target.isWrittenToRemove)
}

func (r *transactionRun) holdsAny() bool { return len(r.inside) > 0 || len(r.removed) > 0 }

func (r *transactionRun) hasBypassed(s Subscription) bool {
	return slices.ContainsFunc(r.bypassed, func(t Target) bool { return t.Subscription == s })
}

// NoteBypass is called before a write outside.
func (t *Transaction) NoteBypass(target Target) {
	t.owner.locked(func() {
		t.run.bypassed = append(t.run.bypassed, target)
		t.forgetJoined(target.Subscription)
	})
}

// IsBypassed reports whether this run has written a subscription outside.
func (t *Transaction) IsBypassed(s Subscription) (is bool) {
	t.owner.locked(func() { is = t.run.hasBypassed(s) })
	return is
}

// Try makes the write of a TryBypass. If that costs the transaction, the handler starts over once
// it has returned.
func (t *Transaction) Try(write func()) {
	var slowest time.Duration
	t.owner.locked(func() { slowest = t.slowest })
	if took := t.Await(slowest, write); took > 0 {
		t.owner.locked(func() {
			t.slowest = took
			t.run.restarts = true
		})
	}
}

// BeginRemoval is called before a removal writes. It must not go on after an error: the snapshot is
// too old to write what the run has paused outside.
func (t *Transaction) BeginRemoval(s Subscription) error {
	t.owner.locked(func() {
		t.hasRemoved = true
		t.run.removed = append(t.run.removed, s)
		for _, bypassed := range t.run.bypassed {
			if bypassed.isWrittenToRemove(s) {
				t.startOver(bypassed.Subscription)
			}
		}
	})
	if t.restarts() {
		return t.Conflict()
	}
	return nil
}

func (t *Transaction) startOver(cause Subscription) {
	t.run.restarts = true
	if !slices.Contains(t.joining, cause) {
		t.joining = append(t.joining, cause)
	}
}
