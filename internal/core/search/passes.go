package search

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

// ShrinkPlan shrinks a failing Listed plan until removing any one fault or scheduling decision
// makes it pass.
func ShrinkPlan(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	return applyPasses(passes, plan, fails)
}

func applyPasses(passes []pass, plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for {
		before := plan.String()
		for _, pass := range passes {
			plan = pass.simplify(plan, fails)
		}
		if plan.String() == before {
			return plan
		}
	}
}

// pass is a named shrink pass. It returns the simplest failing plan that it finds.
type pass struct {
	name     string
	simplify func(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan
}

// passes are tried in this order, from the coarsest, until none makes the plan simpler.
var passes = []pass{
	{"default-order", defaultOrder},
	{"drop-fault", DropFaults},
	{"drop-choices", dropChoices},
	{"drop-and-shift", dropAndShift},
	{"first-occurrence", firstOccurrence},
}

// conservativePasses leave each fault at its injection point. A fault that is moved may trigger
// another bug.
var conservativePasses = []pass{
	{"default-order", defaultOrder},
	{"drop-fault", DropFaults},
	{"one-longer-fault", oneLongerFault},
	{"simpler-kinds", simplerKinds},
	{"shorter-spans", shorterSpans},
	{"drop-choices", dropChoices},
	{"drop-and-shift", dropAndShift},
}

// defaultOrder drops every scheduling decision.
func defaultOrder(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	if simpler := p; len(p.Choices) > 0 {
		simpler.Choices = nil
		if fails(simpler) {
			return simpler
		}
	}
	return p
}

// DropFaults drops the faults that the failure does not need.
func DropFaults(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for i := 0; i < len(p.Faults); {
		candidate := p
		candidate.Faults = slices.Delete(slices.Clone(p.Faults), i, i+1)
		if fails(candidate) {
			p = candidate
		} else {
			i++
		}
	}
	return p
}

// dropChoices drops scheduling decisions in ever smaller chunks, down to single ones. It starts
// with the last, which have the least influence.
func dropChoices(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for size := (len(p.Choices) + 1) / 2; size > 0; size /= 2 {
		for end := len(p.Choices); end > 0; end -= size {
			candidate := p
			candidate.Choices = slices.Delete(slices.Clone(p.Choices), max(0, end-size), end)
			if fails(candidate) {
				p = candidate
			}
		}
	}
	return p
}

// maxShift is the most steps by which dropAndShift moves decisions.
const maxShift = 4

// dropAndShift drops one scheduling decision and moves the later ones by a few steps: without it
// the same things happen, a little earlier or later.
func dropAndShift(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for i := len(p.Choices) - 1; i >= 0; i-- {
		for shift := -maxShift; shift <= maxShift; shift++ {
			candidate := p
			candidate.Choices = slices.Delete(slices.Clone(p.Choices), i, i+1)
			for later := i; later < len(candidate.Choices); later++ {
				candidate.Choices[later].Step += shift
			}
			if shift != 0 && ascending(candidate.Choices) && fails(candidate) {
				p = candidate
				break
			}
		}
	}
	return p
}

// ascending reports whether the steps are positive and strictly increasing, as a plan requires.
func ascending(choices []faults.Choice) bool {
	last := 0
	for _, choice := range choices {
		if choice.Step <= last {
			return false
		}
		last = choice.Step
	}
	return true
}

func firstOccurrence(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for i, fault := range p.Faults {
		candidate := p
		candidate.Faults = slices.Clone(p.Faults)
		candidate.Faults[i].Occurrence = 1
		if fault.Occurrence != 1 && fails(candidate) {
			p = candidate
		}
	}
	return p
}
