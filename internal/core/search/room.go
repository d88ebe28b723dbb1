package search

// Shortens the faults that would outlast the limit of a run.

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Room is the time that the limit leaves for faults. A nil Room bounds none.
type Room struct {
	limit time.Duration
	// work is how long the fault-free run takes, or 0 if only the limit ends it.
	work      time.Duration
	visits    map[Visit]time.Duration // when that run makes them
	shortened atomic.Bool
}

// NewRoom returns the room that a limit leaves beside the fault-free run.
func NewRoom(baseline *journal.Journal, limit time.Duration) *Room {
	r := &Room{limit: limit, visits: map[Visit]time.Duration{}}
	for _, site := range Sites(baseline) {
		r.visits[site.Visit] = site.Time
	}
	end := slices.IndexFunc(baseline.Events, func(e journal.Event) bool {
		return e.Kind == journal.ProcessClosing || e.Kind == journal.RunEnded
	})
	if end >= 0 && baseline.Events[end].Time < limit {
		r.work = baseline.Events[end].Time
	}
	return r
}

// Limit returns the virtual time at which a run is shut down.
func (r *Room) Limit() time.Duration { return r.limit }

// LimitWithTime returns one that leaves the whole limit after the faults of a plan, and the backoff
// that follows them.
func (r *Room) LimitWithTime(plan faults.Plan) time.Duration {
	limit := 2 * r.limit
	for _, fault := range plan.Faults {
		if isDuration(fault) {
			limit += 2 * fault.Span
		}
	}
	return limit
}

// Fit returns the plan with shorter faults in place of those that leave no time for the work. Such
// a fault gets half of what is left, since clients back off for about as long as an outage lasts.
func (r *Room) Fit(plan faults.Plan) faults.Plan {
	if r == nil {
		return plan
	}
	plan.Faults = slices.Clone(plan.Faults)
	var delay time.Duration // by the faults so far
	for i, fault := range plan.Faults {
		if !isDuration(fault) {
			continue
		}
		timed, _ := faultspec.TimeOf(fault.Point)
		start := cmp.Or(timed, r.visits[injection.VisitOf(fault)])
		left := r.limit - max(start, r.work) - delay
		if left > 0 && fault.Span >= left {
			plan.Faults[i].Span = max(time.Millisecond, (left / 2).Truncate(time.Millisecond))
			r.shortened.Store(true)
		}
		if len(plan.Faults) <= FewFaults { // many faults share Searcher.Slack
			delay += plan.Faults[i].Span
		}
	}
	return plan
}

// isDuration reports whether the span of a fault says for how long it holds up the work.
func isDuration(fault faults.Fault) bool {
	entry, _ := faults.Lookup(fault.Kind)
	definition, _ := injection.Lookup(fault.Kind)
	return fault.Span > 0 && !entry.Signed && !definition.FixedSpan && definition.Lasts != injection.UntilHealed
}

// Note returns "" if no fault was shortened.
func (r *Room) Note() string {
	if r == nil || !r.shortened.Load() {
		return ""
	}
	return fmt.Sprintf("some faults were shortened to end before Options.Limit (%v), so the recovery from a longer one may take longer", r.limit)
}
