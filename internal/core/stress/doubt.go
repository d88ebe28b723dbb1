package stress

// Failures that may come from something which is not simulated. A run marks a violation if the test
// has seen such a thing by then.

import (
	"slices"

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

func sawUnsimulated(v finding.Violation) bool { return v.SeesSynctestTime || v.Measured != "" }

// Measures is the reason for a test that reads memory statistics with the named function.
func Measures(function string) string {
	return "it uses " + function + ", which measures the real machine"
}

// withDoubt returns Doubtful in place of Fails, unless the failure is known not to depend on the
// simulation. kept says that its plan has been a FAIL before.
func withDoubt(f *finding.Failure, class Class, kept bool) Class {
	v := f.Violation
	if class != Fails || !sawUnsimulated(v) {
		return class
	}
	// Fixed figures cannot explain that one schedule fails and another passes. Time can: a deadline
	// that has passed too early shows only if the test has to wait.
	sawFixedFigures := !v.SeesSynctestTime && simos.HasFixedFigures(v.Measured)
	if (sawFixedFigures || kept) && passesInAnotherOrder(f, f.Outcome.Seed) {
		return Fails
	}
	// The bug of a kept plan may need a random input, and no schedule.
	if kept && passesInAnotherOrder(f, f.Outcome.Seed+1) {
		return Fails
	}
	return Doubtful
}

// passesInAnotherOrder reports whether some schedule avoids a failure, with the given seed.
func passesInAnotherOrder(f *finding.Failure, seed uint64) bool {
	for _, kind := range cycle {
		plan := f.Outcome.Plan
		plan.Goroutines = &faults.Interleaving{Variant: kind.variant}
		outcome, err := f.Subject.Run(plan, seed, world.Hooks{})
		if err != nil || outcome.Abandoned != "" {
			return false
		}
		// An earlier failure may have ended the run before it could reach this one.
		hidesIt := func(v finding.Violation) bool { return v.SameFinding(f.Violation) || v.Fatal || !v.Assertion }
		if !slices.ContainsFunc(outcome.Violations, hidesIt) {
			return true
		}
	}
	return false
}
