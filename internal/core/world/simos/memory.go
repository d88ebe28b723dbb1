package simos

// The memory statistics that a test on the realistic machine reads.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Reading is a call that measures memory.
type Reading struct {
	// Test is the top-level test for which its goroutine works.
	Test  string
	stack []uintptr
}

func (r Reading) equals(other Reading) bool {
	return r.Test == other.Test && slices.Equal(r.stack, other.stack)
}

// Lines returns the user's line that makes the call, and its callers up to one that is not theirs.
func (r Reading) Lines() (lines []Source) {
	for _, frame := range framesOf(r.stack) {
		if ofUser(frame) {
			lines = append(lines, SourceOf(frame))
		} else if len(lines) > 0 {
			break
		}
	}
	return lines
}

// HasFixedFigures reports whether a function that measures memory gives a test the same figures in
// each run.
func HasFixedFigures(function string) bool { return function != "runtime/metrics" }

// measuring is hooks.SimProcess.Measuring. The real figures include the work of parallel runs. A
// test that reads them itself may assert something about them, whereas other code usually just
// exports them.
func (p *Process) measuring(function string) (fixed bool) {
	// maxMeasurements ends a test that waits for the figures to change.
	const maxMeasurements = 1000
	if p.booting {
		return false
	}
	stack := callers()
	lines := Sources(stack)
	isInTestFile := len(lines) > 0 && lines[0].InTest
	if function != "testing.AllocsPerRun" && !isInTestFile {
		p.kernel.NotSimulated(function, function+" describes the real test binary, with all its runs")
		return false
	}
	p.measurements++
	if p.measurements > maxMeasurements {
		hooks.Runtime.Current().Died(hooks.SimDeath{Misuse: function + ", which measures the real machine"})
		p.halt()
	}
	if HasFixedFigures(p.measured) {
		p.measured = function
	}
	if p.onMeasuring != nil {
		p.onMeasuring(function)
	}
	test, _, _ := strings.Cut(hooks.Runtime.Switches.Self().Test, "/")
	if reading := (Reading{test, stack}); !slices.ContainsFunc(p.readings, reading.equals) {
		p.readings = append(p.readings, reading)
	}
	return HasFixedFigures(function)
}
