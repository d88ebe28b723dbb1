package stress

// Whether a failure may follow from the fixed memory figures that its test has read.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/figures"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// mayNeedFigures reports false only if the test's source shows that no figure reaches the failure.
func mayNeedFigures(f *finding.Failure) bool {
	v := f.Violation
	if v.Readings == nil {
		return false
	}
	if !simos.HasFixedFigures(v.Measured) {
		return true
	}
	var reach figures.Reach
	for _, reading := range *v.Readings {
		lines, endsInTest := reading.Lines()
		reach.Add(linesOf(lines), endsInTest)
	}
	isReached := func(stack []finding.Source) bool { return slices.ContainsFunc(linesOf(stack), reach.Includes) }
	if isReached(v.Callers()) || isReached([]finding.Source{v.At}) {
		return true
	}
	// A false failure may cause others, through t.Fatal, t.Failed or the result of t.Run.
	return again(f, f.Outcome.Plan, world.Hooks{Control: simos.Control{Ignores: isReached}}) == nil
}

func linesOf(sources []finding.Source) (lines []figures.Line) {
	for _, source := range sources {
		lines = append(lines, figures.Line{Path: source.Path, Number: source.Line})
	}
	return lines
}
