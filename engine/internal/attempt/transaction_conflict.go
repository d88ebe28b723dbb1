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
	err       error // of the last conflict
}

// Write makes the writes of a removal, a pause or its end in the transaction.
func (t *Transaction) Write(s Subscription, lock Lock, write func() error) error {
	t.owner.locked(func() { t.run.written = append(t.run.written, s) })
	err := write()
	if t.IsConflict(err) {
		t.owner.locked(func() {
			t.run.conflict = err
			contended := t.contendedWriteOf(s)
			contended.conflicts++
			contended.lock = lock
			contended.err = err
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

// maxYields ends the reruns of a handler that can never commit, because each of its runs changes a
// subscription outside and then writes it inside.
const maxYields = 16

// Yield is called if a write outside is refused because of HasLocked. If only the guard has taken
// that lock, the handler is not at fault. Its run then ends as a conflict, and the next one begins
// without the lock.
func (t *Transaction) Yield(s Subscription) {
	t.owner.locked(func() {
		if t.yields < maxYields && !slices.Contains(t.run.written, s) {
			t.yields++
			t.run.yielded = append(t.run.yielded, s)
		}
	})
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

// endRun returns the conflict for which the handler must run again, or nil.
func (t *Transaction) endRun() (conflict error) {
	t.owner.locked(func() {
		conflict = t.run.conflict
		for _, s := range t.run.yielded {
			write := t.contendedWriteOf(s)
			write.conflicts = conflictsBeforeLock - 1
			conflict = write.err
		}
	})
	return conflict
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
