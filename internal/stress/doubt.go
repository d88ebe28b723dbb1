package stress

// Failures that may come from something which is not simulated. A run marks a violation if the test
// has seen such a thing by then, and control runs show whether the violation depends on it.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// InDoubt begins the reason for a failure of the class Doubtful.
func InDoubt(v finding.Violation) string {
	cause := "it measures, and computing takes almost no time here"
	switch {
	case v.SeesSynctestTime:
		cause = "time inside synctest.Test also passes outside it here"
	case v.Measured != "":
		cause = Measures(v.Measured)
	}
	return cause + ", which may explain that it fails: "
}

// Measures is the reason for a test that reads memory statistics with the named function.
func Measures(function string) string {
	return "it uses " + function + ", which measures the real machine"
}

// withDoubt returns Doubtful for what would fail the test, unless the failure is known not to
// depend on the simulation.
func (s *Search) withDoubt(f *finding.Failure, class Class, doubts func(*finding.Failure) bool) Class {
	isBelowMargin := class == Timing && marginOf(f.Outcome.Plan) < s.Margin
	if (class == Fails || isBelowMargin) && doubts(f) {
		return Doubtful
	}
	return class
}

// doubts reports whether a new failure is doubtful.
func (s *Search) doubts(f *finding.Failure) bool { return isDoubtful(f) || s.mayNeedSpeed(f) }

func isDoubtful(f *finding.Failure) bool { return mayNeedSharedClock(f) || mayNeedFigures(f) }

// RecursWithoutDoubt reports whether the plan of a failure causes it in another subject too, and is
// not doubtful there.
func RecursWithoutDoubt(f finding.Failure, subject finding.Subject) bool {
	f.Subject = subject
	same := again(&f, f.Outcome.Plan, world.Hooks{})
	return same != nil && !isDoubtful(same)
}

// ForKeptPlan implements runner.Doubting.
func (s *Search) ForKeptPlan(plan runner.Plan) runner.Search { return keptSearch{s, plan} }

// keptSearch asks for less evidence than a new failure needs, since its plan was a FAIL before.
type keptSearch struct {
	*Search
	plan runner.Plan
}

// Try implements runner.Search. The plan's run is no cautious one: its bug may follow a reading.
func (k keptSearch) Try(trial Trial) (runner.Attempt, error) { return k.attempt(trial, k.classify) }

// classify leaves it to the stock runtime if a test that measures has a failure which needs no
// plan. Such a test may well check its own speed too.
func (k keptSearch) classify(f *finding.Failure) Class {
	class := k.withDoubt(f, judge(f), k.doubts)
	counts := class == Fails || class == Timing
	if counts && f.Outcome.Measures && failsInEveryOrder(f) && failsWithEverySeed(f) {
		return AlwaysFails
	}
	return class
}

func (k keptSearch) doubts(f *finding.Failure) bool {
	needsFigures := mayNeedFigures(f)
	if !k.plan.IsFor(f.Violation) && (needsFigures || k.mayNeedSpeed(f)) {
		return true
	}
	if !needsFigures && !mayNeedSharedClock(f) {
		return false
	}
	return failsInEveryOrder(f)
}

func failsInEveryOrder(f *finding.Failure) bool {
	if f.Violation.Property == NoRace {
		return false // the detector often finds a real one in every order
	}
	// The bug may need a random input, and no schedule.
	return !passesInAnotherOrder(f, f.Outcome.Seed) && !passesInAnotherOrder(f, f.Outcome.Seed+1)
}

// failsWithEverySeed tries as many as a first failure gets, since a random input may fail often.
func failsWithEverySeed(f *finding.Failure) bool {
	plan := planOf(&faults.Interleaving{})
	for i := range uint64(otherSchedules) {
		outcome, err := f.Subject.Run(plan, f.Outcome.Seed+2+i, world.Hooks{})
		if err == nil && outcome.Abandoned == "" && !slices.ContainsFunc(outcome.Violations, f.Violation.SameFinding) {
			return false
		}
	}
	return true
}

// mayNeedSharedClock repeats the run with a clock of its own for synctest.Test. A test may take
// random values from the clock. So its generators keep their seeds, and a second run starts so much
// later that the readings after the bubbles stay the same.
func mayNeedSharedClock(f *finding.Failure) bool {
	if !f.Violation.SeesSynctestTime {
		return false
	}
	seeds := seedsOf(f)
	recursAfter := func(later time.Duration) bool {
		control := simos.Control{SeparatesClocks: true, StartsLater: later, Reseed: replaying(seeds)}
		return again(f, f.Outcome.Plan, world.Hooks{Control: control}) != nil
	}
	return !recursAfter(0) && !recursAfter(f.Violation.SynctestTime)
}

// seedsOf returns the seeds that the generators of a run get, in order.
func seedsOf(f *finding.Failure) (seeds []uint64) {
	record := func(seed uint64) uint64 {
		seeds = append(seeds, seed)
		return seed
	}
	again(f, f.Outcome.Plan, world.Hooks{Control: simos.Control{Reseed: record}})
	return seeds
}

func replaying(seeds []uint64) func(uint64) uint64 {
	return func(seed uint64) uint64 {
		if len(seeds) > 0 {
			seed = seeds[0]
			seeds = seeds[1:]
		}
		return seed
	}
}

// passesInAnotherOrder reports whether some schedule avoids a failure with the given seed.
func passesInAnotherOrder(f *finding.Failure, seed uint64) bool {
	for _, kind := range cycle {
		plan := f.Outcome.Plan
		plan.Goroutines = &faults.Interleaving{Variant: kind.variant}
		outcome, err := f.Subject.Run(plan, seed, world.Hooks{})
		if err != nil || outcome.Abandoned != "" {
			return false
		}
		if avoids(outcome, f.Violation) {
			return true
		}
	}
	return false
}

// avoids reports whether a run lacks a violation, and any other that may have ended it too early.
func avoids(outcome *finding.Outcome, v finding.Violation) bool {
	hidesIt := func(other finding.Violation) bool { return other.SameFinding(v) || other.Fatal || !other.Assertion }
	return outcome.Abandoned == "" && !slices.ContainsFunc(outcome.Violations, hidesIt)
}
