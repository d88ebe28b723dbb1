package history

// What several checkers of a lock, and its driver, have to know about a turn.

import (
	"slices"
	"time"
)

// cutsOff lists the faults that may have delayed a turn, or cost it its lease, by a time.
func (f *Facts) cutsOff(t *Hold, by time.Duration) []Interval {
	return filter(f.Faults, func(i Interval) bool {
		return i.Reaches(t.Actor) && i.From.Time <= by && i.ActiveSince(t.Asked) && !i.Is(Corrupts|Tolerated) && !f.hasOvertaken(t, i)
	})
}

// MayHaveExpired reports whether a fault may have cost a turn its lease by a time.
func (f *Facts) MayHaveExpired(t *Hold, by time.Duration) bool { return len(f.cutsOff(t, by)) > 0 }

// JustAfter is how long after a moment the table ends a fault that it aims at that moment.
const JustAfter = 10 * time.Millisecond

// hasOvertaken reports whether a turn has got the lock without waiting for a request that the table
// has held back. That request was sent while another process still had the lock, and has arrived
// just after this turn has begun. It may be the renewal of a session, but then its loss leaves a
// stale holder too, and the table plays no such run.
func (f *Facts) hasOvertaken(t *Hold, i Interval) bool {
	if !f.Aimed || !i.Is(Straggles) || i.Is(Global) || i.To <= t.Begin.Time || i.To >= t.Begin.Time+JustOver {
		return false
	}
	return i.From.Time < t.Asked || slices.ContainsFunc(t.earlier(), func(e *Hold) bool {
		return e.Result != Died && i.From.Time < e.End.Time && e.End.Time <= t.Begin.Time && !f.MayHaveExpired(e, t.Begin.Time)
	})
}

// mayPrecede reports whether the server may have granted a turn before another that has begun
// sooner. A fault must then have held the news up for long enough that its lease could end.
func (f *Facts) mayPrecede(late, other *Hold) bool {
	return late.beganLate && slices.ContainsFunc(f.cutsOff(late, late.Begin.Time), func(i Interval) bool {
		if !i.Is(Outage) || i.Is(Global) { // the server may have ended the lease at once
			return true
		}
		return other.Begin.Time-i.From.Time >= f.shortestLease()
	})
}

// mayDelayHandover reports whether a fault may have kept the lock from passing at once from one
// turn to the next. A process that shuts down can still release its lock.
func (f *Facts) mayDelayHandover(t, next *Hold) bool {
	return slices.ContainsFunc(slices.Concat(f.Faults, f.Latent), func(i Interval) bool {
		stopsHolder := i.Is(Graceful) && i.Actor == t.Actor
		return i.meets(min(t.Asked, next.Asked), next.Begin.Time) && !stopsHolder
	})
}

// shortestLease returns a time within which no lease ends. A holder that has gone without a call
// for some time shows that its lease is longer. The bound stays low, since a lease may be near its
// renewal when a fault begins.
func (f *Facts) shortestLease() time.Duration {
	const least, most = time.Millisecond, 500 * time.Millisecond
	shortest := least
	for _, t := range f.Holds {
		if !t.mayBeDelayed(t.End.Time) {
			shortest = max(shortest, t.silent)
		}
	}
	return min(shortest, most)
}

// HasPassed reports whether a process has got the lock in the checkup.
func (f *Facts) HasPassed(process string) bool {
	return f.Checkup.Time > 0 && slices.ContainsFunc(f.Holds, func(t *Hold) bool {
		return t.Process == process && t.Begin.Time > f.Checkup.Time
	})
}

// Owed lists the processes that have yet to get the lock in the checkup.
func (f *Facts) Owed() []string { return slices.DeleteFunc(slices.Clone(f.Live), f.HasPassed) }

// HasRecovered reports whether the lock has had two holders after the faults. The first may have
// got it before them.
func (f *Facts) HasRecovered() bool { return len(f.HoldsSince(f.Over())) >= 2 }

// AwaitsTheRest reports whether the lock works, and only some processes have yet to get it.
func (f *Facts) AwaitsTheRest() bool {
	return !f.Usual.Unfair && f.Checkup.Time > 0 && f.HasRecovered() && len(f.HoldsSince(f.Checkup.Time)) > 0
}

// outlivesLostCall reports whether the first holder has only lost one call, and the second has then
// had to wait for most of a lease, so that another renewal was due. A lock that is tied to its
// connection is free at once.
func (f *Facts) outlivesLostCall(o overlap) bool {
	faults := f.cutsOff(o.first, o.at)
	lost := faults[0]
	isOneCall := len(faults) == 1 && lost.Is(OneCall) && !lost.Is(Delays|Wears|Lasts|Kills|Global)
	waited := o.second.Begin.Time - max(lost.From.Time, o.second.Asked)
	isSuccessor := o.second == o.first.next() // a later one has waited for the others too
	return isOneCall && isSuccessor && lost.From.Time > o.first.Begin.Time && f.Usual.Lease > 0 && waited > f.Usual.Lease*2/3
}
