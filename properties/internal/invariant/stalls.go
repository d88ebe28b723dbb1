package invariant

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// stall is an advance of the clock while tasks are runnable. It can cost their processes a lease
// without any bug. In a chaos run it is a pause of the machine or the database.
type stall struct {
	from, to  time.Duration
	processes []string // nil if the journal names none: then it touches all
}

// recordStall records the event if it is a stall.
func (s *State) recordStall(event *journal.Event) {
	if advance, is := event.Data.(*journal.Advance); is && advance.Ready > 0 && advance.Span > 0 {
		s.stalls = append(s.stalls, stall{event.Time - advance.Span, event.Time, advance.Stalled})
	}
}

// readStallsAhead records all stalls of a chaos run at its start. Such a stall is journaled once it
// is over, so its consequences may precede it.
func (s *State) readStallsAhead() {
	for i := range s.Journal.Events {
		s.recordStall(&s.Journal.Events[i])
	}
	s.stallsKnown = true
}

// stallTime sums the stalls that touched the process, or any for allProcesses, between two times.
func (s *State) stallTime(process int, from, to time.Duration) (sum time.Duration) {
	if len(s.stalls) == 0 {
		return 0
	}
	from, to = from-s.recoveryTime(), s.latest(to)
	for _, st := range s.stalls {
		touched := process == allProcesses || st.processes == nil || slices.Contains(st.processes, s.Journal.ProcessName(process))
		if touched && st.to >= from && st.from <= to {
			sum += st.to - st.from
		}
	}
	return sum
}

// recoveryTime is how long a stall still affects a process after its end. A real driver has to
// reconnect, and a real server to work off its queue.
func (s *State) recoveryTime() time.Duration {
	if s.exact() {
		return 0
	}
	return s.slack + s.reconnectDelay() + s.longestLease()
}

// stalledBetween reports whether a stall touched the process between two times.
func (s *State) stalledBetween(process int, from, to time.Duration) bool {
	return s.stallTime(process, from, to) > 0
}

// stalledSince is stalledBetween up to now.
func (s *State) stalledSince(process int, from time.Duration) bool {
	return s.stalledBetween(process, from, s.Now)
}

// mayActLate reports whether a stall can explain that the process acts now on what it knew before
// the given time.
func (s *State) mayActLate(process int, changed time.Duration) bool {
	return s.stalledSince(process, max(changed, s.Now-s.longestLease()))
}

// stallMayCostLease reports whether a stall can explain a lease that the process lost at the given
// time. It looks back one lock timeout for the lease, and one for the request that took or renewed
// it.
func (s *State) stallMayCostLease(process int, at time.Duration) bool {
	return s.stalledBetween(process, at-2*s.longestLease(), at)
}

// stallMayCauseError reports whether a stall can explain an error that the process gets now.
func (s *State) stallMayCauseError(process int) bool {
	return len(s.stalls) > 0 && s.stalledSince(process, s.errorsSince(process))
}
