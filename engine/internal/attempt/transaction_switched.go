package attempt

// A pause outside survives a rerun, which must not take it for that of another operator.

// Stored is a subscription's state before a pause or its end.
type Stored struct {
	Paused   bool
	Revision int64
}

// switches has the subscriptions that a handler has changed outside its transaction.
type switches map[Subscription]switched

type switched struct {
	wasPaused bool
	// revision is the one that the handler has left. A later one is of another operator.
	revision int64
}

// wasPaused returns the state of a subscription before the handler's own writes. If someone else
// has written since, that is the stored one.
func (all switches) wasPaused(s Subscription, stored Stored) bool {
	if own, exists := all[s]; exists && own.revision == stored.Revision {
		return own.wasPaused
	}
	return stored.Paused
}

// take is wasPaused, and removes the entry.
func (all switches) take(s Subscription, stored Stored) (paused bool) {
	defer delete(all, s)
	return all.wasPaused(s, stored)
}

// NoteWrite is called when a write outside has made a subscription paused, or not.
func (t *Transaction) NoteWrite(s Subscription, before Stored, paused bool) {
	t.owner.locked(func() {
		if wasPaused := t.switched.take(s, before); wasPaused != paused {
			t.switched[s] = switched{wasPaused, before.Revision + 1}
		}
	})
}

// SeemsPaused hides what earlier runs have switched, if that may be the only reason for this run.
// It then decides as they did.
func (t *Transaction) SeemsPaused(s Subscription, stored Stored) bool {
	paused := stored.Paused
	t.owner.locked(func() {
		if t.joinsAll {
			paused = t.run.unseen.wasPaused(s, stored)
		}
	})
	return paused
}

// WasPaused corrects the stored state for the result of a pause.
func (t *Transaction) WasPaused(s Subscription, stored Stored) (paused bool) {
	t.owner.locked(func() { paused = t.run.unseen.take(s, stored) })
	return paused
}
