package simtest

// Faults end before a given Options.Limit. A run that is shut down while its fault is still on
// would accuse a correct program of leaving work undone. What such a fault breaks whatever the
// limit is still counts.

import (
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// runInRoom runs a trial of the search. If its faults do not fit, it runs shorter ones, unless the
// trial as it is breaks an invariant for another reason than the limit.
func (s subject) runInRoom(r *search.Room, trial search.Trial, hooks search.Hooks) (*finding.Outcome, error) {
	fitted := r.Fit(trial.Plan)
	fits := slices.EqualFunc(fitted.Faults, trial.Plan.Faults, func(a, b faults.Fault) bool { return a.Span == b.Span })
	if fits || !s.failsAsItIs(r, trial) {
		return s.Run(fitted, trial.Seed, hooks)
	}
	return s.runToLimit(r, runner.Request{Trial: trial, Hooks: hooks})
}

// runToLimit leaves out the violations that only say that the fault has left no time. Those are at
// the limit, and a run with enough time does not have them.
func (s subject) runToLimit(r *search.Room, request runner.Request) (*finding.Outcome, error) {
	outcome, err := s.run(request)
	if err != nil {
		return nil, err
	}
	withTime := sync.OnceValue(func() []finding.Violation { return s.violationsWithTime(r, request.Trial) })
	outcome.Violations = slices.DeleteFunc(outcome.Violations, func(v finding.Violation) bool {
		isSame := func(other finding.Violation) bool { return other.SameFinding(v) && other.Subject == v.Subject }
		return (v.Overdue || v.Time >= r.Limit()) && !slices.ContainsFunc(withTime(), isSame)
	})
	return outcome.Outcome, nil
}

// violationsWithTime returns those of a run that has enough time after its faults.
func (s subject) violationsWithTime(r *search.Room, trial search.Trial) []finding.Violation {
	outcome, err := s.run(runner.Longer(trial.Plan, trial.Seed, r.LimitWithTime(trial.Plan)))
	if err != nil {
		return nil
	}
	return outcome.Violations
}

// failsAsItIs runs without hooks, since those must see only one run of a trial.
func (s subject) failsAsItIs(r *search.Room, trial search.Trial) bool {
	outcome, err := s.runToLimit(r, runner.Request{Trial: trial, Uncounted: true})
	if err != nil {
		return false
	}
	failures, err := s.unaccepted(s.failures("", outcome))
	return err == nil && len(failures) > 0
}
