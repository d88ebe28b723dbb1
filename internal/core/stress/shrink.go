package stress

// From a failing schedule to the few switches that matter.

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

func (s *Search) shrinkBudget() time.Duration {
	return min(max(s.Budget/2, 2*time.Second), 10*time.Second)
}

// again returns the same failure under another plan, or nil.
func (s *Search) again(f *finding.Failure, plan faults.Plan, seed uint64) *finding.Failure {
	return s.observed(f, plan, seed, world.Hooks{})
}

func (s *Search) observed(f *finding.Failure, plan faults.Plan, seed uint64, hooks world.Hooks) *finding.Failure {
	outcome, err := s.Subject.Run(plan, seed, hooks)
	if err != nil {
		return nil
	}
	i := slices.IndexFunc(outcome.Violations, func(v finding.Violation) bool { return same(v, f.Violation) })
	if i < 0 {
		return nil
	}
	return &finding.Failure{Name: f.Name, Subject: f.Subject, Outcome: outcome, Violation: outcome.Violations[i]}
}

func (s *Search) shrink(f *finding.Failure) *finding.Failure {
	if f = s.dropFaults(f); Preempts(f.Outcome.Plan) && !InjectsErrors(f.Outcome.Plan) {
		f = s.dropFaults(s.listSwitches(f))
	}
	return s.shortestPause(f)
}

func (s *Search) dropFaults(f *finding.Failure) *finding.Failure {
	for i := len(f.Outcome.Plan.Faults) - 1; i >= 0; i-- {
		fewer := faults.Plan{Faults: slices.Delete(slices.Clone(f.Outcome.Plan.Faults), i, i+1)}
		if smaller := s.again(f, fewer, f.Outcome.Seed); smaller != nil {
			f = smaller
		}
	}
	return f
}

// listSwitches looks for the failure without random switches, with up to three pauses in their
// place. Dropping switches from the failing schedule would not work: each changes all that follows.
func (s *Search) listSwitches(f *finding.Failure) *finding.Failure {
	const maxSeeds, triesPerSeed = 300, 12
	deadline, long := time.Now().Add(s.shrinkBudget()), longestPause(f.Outcome.Plan)
	for seed := f.Outcome.Seed; seed-f.Outcome.Seed < maxSeeds && time.Now().Before(deadline); seed++ {
		points := newPoints(rand.New(rand.NewPCG(seed, 1)))
		if found := s.observed(f, faults.Plan{}, seed, world.Hooks{Synchronizing: points.synchronizing}); found != nil {
			return found
		}
		for i := 0; i < triesPerSeed && points.visited > 0 && time.Now().Before(deadline); i++ {
			plan := faults.Plan{Faults: points.pauses(1+i%3, Switch)}
			plan.Faults[0].Span = max(Switch, long)
			if found := s.again(f, plan, seed); found != nil {
				return found
			}
		}
	}
	return f
}

// withSpans sets the span of the pauses that are more than a switch.
func withSpans(plan faults.Plan, span time.Duration) faults.Plan {
	plan = with(plan)
	for i, f := range plan.Faults {
		if f.Kind == faults.Pause && f.Span > Switch {
			plan.Faults[i].Span = span
		}
	}
	return plan
}

// shortestPause bisects the span of the failure's pause, to two digits.
func (s *Search) shortestPause(f *finding.Failure) *finding.Failure {
	passes, fails := Switch, longestPause(f.Outcome.Plan)
	if fails == 0 {
		return f
	}
	if mere := s.again(f, withSpans(f.Outcome.Plan, Switch), f.Outcome.Seed); mere != nil {
		return mere
	}
	for {
		span := rounded(math.Sqrt(float64(passes) * float64(fails)))
		if span <= passes || span >= fails {
			return f
		}
		if shorter := s.again(f, withSpans(f.Outcome.Plan, span), f.Outcome.Seed); shorter != nil {
			f, fails = shorter, span
		} else {
			passes = span
		}
	}
}

// rounded keeps two digits of a number of nanoseconds.
func rounded(span float64) time.Duration {
	return time.Duration(span).Round(time.Duration(math.Pow10(int(math.Log10(span)) - 1)))
}
