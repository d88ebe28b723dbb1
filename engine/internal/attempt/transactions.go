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
	// failed has the conflicts of such attempts, and order their keys, oldest first.
	failed map[Key][]contendedWrite
	order  []Key
}

// maxFailed bounds the memory, since an event need not come back to this guard. An attempt whose
// conflicts were forgotten meets them again, as it does on another replica.
const maxFailed = 1024

// Begin is called before the first run.
func (all *Transactions) Begin(ctx context.Context, key Key, session Session) *Transaction {
	t := &Transaction{Session: session, owner: from(ctx)}
	all.locked(func() {
		if earlier, exists := all.failed[key]; exists {
			t.contended = earlier
			all.forget(key)
		}
	})
	return t
}

// Fail is called when no run has committed, and none follows.
func (all *Transactions) Fail(key Key, t *Transaction) {
	var contended []contendedWrite // a copy, since a goroutine of the handler may outlive it
	t.owner.locked(func() { contended = slices.Clone(t.contended) })
	if len(contended) > 0 {
		all.remember(key, contended)
	}
}

func (all *Transactions) remember(key Key, learned []contendedWrite) {
	all.locked(func() {
		if all.failed == nil {
			all.failed = map[Key][]contendedWrite{}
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
