package stress

// Whether a failing run shows a bug, or only that the test assumes a fast machine. The class
// follows from the pause that the failure needs. failures.go adds two cases: a margin below
// Options.Margin fails, and a line that fails in every run is left to a real run. So is a failure
// that may come from the simulation: see doubt.go.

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
	NoPanic    = finding.NoPanic
	NoDeadlock = finding.NoDeadlock
	NoRace     = finding.NoRace
	NoFatal    = finding.NoFatal
	Ends       = finding.TestEnds
	Succeeds   = "the test binary succeeds"
)

// Jitter is a delay that any machine has now and then, however idle it is.
const Jitter = time.Millisecond

func has(plan faults.Plan, kinds ...faults.Kind) bool {
	return slices.ContainsFunc(plan.Faults, func(f faults.Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// Preempts reports whether a plan without listed switches lets goroutines switch at random.
func Preempts(plan faults.Plan) bool { return has(plan, faults.PreemptAtomics, faults.Prioritize) }

// BreaksSockets reports whether the test's connections to itself are injection points.
func BreaksSockets(plan faults.Plan) bool { return has(plan, faults.LoseCall) }

// InjectsErrors reports whether the test may rightly fail under the plan.
func InjectsErrors(plan faults.Plan) bool { return slices.ContainsFunc(plan.Faults, isError) }

func isError(f faults.Fault) bool {
	return slices.Contains([]faults.Kind{faults.LoseCall, faults.IOError, faults.ReadError, faults.CloseError}, f.Kind)
}

// Pauses reports whether time passes in a switch or a fault of the plan.
func Pauses(plan faults.Plan) bool { return longestPause(plan) > 0 }

// TotalPause is the most time that the switches of a plan can add to a run.
func TotalPause(plan faults.Plan) (total time.Duration) {
	for _, s := range switchesOf(plan) {
		total += s.Span
	}
	return total
}

func switchesOf(plan faults.Plan) []faults.Switch {
	if plan.Goroutines == nil {
		return nil
	}
	return plan.Goroutines.Switches
}

func pausesOf(plan faults.Plan) []faults.Switch {
	return slices.DeleteFunc(slices.Clone(switchesOf(plan)), func(s faults.Switch) bool { return s.Span == 0 })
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

// classOf judges a failure by its own run.
func classOf(plan faults.Plan, v finding.Violation) Class {
	runtimeError := v.Property == NoPanic && v.InCode && !v.Explicit
	switch {
	case v.Property == NoRace, v.Property == NoFatal, runtimeError:
		return Fails // no delay or error excuses these
	case InjectsErrors(plan) && (isCrash(v) || v.Property == Ends):
		return Fails
	case InjectsErrors(plan):
		return Passes // the test merely reports the error
	case !Pauses(plan) && !startOf(plan).IsZero():
		return Timing // it fails only at the turn of a second, a day or a month
	case !Pauses(plan):
		return Fails
	}
	return undecided
}

// isCrash reports whether a violation is a deadlock, or a panic in the code.
func isCrash(v finding.Violation) bool {
	return v.Property == NoDeadlock || (v.Property == NoPanic && v.InCode)
}

// judge returns the class of a failure whose pause is as short as possible.
func judge(f *finding.Failure) Class {
	plan, v := f.Outcome.Plan, f.Violation
	if class := classOf(plan, v); class != undecided {
		return class
	}
	switch {
	case longestPause(plan) < Jitter && !v.Expired.InPause:
		return Fails // the pause outlasts no timer, and only lets the other goroutines run
	case crashesInCode(v):
		return Fails // whichever timer has expired
	case v.Property == NoDeadlock && (v.Expired.ForTest || v.Expired.InTest) && failsIfLate(f):
		return Timing // the test waits for something that it has missed
	case v.Property == NoDeadlock:
		return Fails
	case v.Expired.ForTest, v.Property == NoPanic, plan.Goroutines == nil:
		return Timing
	case needsWindow(f):
		return Fails
	}
	return Timing
}

// crashesInCode reports whether a violation is a deadlock or a panic of the code's own, and not the
// way in which the test gives up.
func crashesInCode(v finding.Violation) bool {
	givesUp := v.ForTest && v.Expired.ForTest
	if v.Assertion {
		return v.BlocksCall
	}
	return isCrash(v) && (v.BlocksCall || (v.InCode && !givesUp))
}

// needsWindow reports whether the paused goroutine has to resume at a certain moment. Otherwise
// any pause that is long enough will do, as when the code compares the clock with a time to live.
func needsWindow(f *finding.Failure) bool {
	span := longPauseFor(f)
	if !passesIfLonger(f, span) {
		return false
	}
	for _, s := range switchesOf(f.Outcome.Plan) {
		if s.Span == 0 {
			s = pauseAt(s, span)
		}
		slow := again(f, only(f, s), world.Hooks{})
		if slow != nil && !slow.Violation.Expired.ForTest {
			return false
		}
	}
	return true
}

// passesIfLonger reports whether a longer pause than that of a failure avoids it. A run that fails
// in another way, as by a watchdog, shows nothing, so a shorter pause is tried then.
func passesIfLonger(f *finding.Failure, span time.Duration) bool {
	const step = 4
	if !slices.ContainsFunc(switchesOf(f.Outcome.Plan), isPlainPause) {
		return withSpan(f, span) == nil // its pause ends with a timer, and has no length of its own
	}
	for shortest := longestPause(f.Outcome.Plan); span > shortest; span /= step {
		outcome, err := f.Subject.Run(withPauses(f.Outcome.Plan, span), f.Outcome.Seed, world.Hooks{})
		switch {
		case err != nil, slices.ContainsFunc(outcome.Violations, f.Violation.SameFinding):
			return false
		case len(outcome.Violations) == 0 && outcome.Abandoned == "":
			return true
		}
	}
	return false
}

// longPauseFor returns a pause that is long enough for a failure. The check of a fix tries longer
// pauses than a search does.
func longPauseFor(f *finding.Failure) time.Duration {
	return max(injection.MaxPause, longestPause(f.Outcome.Plan))
}

// failsIfLate reports whether a failure recurs when its paused goroutine stops as soon as it has
// started or woken. Then it does not matter where that goroutine stops.
func failsIfLate(f *finding.Failure) bool {
	span := longPauseFor(f)
	pauses := slices.DeleteFunc(atTurnStarts(f), func(s faults.Switch) bool { return s.Span == 0 })
	for i := range pauses {
		pauses[i].Span = span
		pauses[i].UntilTimer = false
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
	same := *f
	same.Outcome = outcome
	same.Violation = outcome.Violations[i]
	return &same
}
