package stress

// The control runs for a failure that follows a reading of the fixed memory figures.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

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
	changesIt := func(figures simos.Figures) bool { return changesWith(f, figures) }
	return withMeasuredFigures(f) != recurs || slices.ContainsFunc(otherFigures(v.Measurements), changesIt)
}

// controlResult is what becomes of a failure in a control run.
type controlResult int

const (
	inconclusive controlResult = iota
	recurs
	avoided
)

// withMeasuredFigures repeats a failing run with the figures that real Go would give, since no list
// of invented ones meets every range that a test may expect.
func withMeasuredFigures(f *finding.Failure) controlResult {
	// The first attempt fills caches, and work outside the simulation may disturb any.
	const attempts = 3
	if f.Violation.Measured == "" {
		return recurs
	}
	if withMeter(f, &simos.Meter{}) == avoided {
		return avoided
	}
	for range attempts {
		if result := withMeter(f, &simos.Meter{Corrects: true}); result != inconclusive {
			return result
		}
	}
	return inconclusive
}

func withMeter(f *finding.Failure, meter *simos.Meter) controlResult {
	outcome, err := f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{Control: simos.Control{Meter: meter}})
	if err != nil {
		return inconclusive
	}
	i := slices.IndexFunc(outcome.Violations, f.Violation.SameFinding)
	switch {
	case avoids(outcome, f.Violation):
		return avoided
	case i >= 0 && meter.IsAccurate(outcome.Violations[i].Measurements):
		return recurs
	}
	return inconclusive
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
