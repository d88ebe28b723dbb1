package finding

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// NoReturn is the point of no return: the step after which a violation was inevitable.
type NoReturn struct {
	// Step is the scheduler's step, or zero if the violation needs no fault or scheduling decision.
	Step int
	// Fault is the fault that fired there, or nil if it was a scheduling decision.
	Fault *faults.Fault
	// Later is the number of later faults and decisions, which make no difference.
	Later int
}

// decision is a fault that fired, or a scheduling choice, with its step.
type decision struct {
	step   int
	fault  *faults.Fault
	choice *faults.Choice
}

// maxBisected is the number of steps in a run at which NoReturn gives up. It takes a dozen replays
// or more, which lasts minutes for code that spins. A short run's code can spin once a later fault
// is left out.
const maxBisected = 50_000

// NoReturn finds the point of no return by replaying prefixes of the run's faults and scheduling
// decisions. The prefix up to that step violates the invariant, and the prefix before it does not.
// It returns false if the failure does not replay, or a run is too long.
func (f *Failure) NoReturn() (NoReturn, bool) {
	decisions := decisionsOf(f.Outcome)
	isTooLong := f.Outcome.Journal.Steps() >= maxBisected
	violated := func(first int) bool {
		if isTooLong {
			return false
		}
		plan := search.WithoutFaults(f.Outcome.Plan)
		plan.Schedule = faults.Listed
		for _, t := range decisions[:first] {
			if t.fault != nil {
				plan.Faults = append(plan.Faults, *t.fault)
			} else {
				plan.Choices = append(plan.Choices, *t.choice)
			}
		}
		outcome, err := f.Subject.Run(plan, f.Outcome.Seed, world.Hooks{LastStep: maxBisected})
		isTooLong = err == nil && outcome.Journal != nil && outcome.Journal.Steps() >= maxBisected
		return err == nil && !isTooLong && outcome.Violates(f.Violation.Property)
	}
	// A switch of goroutines has no step.
	if switches := f.Outcome.Plan.Goroutines; switches != nil && len(switches.Switches) > 0 || !violated(len(decisions)) {
		return NoReturn{}, false
	}
	if len(decisions) == 0 || violated(0) {
		return NoReturn{Later: len(decisions)}, true
	}
	// Binary search: the first low decisions pass, and the first high fail.
	low, high := 0, len(decisions)
	for high-low > 1 {
		if middle := (low + high) / 2; violated(middle) {
			high = middle
		} else {
			low = middle
		}
	}
	return NoReturn{decisions[low].step, decisions[low].fault, len(decisions) - high}, !isTooLong
}

// decisionsOf lists a run's faults and scheduling choices in step order.
func decisionsOf(outcome *Outcome) (decisions []decision) {
	plan := outcome.Listed()
	for i := range plan.Choices {
		decisions = append(decisions, decision{step: plan.Choices[i].Step, choice: &plan.Choices[i]})
	}
	for i := range plan.Faults {
		decisions = append(decisions, decision{step: firedAt(outcome.Journal, plan.Faults[i]), fault: &plan.Faults[i]})
	}
	slices.SortStableFunc(decisions, func(a, b decision) int { return cmp.Compare(a.step, b.step) })
	return decisions
}

func firedAt(j *journal.Journal, fault faults.Fault) int {
	for i := range j.Events {
		if fired, is := search.FaultOf(&j.Events[i]); is && fired == fault {
			return j.Events[i].Step
		}
	}
	return 0
}
