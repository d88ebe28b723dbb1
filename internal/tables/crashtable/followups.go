package crashtable

// The search for a fault's length. An outage that outlasts every lease misses the bugs that need it
// to end at one moment. A driver names that moment in the long run, and a follow-up ends the fault
// just after it. The two runs are the same until then.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// Succeeded says that a process has got a job or the lock. A request of its own that is still on
// its way may undo that, if the server cannot tell the two tries apart. So may the write of a
// recovery that a fault has held up, since another process has recovered the work meanwhile.
//
// What a driver does must not depend on the end of such a fault, or its follow-up would differ.
func (r *Run) Succeeded(process string) {
	if len(r.Faults) == 2 {
		r.TakenOver(r.Faults[1].Process)
	}
	for _, i := range r.Faults {
		inFlight := i.Is(history.Hangs) || r.Now < i.To
		if i.Process == process && i.Is(history.Straggles) && inFlight && r.Now-i.From.Time+history.JustAfter < r.Recovery {
			r.endNow(i)
		}
	}
}

// TakenOver says that another process has taken over the work of one that a fault holds up, and
// will have finished before that fault ends. The result of the first must arrive in between.
func (r *Run) TakenOver(process string) {
	for _, i := range r.Faults {
		if i.Process == process && i.Is(history.Outage) && !i.Is(history.Wears) && r.Now+history.JustAfter < i.To {
			r.endNow(i)
		}
	}
}

func (r *Run) endNow(i history.Interval) {
	if r.shorterSpan == 0 {
		r.shorterSpan = (r.Now - i.From.Time + history.JustAfter).Round(time.Millisecond)
	}
}

// FollowUp adds the plan that ends the fault of a run at the moment which its driver has named. It
// reports false if there is no such moment. A request whose loss has cost a lease gets no follow-up
// either, since a second holder would then say nothing about its late arrival.
func (t *Table) FollowUp(plan Plan, run Verdict) (Plan, bool) {
	isStale := func(h Harm) bool { return h.Outcome == history.Stale }
	if run.shorterSpan == 0 || (len(plan.Faults) == 1 && slices.ContainsFunc(run.harms, isStale)) {
		return Plan{}, false
	}
	plan.Faults = slices.Clone(plan.Faults)
	fault := &plan.Faults[len(plan.Faults)-1]
	if fault.Span == faults.Forever {
		plan.Cell = t.index(t.Cells[plan.Cell].Window, stall)
	}
	fault.Span = run.shorterSpan
	plan.IsLikely = false
	t.Cells[plan.Cell].Plans++
	return plan, true
}
