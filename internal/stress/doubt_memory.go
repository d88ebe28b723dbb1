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
	if f.Violation.Measured == "" {
		return false
	}
	if isReached(f.Violation) {
		return true
	}
	// A false failure may cause others, through t.Fatal, t.Failed or the result of t.Run. Without
	// it, the test may go on to further readings.
	control := again(f, f.Outcome.Plan, world.Hooks{Control: simos.Control{Ignores: reachesAny}})
	return control == nil || isReached(control.Violation)
}

// isReached reports whether a figure may reach a violation that follows a reading.
func isReached(v finding.Violation) bool {
	if v.Readings == nil || !simos.HasFixedFigures(v.Measured) {
		return true
	}
	return reachesAny(stackOf(v), *v.Readings)
}

func reachesAny(stack []finding.Source, readings []simos.Reading) bool {
	return slices.ContainsFunc(linesOf(stack), reachOf(figures.Reach{}, readings...).Includes)
}

func reachOf(reach figures.Reach, readings ...simos.Reading) *figures.Reach {
	for _, reading := range readings {
		lines, endsInTest := reading.Lines()
		reach.Add(linesOf(lines), endsInTest)
	}
	return &reach
}

// UsesOf tells what a test and its helpers do with the figures of some readings.
func UsesOf(readings ...simos.Reading) *figures.Reach {
	return reachOf(figures.Reach{TrustsHelpers: true}, readings...)
}

// ChecksFigures reports whether a violation is an assertion that figures reach, while they leave
// the other statements alone.
func ChecksFigures(v finding.Violation) bool {
	if !v.Assertion || v.Readings == nil {
		return false
	}
	uses := UsesOf(*v.Readings...)
	return !uses.Everything && slices.ContainsFunc(linesOf(stackOf(v)), uses.Includes)
}

func stackOf(v finding.Violation) []finding.Source {
	return append([]finding.Source{v.At}, v.Callers()...)
}

func linesOf(sources []finding.Source) (lines []figures.Line) {
	for _, source := range sources {
		lines = append(lines, figures.Line{Path: source.Path, Number: source.Line})
	}
	return lines
}
