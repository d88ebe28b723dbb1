package history

// How long work may wait, and how long it has waited.

import "time"

// wait is a time in which some work did not move. Since quiet, no other work has moved either.
type wait struct{ from, quiet, to time.Duration }

func (h *History) progress(since, now time.Duration) {
	h.waits = append(h.waits, wait{since, max(since, h.Progress), now})
	h.Progress = max(h.Progress, now)
}

// slowCalls is how many calls in a row a recovery may need, each of which a lasting latency delays.
const slowCalls = 20

// allowance is the time that lasting faults add to a recovery. A lease from a clock that is ahead
// expires later by the skew.
func (d Doubt) allowance() time.Duration {
	var extra time.Duration
	for _, i := range d.Faults {
		switch {
		case !i.Active:
		case i.Is(Corrupts):
			extra += i.Span
		default:
			extra += slowCalls * i.Span
		}
	}
	return extra
}

// IsQuiet reports whether the claimed time to recover has passed between two times, and after the
// faults.
func (f *Facts) IsQuiet(since, now time.Duration) bool {
	return now-max(since, f.Calm()) > f.Recovery+f.allowance()
}

// HangsWithoutTimeout reports whether a call hangs for ever, and no timeout is claimed. The claims
// guarantee nothing for that case.
func (f *Facts) HangsWithoutTimeout() bool { return f.CallTimeout == 0 && f.Has(Hangs) }

// IsOverdue is IsQuiet for a deadline whose miss is harm. A call that hangs extends it, since the
// subject may have a timeout that it does not claim. After a fault that wears clients out, only
// lasting harm counts.
func (f *Facts) IsOverdue(since, now time.Duration) bool {
	since = max(since, f.declined)
	if f.HangsWithoutTimeout() && !f.IsQuiet(f.Calm()+f.Outage(), now) {
		return false
	}
	if f.Has(Wears) {
		return f.IsQuiet(since, now-f.LongWait())
	}
	return f.IsQuiet(since, now-f.Patience)
}

// Recovered returns how long the work that the faults have hit waited once they were over. Any
// other wait counts if all work has stood still for longer than Recovery.
func (f *Facts) Recovered() time.Duration {
	longest := f.standstill()
	for _, i := range f.Faults[max(0, len(f.Faults)-1):] {
		over := f.Over()
		if i.Is(Lasts) {
			over = i.From.Time
		}
		for _, w := range f.waits {
			if w.from <= over+JustOver {
				longest = max(longest, w.to-over)
			}
		}
	}
	return longest
}

// standstill returns the longest time after the faults in which no work has moved, or 0 if that is
// within Recovery.
func (f *Facts) standstill() time.Duration {
	var longest time.Duration
	over := f.Over()
	for _, w := range f.waits {
		if waited := w.to - max(w.quiet, over); waited > f.Recovery {
			longest = max(longest, waited)
		}
	}
	return longest
}
