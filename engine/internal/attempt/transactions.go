package attempt

import (
	"context"
	"maps"
	"slices"
)

// Transactions begins those of one guard. Its zero value is ready for use.
//
// An attempt whose deadline has room for one run only fails if it has to start over. So the next
// attempt of its event begins as a rerun does, or else all of them would fail.
type Transactions struct {
	lock
	// failed has the lessons of failed attempts that came to a removal. An entry stays if its event
	// does not come back to this guard, but removals are rare.
	failed map[Key]lessons
}

// Begin is called before the first run.
func (all *Transactions) Begin(ctx context.Context, key Key, session Session) *Transaction {
	t := &Transaction{Session: session, owner: from(ctx), lessons: lessons{switched: switches{}}}
	all.locked(func() {
		if earlier, exists := all.failed[key]; exists {
			t.lessons = earlier
			delete(all.failed, key) // if this attempt removes nothing, the next one must bypass
		}
	})
	return t
}

// Fail is called when no run has committed, and none follows. It repeats the pauses that have
// joined.
func (all *Transactions) Fail(ctx context.Context, key Key, t *Transaction) error {
	err := t.repeatJoined(ctx)
	if learned, isNeeded := t.lessonsOfRemoval(); isNeeded {
		all.remember(key, learned)
	}
	return err
}

// lessonsOfRemoval returns a copy, since a goroutine of the handler may outlive it.
func (t *Transaction) lessonsOfRemoval() (learned lessons, isNeeded bool) {
	t.owner.locked(func() {
		learned = lessons{slices.Clone(t.joining), maps.Clone(t.switched), t.slowest}
		isNeeded = t.hasRemoved && (len(t.joining) > 0 || t.slowest > 0)
	})
	return learned, isNeeded
}

func (all *Transactions) remember(key Key, learned lessons) {
	all.locked(func() {
		if all.failed == nil {
			all.failed = map[Key]lessons{}
		}
		all.failed[key] = learned
	})
}
