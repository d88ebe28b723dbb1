package simtest

// Stopping a debugger at a step of the timeline.

import (
	"flag"
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

var breakStep = flag.Uint("simtest.break", 0, "call simtest.breakpoint before this `step` of the plan's run, for a debugger")

// errBreakWithoutPlan is an error because a search has that step in each of its parallel runs.
var errBreakWithoutPlan = fmt.Errorf("%w: -simtest.break needs one run: add -simtest.seed and -simtest.plan, or set Options.Plan", ErrInvalid)

// breakpoint is where a debugger stops. The manual names it.
//
//go:noinline
func breakpoint(step int) {
	onBreak(step)
}

// onBreak stands in for the debugger in tests.
var onBreak = func(int) {}

// runGiven runs the user's plan. It applies -simtest.break to this run alone, and not to the
// replays that describe its failure.
func (s subject) runGiven(plan faults.Plan) (*finding.Outcome, error) {
	hooks, last := world.Hooks{}, 0
	if *breakStep == 0 {
		return s.Run(plan, s.options.Seed, hooks)
	}
	hooks.BeforeStep = func(step int) {
		if last = step; uint(step) == *breakStep {
			breakpoint(step)
		}
	}
	outcome, err := s.Run(plan, s.options.Seed, hooks)
	if err == nil && uint(last) < *breakStep {
		return nil, fmt.Errorf("%w: -simtest.break=%d was not reached: the run ends at step %d", ErrInvalid, *breakStep, last)
	}
	return outcome, err
}
