package attempt

// A pause outside survives a rerun, which must not take it for that of another operator.

import (
	"slices"
	"time"
)

// Stored is the part of a subscription that a pause or its end changes.
type Stored struct {
	Paused     bool
	Revision   int64
	Successor  string
	LastAction time.Time
}

// switches has the subscriptions that a handler has changed outside its transaction.
type switches []switched

type switched struct {
	Subscription
	before Stored
	// revision is the one that the handler has left. A later one is of another operator.
	revision int64
	// isAbandoned says that its run has failed for a reason of its own. The next operator who asks
	// for the same state then takes it over.
	isAbandoned bool
}

// before returns the state of a subscription without the handler's own switch.
func (all switches) before(s Subscription, stored Stored) Stored {
	for _, own := range all {
		isUndone := own.before.Paused == stored.Paused
		isTakenOver := own.isAbandoned && own.revision != stored.Revision
		if own.Subscription == s && !isUndone && !isTakenOver {
			return own.before
		}
	}
	return stored
}

// take is before, and removes the entry.
func (all *switches) take(s Subscription, stored Stored) Stored {
	before := all.before(s, stored)
	*all = slices.DeleteFunc(*all, func(own switched) bool { return own.Subscription == s })
	return before
}

func (all switches) abandon() {
	for i := range all {
		all[i].isAbandoned = true
	}
}

// NoteWrite is called when a write outside has made a subscription paused, or not.
func (t *Transaction) NoteWrite(s Subscription, found Stored, paused bool) {
	t.owner.locked(func() {
		if before := t.switched.take(s, found); before.Paused != paused {
			t.switched = append(t.switched, switched{Subscription: s, before: before, revision: found.Revision + 1})
		}
	})
}

// Shown hides what earlier runs have switched, if that may be the only reason for this run. It then
// decides as they did.
func (t *Transaction) Shown(s Subscription, stored Stored) Stored {
	t.owner.locked(func() {
		if t.joinsAll() {
			stored = t.run.unseen.before(s, stored)
		}
	})
	return stored
}

// RepeatsResume reports whether a Resume has already taken effect in the run that has forced this
// one.
func (t *Transaction) RepeatsResume(s Subscription) (is bool) {
	isResumed := func(own switched) bool { return own.Subscription == s && own.before.Paused && !own.isAbandoned }
	t.owner.locked(func() { is = t.joinsAll() && slices.ContainsFunc(t.switched, isResumed) })
	return is
}

// WasPaused corrects the stored state for the result of a pause.
func (t *Transaction) WasPaused(s Subscription, stored Stored) (paused bool) {
	t.owner.locked(func() { paused = t.run.unseen.take(s, stored).Paused })
	return paused
}
