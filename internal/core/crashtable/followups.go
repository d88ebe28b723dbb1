package crashtable

// The search for a fault's length. An outage that outlasts every lease misses the bugs that need it
// to end at one moment. A judge names that moment in the long run, and a follow-up ends the fault
// just after it. The two runs are the same until then.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// justAfter is how long after the moment a follow-up's fault ends.
const justAfter = 10 * time.Millisecond

// Succeeded says that a process has got a job or the lock. A request of its own that is still on
// its way may undo that, if the server cannot tell the two tries apart. So may the write of a
// recovery that a fault has held up, since another process has recovered the work meanwhile.
func (r *Run) Succeeded(process string, now time.Duration) {
	if hits := r.Hits(); len(hits) == 2 {
		r.TakenOver(hits[1].Process, now)
	}
	for _, hit := range r.Hits() {
		inFlight := hit.Hangs || now < hit.End
		if hit.Process == process && r.IsStraggler(hit) && inFlight && now-hit.At+justAfter < r.Recovery {
			r.endAt(hit, now)
		}
	}
}

// IsStraggler reports whether a fault holds one request back, for ever or for less than Recovery.
// What a judge does must not depend on the end of such a fault, or its follow-up would differ.
func (r *Run) IsStraggler(h Hit) bool {
	ofRequest := h.Kind == faults.LateCommand || (h.Kind == faults.Stall && h.Position == faults.Before)
	return ofRequest && (h.Hangs || h.Span < r.Recovery)
}

// TakenOver says that another process has taken over the work of one that a fault holds up, and
// will have finished before that fault ends. The result of the first must arrive in between.
func (r *Run) TakenOver(process string, now time.Duration) {
	for _, hit := range r.Hits() {
		if hit.Process == process && slices.Contains(outages, hit.Kind) && now+justAfter < hit.End {
			r.endAt(hit, now)
		}
	}
}

var outages = []faults.Kind{faults.Freeze, faults.Partition, faults.Stall}

func (r *Run) endAt(hit Hit, now time.Duration) {
	if r.shorterSpan == 0 {
		r.shorterSpan = (now - hit.At + justAfter).Round(time.Millisecond)
	}
}

// FollowUp adds the plan that ends the fault of a run at the moment which its judge has named. It
// reports false if there is no such moment. A request whose loss has cost a lease gets no follow-up
// either, since a second holder would then say nothing about its late arrival.
func (t *Table) FollowUp(plan Plan, run Verdict) (Plan, bool) {
	isStale := func(h Harm) bool { return h.Outcome == Stale }
	if run.shorterSpan == 0 || (plan.After.Kind == "" && slices.ContainsFunc(run.harms, isStale)) {
		return Plan{}, false
	}
	if plan.Fault.Span == faults.Forever {
		plan.Cell = t.index(t.Cells[plan.Cell].Window, stall)
	}
	plan.Fault.Span = run.shorterSpan
	t.Cells[plan.Cell].Plans++
	return plan, true
}
