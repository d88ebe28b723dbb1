package simos

// The memory statistics that a test on the realistic machine reads.

import (
	"errors"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Reading is a call that measures memory.
type Reading struct {
	stack []uintptr
	// inOwnTests says that a test had started a tree of tests of its own by then.
	inOwnTests bool
}

func (r Reading) equals(other Reading) bool {
	return r.inOwnTests == other.inOwnTests && slices.Equal(r.stack, other.stack)
}

// Lines returns the user's line that makes the call, and its callers up to one that is not theirs.
// endsInTest says that go test itself has called the last of those.
func (r Reading) Lines() (lines []Source, endsInTest bool) {
	frames := framesOf(r.stack)
	for len(frames) > 0 && !ofUser(frames[0]) {
		frames = frames[1:]
	}
	for len(frames) > 0 && ofUser(frames[0]) {
		lines = append(lines, SourceOf(frames[0]))
		frames = frames[1:]
	}
	return lines, len(frames) > 0 && hasPrefix(frames[0].Function, callsTests) && !r.inOwnTests
}

// callsTests are the functions that call a test or a subtest, with its *testing.T.
var callsTests = []string{"testing.tRunner", "testing.simRunTests."}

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
	reading := Reading{stack: stack, inOwnTests: p.state.TestRoots > 1}
	isNew := !slices.ContainsFunc(p.readings, reading.equals)
	isRefused := isNew && p.endsAt != nil && p.endsAt(reading)
	if p.measurements > maxMeasurements || p.endsAtReading || isRefused {
		hooks.Runtime.Current().Died(hooks.SimDeath{Misuse: function + measuresMachine})
		p.halt()
	}
	if HasFixedFigures(p.measured) {
		p.measured = function
	}
	if p.onMeasuring != nil {
		p.onMeasuring(function)
	}
	if isNew {
		p.readings = append(p.readings, reading)
	}
	return HasFixedFigures(function)
}

const measuresMachine = ", which measures the real machine"

// ErrReading is for a run that is discarded for its reading, although it has not ended there.
var ErrReading = errors.New("it takes a reading" + measuresMachine)

// EndedAtReading reports whether an error wraps ErrReading, or is that of a run which
// Control.EndsAtReading has ended.
func EndedAtReading(err error) bool {
	return err != nil && strings.Contains(err.Error(), measuresMachine)
}
