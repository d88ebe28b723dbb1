package stress

// Failures that may come from something which is not simulated. A run marks a violation if the test
// has seen such a thing by then, and control runs show whether the violation depends on it.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// InDoubt begins the reason for a failure of the class Doubtful.
func InDoubt(v finding.Violation) string {
	cause := "time inside synctest.Test also passes outside it here"
	if !v.SeesSynctestTime {
		cause = Measures(v.Measured)
	}
	return cause + ", which may explain that it fails: "
}

// Measures is the reason for a test that reads memory statistics with the named function.
func Measures(function string) string {
	return "it uses " + function + ", which measures the real machine"
}

// withDoubt returns Doubtful for what would fail the test, unless the failure is known not to
// depend on the simulation. kept says that its plan has been a FAIL before.
func (s *Search) withDoubt(f *finding.Failure, class Class, kept bool) Class {
	isBelowMargin := class == Timing && marginOf(f.Outcome.Plan) < s.Margin
	if (class != Fails && !isBelowMargin) || !isDoubtful(f) {
		return class
	}
	// The bug of a kept plan may need a random input, and no schedule.
	if kept && (passesInAnotherOrder(f, f.Outcome.Seed, 0) || passesInAnotherOrder(f, f.Outcome.Seed+1, 0)) {
		return class
	}
	return Doubtful
}

func isDoubtful(f *finding.Failure) bool { return mayNeedSharedClock(f) || mayNeedFigures(f) }

// mayNeedSharedClock repeats the run with a clock of its own for synctest.Test. A test may take
// random values from the clock. So its generators keep their seeds, and a second run starts so much
// later that the readings after the bubbles stay the same.
func mayNeedSharedClock(f *finding.Failure) bool {
	if !f.Violation.SeesSynctestTime {
		return false
	}
	seeds := seedsOf(f)
	recurs := func(later time.Duration) bool {
		control := simos.Control{SeparatesClocks: true, StartsLater: later, Reseed: replaying(seeds)}
		return again(f, f.Outcome.Plan, world.Hooks{Control: control}) != nil
	}
	return !recurs(0) && !recurs(f.Violation.SynctestTime)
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

// mayNeedFigures reports false only if other memory figures do not change a failure, and another
// schedule does. The second alone shows nothing, since that schedule may skip the check.
func mayNeedFigures(f *finding.Failure) bool {
	v := f.Violation
	if v.Measured == "" {
		return false
	}
	if !simos.HasFixedFigures(v.Measured) || !passesInAnotherOrder(f, f.Outcome.Seed, v.Measurements) {
		return true
	}
	return slices.ContainsFunc(otherFigures(v.Measurements), func(figures simos.Figures) bool { return changesWith(f, figures) })
}

// muchMemory is more than a test allocates or expects.
const muchMemory = 1 << 30

// otherFigures returns the controls for a run with so many readings. Steady growth has many rates,
// since a test may expect a range. A single jump lets the test's earlier checks pass.
func otherFigures(readings int) []simos.Figures {
	// lastReadings bounds the work for a test that measures in a loop.
	const lastReadings = 8
	// exactCounts bounds the numbers of allocations that a test is likely to expect exactly.
	const exactCounts = 32
	falling := func(reading int) (inUse, total uint64) { return uint64(max(0, readings-reading)) * muchMemory, 0 }
	all := []simos.Figures{growthBy(muchMemory), falling}
	for reading := max(1, readings-lastReadings+1); reading <= readings; reading++ {
		all = append(all, growthAt(reading), releaseAt(reading))
	}
	for rate := uint64(1); rate < exactCounts; rate++ {
		all = append(all, growthBy(rate))
	}
	for rate := uint64(exactCounts); rate < muchMemory; rate += rate / 3 {
		all = append(all, growthBy(rate))
	}
	return all
}

func growthBy(rate uint64) simos.Figures {
	return func(reading int) (inUse, total uint64) { return uint64(reading) * rate, uint64(reading) * rate }
}

// growthAt lets all figures jump up at one reading.
func growthAt(jump int) simos.Figures {
	return func(reading int) (inUse, total uint64) {
		if reading < jump {
			return 0, 0
		}
		return muchMemory, muchMemory
	}
}

// releaseAt lets the memory in use drop at one reading.
func releaseAt(drop int) simos.Figures {
	return func(reading int) (inUse, total uint64) {
		if reading < drop {
			return muchMemory, 0
		}
		return 0, 0
	}
}

// changesWith reports whether other figures avoid a failure, or show in its message. A run that
// they end early, as at a bound on allocations, is no evidence.
func changesWith(f *finding.Failure, figures simos.Figures) bool {
	outcome, err := f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{Control: simos.Control{Figures: figures}})
	if err != nil {
		return true
	}
	i := slices.IndexFunc(outcome.Violations, f.Violation.SameFinding)
	if i < 0 {
		return avoids(outcome, f.Violation)
	}
	return outcome.Violations[i].Gist() != f.Violation.Gist()
}

// passesInAnotherOrder reports whether some schedule avoids a failure, with the given seed, and
// reads the memory figures at least so often.
func passesInAnotherOrder(f *finding.Failure, seed uint64, leastReadings int) bool {
	for _, kind := range cycle {
		plan := f.Outcome.Plan
		plan.Goroutines = &faults.Interleaving{Variant: kind.variant}
		readings := 0
		count := func(reading int) (inUse, total uint64) {
			readings = reading
			return 0, 0
		}
		outcome, err := f.Subject.Run(plan, seed, world.Hooks{Control: simos.Control{Figures: count}})
		if err != nil || outcome.Abandoned != "" {
			return false
		}
		if avoids(outcome, f.Violation) && readings >= leastReadings {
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
