package stress

// Whether a failing run shows a bug, or only that the test assumes a fast machine.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Process is the name of the test's process in plans.
const Process = "test"

// The invariants that an ordinary test has, besides its assertions.
const (
	NoPanic    = "no process panics"
	NoDeadlock = "no process deadlocks"
	NoRace     = "no process has a data race"
	NoFatal    = "no process has a fatal error"
	Ends       = "the test ends"
	Succeeds   = "the test binary succeeds"
)

func has(plan faults.Plan, kinds ...faults.Kind) bool {
	return slices.ContainsFunc(plan.Faults, func(f faults.Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// Preempts reports whether a plan without listed switches lets goroutines switch at random.
func Preempts(plan faults.Plan) bool { return has(plan, faults.PreemptAtomics, faults.Prioritize) }

// BreaksSockets reports whether the test's connections to itself are injection points.
func BreaksSockets(plan faults.Plan) bool { return has(plan, faults.LoseCall) }

// InjectsErrors reports whether the test may rightly fail under the plan.
func InjectsErrors(plan faults.Plan) bool {
	return has(plan, faults.LoseCall, faults.IOError, faults.ReadError, faults.CloseError)
}

func switchesOf(plan faults.Plan) []faults.Switch {
	if plan.Goroutines == nil {
		return nil
	}
	return plan.Goroutines.Switches
}

// longestPause returns 0 for a plan that only changes the schedule. In a kept plan, that may be a
// pause fault of a microsecond.
func longestPause(plan faults.Plan) (longest time.Duration) {
	for _, f := range plan.Faults {
		if f.Kind == faults.Pause && f.Span > finding.MereSwitch {
			longest = max(longest, f.Span)
		}
	}
	for _, s := range switchesOf(plan) {
		longest = max(longest, s.Span)
	}
	return longest
}

// undecided is the class of a failure that only further runs can judge.
const undecided Class = ""

// classOf judges a failure by its own run. An error that the test merely reports passes.
func classOf(plan faults.Plan, v finding.Violation, overtaken bool) Class {
	switch {
	case v.Property == NoRace, v.Property == NoFatal, v.Property == NoPanic && v.InCode:
		return Fails
	case v.Property == NoDeadlock && (v.InCode || !overtaken), v.Property == Ends && InjectsErrors(plan):
		return Fails
	case v.Property == NoDeadlock:
		return undecided
	case InjectsErrors(plan):
		return Passes
	case longestPause(plan) == 0:
		return Fails
	case overtaken, v.Property == NoPanic, plan.Goroutines == nil:
		return Timing
	}
	return undecided
}

func classOfFailure(f *finding.Failure) Class {
	return classOf(f.Outcome.Plan, f.Violation, f.Violation.Expired.OfTest)
}

// judge returns the class of a shrunk failure. It is a bug if it needs a goroutine to stop in a
// certain window, and timing if it is enough that one is slow.
func judge(f *finding.Failure) Class {
	if class := classOfFailure(f); class != undecided {
		return class
	} else if f.Violation.Property == NoDeadlock {
		return map[bool]Class{true: Timing, false: Fails}[failsIfLate(f)]
	}
	// No timer of the test has expired, but the code may have compared the clock with a duration
	// from the test, such as a time to live. Then any pause that is long enough will do.
	if withSpan(f, injection.MaxPause) != nil {
		return Timing
	}
	for _, s := range switchesOf(f.Outcome.Plan) {
		if s.Span == 0 {
			s.Span, s.After = injection.MaxPause, false
		}
		if slow := again(f, only(f, s), world.Hooks{}); slow != nil && !slow.Violation.Expired.OfTest {
			return Timing
		}
	}
	return Fails
}

// failsIfLate reports whether a failure recurs when its paused goroutine stops as soon as it has
// started or woken. Then it does not matter where that goroutine stops.
func failsIfLate(f *finding.Failure) bool {
	pauses := slices.DeleteFunc(atTurnStarts(f), func(s faults.Switch) bool { return s.Span == 0 })
	for i := range pauses {
		pauses[i].Span, pauses[i].UntilTimer = injection.MaxPause, false
	}
	return again(f, only(f, pauses...), world.Hooks{}) != nil
}

// atTurnStarts returns the switches of a failure, each moved back to the first visit that its
// goroutine has made since it last started or woke.
func atTurnStarts(f *finding.Failure) (moved []faults.Switch) {
	type turn struct {
		lineage uint64
		number  int
	}
	first := map[turn]faults.Switch{}
	again(f, f.Outcome.Plan, world.Hooks{Visiting: func(v *simos.Visit) {
		if v.Resumed {
			return
		}
		this := turn{v.Self.Lineage, v.Self.Turns}
		if _, known := first[this]; !known {
			first[this] = v.Here
		}
		if s := first[this]; v.Before != nil {
			s.Rank, s.Span, s.UntilTimer = v.Before.Rank, v.Before.Span, v.Before.UntilTimer
			moved = append(moved, s)
		}
		if v.After != nil {
			moved = append(moved, *v.After)
		}
	}})
	return moved
}

// PlaceOf corrects the place of a test's failure. A window in the code proves nothing if the test
// also fails when the goroutines are just late.
func PlaceOf(f *finding.Failure, cause finding.Cause) finding.Place {
	if cause.Place == finding.InCode && !f.Violation.InCode && len(switchesOf(f.Outcome.Plan)) > 0 &&
		again(f, only(f, atTurnStarts(f)...), world.Hooks{}) != nil {
		return finding.CodeOrTest
	}
	return cause.Place
}

// only returns the plan of a failure with other switches.
func only(f *finding.Failure, switches ...faults.Switch) faults.Plan {
	plan := f.Outcome.Plan
	plan.Goroutines = &faults.Interleaving{Switches: switches}
	return plan
}

// again returns the same failure under another plan, or nil.
func again(f *finding.Failure, plan faults.Plan, hooks world.Hooks) *finding.Failure {
	outcome, err := f.Subject.Run(plan, f.Outcome.Seed, hooks)
	if err != nil {
		return nil
	}
	i := slices.IndexFunc(outcome.Violations, f.Violation.SameFinding)
	if i < 0 {
		return nil
	}
	return &finding.Failure{Name: f.Name, Subject: f.Subject, Outcome: outcome, Violation: outcome.Violations[i]}
}
