package simtest

// Faults end before a given Options.Limit. A run that is shut down while its fault is still on
// would accuse a correct program of leaving work undone. What such a fault breaks whatever the
// limit is still counts.

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// room is the time that the limit leaves for faults. A nil room bounds none.
type room struct {
	limit time.Duration
	// work is how long the fault-free run takes, or 0 if only the limit ends it.
	work      time.Duration
	visits    map[search.Visit]time.Duration // when that run makes them
	shortened atomic.Bool
}

func newRoom(baseline *journal.Journal, limit time.Duration) *room {
	r := &room{limit: limit, visits: map[search.Visit]time.Duration{}}
	for _, site := range search.Sites(baseline) {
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

// run runs a trial of the search. If its faults do not fit, it runs shorter ones, unless the trial
// as it is breaks an invariant for another reason than the limit.
func (r *room) run(s subject, trial search.Trial, hooks search.Hooks) (*finding.Outcome, error) {
	fitted := r.fit(trial.Plan)
	fits := slices.EqualFunc(fitted.Faults, trial.Plan.Faults, func(a, b faults.Fault) bool { return a.Span == b.Span })
	if fits || !r.failsAsItIs(s, trial) {
		return s.Run(fitted, trial.Seed, hooks)
	}
	return r.runToLimit(s, runner.Request{Trial: trial, Hooks: hooks})
}

// runToLimit leaves out the violations that only say that the fault has left no time. Those are at
// the limit, and a run with enough time does not have them.
func (r *room) runToLimit(s subject, request runner.Request) (*finding.Outcome, error) {
	outcome, err := s.run(request)
	if err != nil {
		return nil, err
	}
	withTime := sync.OnceValue(func() []finding.Violation { return r.violationsWithTime(s, request.Trial) })
	outcome.Violations = slices.DeleteFunc(outcome.Violations, func(v finding.Violation) bool {
		isSame := func(other finding.Violation) bool { return other.SameFinding(v) && other.Subject == v.Subject }
		return (v.Overdue || v.Time >= r.limit) && !slices.ContainsFunc(withTime(), isSame)
	})
	return outcome.Outcome, nil
}

// violationsWithTime returns those of a run that has the whole limit left after its faults, and the
// backoff that follows them.
func (r *room) violationsWithTime(s subject, trial search.Trial) []finding.Violation {
	limit := 2 * r.limit
	for _, fault := range trial.Plan.Faults {
		if isDuration(fault) {
			limit += 2 * fault.Span
		}
	}
	outcome, err := s.run(runner.Longer(trial.Plan, trial.Seed, limit))
	if err != nil {
		return nil
	}
	return outcome.Violations
}

// failsAsItIs runs without hooks, since those must see only one run of a trial.
func (r *room) failsAsItIs(s subject, trial search.Trial) bool {
	outcome, err := r.runToLimit(s, runner.Request{Trial: trial, Uncounted: true})
	if err != nil {
		return false
	}
	failures, err := s.unaccepted(s.failures("", outcome))
	return err == nil && len(failures) > 0
}

// fit returns the plan with shorter faults in place of those that leave no time for the work. Such
// a fault gets half of what is left, since clients back off for about as long as an outage lasts.
func (r *room) fit(plan faults.Plan) faults.Plan {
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
		if len(plan.Faults) <= search.FewFaults { // many faults share Searcher.Slack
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

// note returns "" if no fault was shortened.
func (r *room) note() string {
	if r == nil || !r.shortened.Load() {
		return ""
	}
	return fmt.Sprintf("some faults were shortened to end before Options.Limit (%v), so the recovery from a longer one may take longer", r.limit)
}
