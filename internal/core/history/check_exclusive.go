package history

import (
	"fmt"
	"iter"
	"time"
)

// overlap is two holds on one key that have both been at work at a time.
type overlap struct {
	first, second *Hold
	at            time.Duration
}

// overlaps leaves out a hold that ends within a millisecond, as one does whose context has ended.
func (f *Facts) overlaps(key *Key) iter.Seq[overlap] {
	return func(yield func(overlap) bool) {
		for n, first := range key.Holds {
			for _, second := range key.Holds[n+1:] {
				if !first.lastsBeyond(second.Begin.Time) {
					break
				}
				at := f.awakeFrom(second.Begin.Time+time.Millisecond, first.Actor, second.Actor)
				if at <= f.Now && first.lastsBeyond(at-1) && second.lastsBeyond(at-1) && !yield(overlap{first, second, at}) {
					return
				}
			}
		}
	}
}

// ExclusiveAttempts finds two attempts of a job that run at once.
func ExclusiveAttempts(f *Facts) (harms []Harm) {
	for _, job := range f.jobs() {
		for o := range f.overlaps(job) {
			if !job.MayBeDuplicated() {
				what := fmt.Sprintf("%s and %s both run %s, and the context of neither has ended", o.first.Process, o.second.Process, job.Name)
				harms = append(harms, job.harm(Overlap, Excludes, what))
			}
		}
	}
	return harms
}

// ExclusiveTurns finds two processes that hold the lock at once. If the lease of one may have run
// out, the lock has only failed to tell it.
func ExclusiveTurns(f *Facts) (harms []Harm) {
	for _, lock := range f.Keys {
		for o := range f.overlaps(lock) {
			what := fmt.Sprintf("%s and %s both hold the lock", o.first.Process, o.second.Process)
			harm := harmOfTurns(Overlap, Excludes, what, o.first, o.second)
			if stale := f.staleOf(o); stale != nil {
				harm.Outcome = Stale
				harm.Breaks = Cancels
				harm.What += fmt.Sprintf(": a fault may have cost %s its lease, and its context has not ended", stale.Process)
			}
			harms = append(harms, harm)
		}
	}
	return harms
}

func (f *Facts) staleOf(o overlap) *Hold {
	switch {
	case f.MayHaveExpired(o.first, o.at) && !f.outlivesLostCall(o):
		return o.first
	case f.mayPrecede(o.second, o.first):
		return o.second
	}
	return nil
}
