package attempt

// Under traffic, a transaction can write a subscription only right after its start. So a rerun
// begins by locking those whose writes keep conflicting.

import (
	"context"
	"slices"
)

// conflictsBeforeLock allows for one by chance or with the handler's own pause. A lock holds up the
// group for a whole run.
const conflictsBeforeLock = 2

// Lock locks in a transaction all subscriptions that a write needs, and changes none.
type Lock func(inside context.Context) error

type contendedWrite struct {
	Subscription
	conflicts int
	lock      Lock
}

// Write makes the writes of a removal, or of a pause that joins.
func (t *Transaction) Write(s Subscription, lock Lock, write func() error) error {
	t.owner.locked(func() { t.run.written = append(t.run.written, s) })
	err := write()
	if t.IsConflict(err) {
		t.owner.locked(func() {
			t.run.conflict = err
			contended := t.contendedWriteOf(s)
			contended.conflicts++
			contended.lock = lock
		})
	}
	return err
}

// Needs reports whether this run has written a subscription, or an earlier one has conflicted
// over it.
func (t *Transaction) Needs(s Subscription) (needs bool) {
	t.owner.locked(func() { needs = slices.Contains(t.run.written, s) || t.conflictsOver(s) > 0 })
	return needs
}

// HasLocked reports whether a write outside would wait for this run. A conflict ends its locks.
func (t *Transaction) HasLocked(s Subscription) (has bool) {
	t.owner.locked(func() {
		if t.run.conflict == nil {
			has = slices.Contains(t.run.written, s) || t.conflictsOver(s) >= conflictsBeforeLock
		}
	})
	return has
}

func (t *Transaction) conflictsOver(s Subscription) int {
	for _, write := range t.contended {
		if write.Subscription == s {
			return write.conflicts
		}
	}
	return 0
}

func (t *Transaction) contendedWriteOf(s Subscription) *contendedWrite {
	i := slices.IndexFunc(t.contended, func(write contendedWrite) bool { return write.Subscription == s })
	if i < 0 {
		i = len(t.contended)
		t.contended = append(t.contended, contendedWrite{Subscription: s})
	}
	return &t.contended[i]
}

func (t *Transaction) conflict() (err error) {
	t.owner.locked(func() { err = t.run.conflict })
	return err
}

func (t *Transaction) lockContended(inside context.Context) error {
	var locks []Lock
	t.owner.locked(func() {
		for _, write := range t.contended {
			if write.conflicts >= conflictsBeforeLock {
				locks = append(locks, write.lock)
			}
		}
	})
	for _, lock := range locks {
		if err := lock(inside); err != nil {
			return err
		}
	}
	return nil
}
