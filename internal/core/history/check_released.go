package history

import "fmt"

// Released finds a lock that a waiter gets only once the lease of its last holder has ended,
// although that holder was done long before.
func Released(f *Facts) []Harm {
	lease := f.Usual.Lease
	for _, t := range f.Handovers() {
		next := t.next()
		if waited := next.Begin.Time - t.End.Time; waited >= lease-t.silent-JustOver {
			what := fmt.Sprintf("%s gets the lock only %v after %s was done with it, when the lease of %v has ended",
				next.Process, rounded(waited), t.Process, lease)
			return misbehaves(Unfreed, what, t.End, next.Begin)
		}
	}
	return nil
}

// Handovers lists the turns that have ended in no doubt, with half of their lease left, while
// another process was waiting.
func (f *Facts) Handovers() []*Hold {
	if f.Usual.Lease == 0 {
		return nil
	}
	return filter(f.Holds, func(t *Hold) bool {
		next := t.next()
		if next == nil || t.Result == Open || t.Result == Died || t.silent > f.Usual.Lease/2 || next.Asked > t.End.Time {
			return false
		}
		return !f.mayDelayHandover(t, next)
	})
}
