package attempt

// Which pauses join the transaction of a guard.

import "slices"

// NoteAction is called before a skip, a retry, a removal or an action under OnCommit writes.
func (t *Transaction) NoteAction(s Subscription) {
	t.owner.locked(func() {
		t.hasActed = true
		if !slices.Contains(t.run.actedOn, s) {
			t.run.actedOn = append(t.run.actedOn, s)
		}
	})
}

// ProtectsAction reports whether a pause must last until the commit: without it, a replica could
// handle what this run has skipped. The handler's own pause need not, as the topic ran before it.
func (t *Transaction) ProtectsAction(s Subscription, stored Stored) (protects bool) {
	t.owner.locked(func() {
		protects = slices.Contains(t.run.actedOn, s) && stored.Paused && t.switched.before(s, stored).Paused
	})
	return protects
}

// Joins reports whether a pause or its end joins because of the other writes of subscriptions. A
// write outside waits for any transaction that has locked its document. So a handler that holds
// such a lock could wait for itself, or for one that waits for it.
//
// What the run has already written outside is newer than its snapshot, and stays outside. Whoever
// has locked that has begun later, so no handlers wait in a cycle.
func (t *Transaction) Joins(s Subscription) (joins bool) {
	t.owner.locked(func() {
		joins = (t.joinsAll() || len(t.run.written) > 0) && !slices.Contains(t.run.bypassed, s)
	})
	return joins
}

// joinsAll reports whether the write of a subscription has conflicted. The handler's own pause may
// have caused that, so later runs make none outside.
func (t *Transaction) joinsAll() bool { return len(t.contended) > 0 }

// NoteBypass is called after a write outside.
func (t *Transaction) NoteBypass(s Subscription) {
	t.owner.locked(func() {
		t.run.bypassed = append(t.run.bypassed, s)
		t.forgetJoined(s)
	})
}

// IsBypassed reports whether this run has written a subscription outside.
func (t *Transaction) IsBypassed(s Subscription) (is bool) {
	t.owner.locked(func() { is = slices.Contains(t.run.bypassed, s) })
	return is
}
