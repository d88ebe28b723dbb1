package stress

// Whether a failing run shows a bug.

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Process is the name of the test's process in plans.
const Process = "test"

// The invariants that an ordinary test has, besides its assertions.
const (
	NoPanic    = "no process panics"
	NoDeadlock = "no process deadlocks"
	NoRace     = "no process has a data race"
	Ends       = "the test ends"
	Succeeds   = "the test binary succeeds"
)

// Switch is the span of a pause that only lets the other goroutines run until they block.
const Switch = time.Microsecond

func has(plan faults.Plan, kinds ...faults.Kind) bool {
	return slices.ContainsFunc(plan.Faults, func(f faults.Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// Preempts reports whether goroutines switch at random. Under other plans each runs until it blocks
// or is paused, so the plan lists every switch.
func Preempts(plan faults.Plan) bool { return has(plan, faults.PreemptAtomics, faults.Prioritize) }

// BreaksSockets reports whether the test's connections to itself are injection points.
func BreaksSockets(plan faults.Plan) bool { return has(plan, faults.LoseCall) }

// InjectsErrors reports whether the test may rightly fail under the plan.
func InjectsErrors(plan faults.Plan) bool {
	return has(plan, faults.LoseCall, faults.IOError, faults.ReadError, faults.CloseError)
}

// longestPause returns 0 for a plan that only changes the schedule.
func longestPause(plan faults.Plan) (longest time.Duration) {
	for _, f := range plan.Faults {
		if f.Kind == faults.Pause && f.Span > Switch {
			longest = max(longest, f.Span)
		}
	}
	return longest
}

// Judge returns the class of a violation under a plan. An error that the test merely reports
// passes.
func Judge(plan faults.Plan, v finding.Violation) Class {
	bug := v.Property == NoDeadlock || v.Property == NoRace || v.Property == NoPanic && !panicsInTest(v)
	switch {
	case bug, InjectsErrors(plan) && v.Property == Ends:
		return Fails
	case InjectsErrors(plan):
		return Passes
	case longestPause(plan) > 0:
		return Timing
	}
	return Fails
}

var frame = regexp.MustCompile(`(?m)^    (\S+\.go):\d+ (\S+)`)

// panicsInTest reports whether the innermost frame is of a test, or of a library of mocks.
func panicsInTest(v finding.Violation) bool {
	top := frame.FindStringSubmatch(v.What)
	return top != nil && (strings.HasSuffix(top[1], "_test.go") || strings.HasPrefix(top[2], "mock."))
}

// Place returns the innermost source line in the violation's first stack, or "".
func Place(v finding.Violation) string {
	place, _, _ := strings.Cut(strings.TrimSpace(frame.FindString(v.What)), " ")
	return place
}

// same reports whether two violations are of the same invariant, at the same line.
func same(a, b finding.Violation) bool {
	return a.Property == b.Property && Place(a) == Place(b)
}
