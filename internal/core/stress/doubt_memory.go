package stress

// Whether a failure may follow from the fixed memory figures that its test has read.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/figures"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// mayNeedFigures reports false only if the test's source shows that no figure reaches the failure.
func mayNeedFigures(f *finding.Failure) bool {
	if mayCompareFigures(f.Violation) {
		return true
	}
	// A false failure may cause others, as by skipping the rest of its subtest. So another schedule
	// has to show the false ones alone.
	i := slices.IndexFunc(f.Outcome.Violations, f.Violation.SameFinding)
	var earlier []finding.Violation
	for _, v := range f.Outcome.Violations[:max(0, i)] {
		if mayCompareFigures(v) {
			earlier = append(earlier, v)
		}
	}
	return len(earlier) > 0 && !passesInAnotherOrder(f, f.Outcome.Seed, earlier...)
}

func mayCompareFigures(v finding.Violation) bool {
	if v.Readings == nil {
		return false
	}
	if !simos.HasFixedFigures(v.Measured) {
		return true
	}
	var reach figures.Reach
	for _, reading := range *v.Readings {
		reach.Add(linesOf(reading.Lines()))
	}
	failing := append(linesOf(v.Callers()), figures.Line{Path: v.At.Path, Number: v.At.Line})
	return slices.ContainsFunc(failing, reach.Includes)
}

func linesOf(sources []finding.Source) (lines []figures.Line) {
	for _, source := range sources {
		lines = append(lines, figures.Line{Path: source.Path, Number: source.Line})
	}
	return lines
}
