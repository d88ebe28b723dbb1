package attempt

import (
	"context"
	"maps"
)

// Transactions begins those of one guard. Its zero value is ready for use.
//
// An attempt whose deadline has room for one run only fails if it conflicts with its own pause. So
// the next attempt of its event begins as a rerun does, or else all of them would fail.
type Transactions struct {
	lock
	// failed has what such attempts have switched. An entry stays if its event does not come back
	// to this guard, but those conflicts are rare.
	failed map[Key]switches
}

// Begin is called before the first run.
func (all *Transactions) Begin(ctx context.Context, key Key, session Session) *Transaction {
	t := &Transaction{Session: session, owner: from(ctx), switched: switches{}}
	all.locked(func() {
		if earlier, exists := all.failed[key]; exists {
			t.joinsAll = true
			t.switched = earlier
			delete(all.failed, key) // if this attempt only pauses, the next one must bypass
		}
	})
	return t
}

// Fail is called when no run has committed, and none follows. It repeats the pauses that have
// joined.
func (all *Transactions) Fail(ctx context.Context, key Key, t *Transaction) error {
	err := t.repeatJoined(ctx)
	t.owner.locked(func() {
		if t.joinsAll && t.hasActed {
			all.remember(key, maps.Clone(t.switched)) // a goroutine of the handler may outlive it
		}
	})
	return err
}

func (all *Transactions) remember(key Key, switched switches) {
	all.locked(func() {
		if all.failed == nil {
			all.failed = map[Key]switches{}
		}
		all.failed[key] = switched
	})
}
