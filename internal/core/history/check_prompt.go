package history

import (
	"fmt"
	"slices"
	"time"
)

// Prompt finds a subject that is much slower in the checkup than it is without a fault, as one is
// that has fallen back from notifications to polls. The factor allows for the phase of a poll.
//
// It also shows the backoff that a long fault allows.
func Prompt(f *Facts) []Harm {
	const factor = 10
	if !f.Final || f.isFaultFree() {
		return nil
	}
	for _, w := range f.idleWaits() {
		waited := w.to.Time - w.from
		if f.Usual.Wait > 0 && waited > factor*f.Usual.Wait+time.Second && f.IsClearFrom(w.from) {
			what := fmt.Sprintf("%s waits %v, although nobody is busy and no fault is active; in the run without faults none waits over %v",
				w.key, rounded(waited), rounded(f.Usual.Wait))
			return misbehaves(Slow, what, w.to)
		}
	}
	if waited := f.standstill(); waited > 0 && f.mayBackOff() {
		what := fmt.Sprintf("the work goes on %v after the fault, which a backoff explains", waited.Round(time.Second))
		return []Harm{{Outcome: Late, Subject: Late, What: what}}
	}
	return nil
}

// idleWait is the time from the first try of some work until it began, with no other in its way.
type idleWait struct {
	key  string
	from time.Duration
	to   Moment
}

func (h *History) idleWaits() []idleWait {
	var waits []idleWait
	for n, hold := range h.Holds {
		key := hold.Key
		busy := slices.ContainsFunc(h.Holds[:n], func(e *Hold) bool { return e.lastsBeyond(hold.Asked) })
		switch {
		case len(key.Ops) > 1 && n > 0 && h.Holds[n-1].Result == Succeeded: // a lock has an op for each turn
			waits = append(waits, idleWait{"the " + key.Name, max(hold.Asked, h.Holds[n-1].End.Time), hold.Begin})
		case !busy && key.isSubmitted() && key.Ops[0].Offer.Span == 0:
			waits = append(waits, idleWait{key.Name, hold.Asked, hold.Begin})
		}
	}
	for _, key := range h.Keys {
		if len(key.Effects) > 0 && key.Ops[0].Tries == 1 && key.Ops[0].Offer.Result != Failed {
			waits = append(waits, idleWait{key.Name, key.Ops[0].Submitted.Time, key.Effects[0].At})
		}
	}
	return waits
}

// UsualWait returns Usual.Wait for the history of a run without faults.
func (h *History) UsualWait() time.Duration {
	const fewest = 3
	waits := h.idleWaits()
	if len(waits) < fewest {
		return 0
	}
	longest := time.Millisecond
	for _, w := range waits {
		longest = max(longest, w.to.Time-w.from)
	}
	return longest
}
