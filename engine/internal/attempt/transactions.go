package attempt

import (
	"context"
	"slices"
)

// Transactions begins those of one guard. Its zero value is ready for use.
//
// An attempt whose deadline has room for one run only fails if it conflicts with its own pause. So
// the next attempt of its event begins as a rerun does, or else all of them would fail.
type Transactions struct {
	lock
	// failed has the lessons of such attempts, and order their keys, oldest first.
	failed map[Key]lessons
	order  []Key
}

// maxFailed bounds the lessons, since an event need not come back to this guard. An attempt whose
// lessons were dropped learns them again, as it does on another replica.
const maxFailed = 1024

// Begin is called before the first run.
func (all *Transactions) Begin(ctx context.Context, key Key, session Session) *Transaction {
	t := &Transaction{Session: session, owner: from(ctx)}
	all.locked(func() {
		if earlier, exists := all.failed[key]; exists {
			t.lessons = earlier
			all.forget(key) // if this attempt only pauses, the next one must bypass
		}
	})
	return t
}

// Fail is called when no run has committed, and none follows. It repeats the pauses that have
// joined.
func (all *Transactions) Fail(ctx context.Context, key Key, t *Transaction) error {
	err := t.repeatJoined(ctx)
	t.owner.locked(func() {
		if t.joinsAll() && t.hasActed {
			t.switched.abandon()
			// These are copies, since a goroutine of the handler may outlive it.
			all.remember(key, lessons{slices.Clone(t.contended), slices.Clone(t.switched)})
		}
	})
	return err
}

func (all *Transactions) remember(key Key, learned lessons) {
	all.locked(func() {
		if all.failed == nil {
			all.failed = map[Key]lessons{}
		}
		all.forget(key)
		if len(all.order) == maxFailed {
			all.forget(all.order[0])
		}
		all.failed[key] = learned
		all.order = append(all.order, key)
	})
}

func (all *Transactions) forget(key Key) {
	delete(all.failed, key)
	all.order = slices.DeleteFunc(all.order, func(other Key) bool { return other == key })
}
