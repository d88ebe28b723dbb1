package simtest

// From a failing run to one that is worth reading.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// shrinkEach shrinks the first failure of each invariant, or with KeepGoing every failure, since
// those are distinct. It announces them first, since shrinking may take long. A given plan stays
// as it is.
func shrinkEach(o Options, failures []finding.Failure) []*finding.Failure {
	if resolved, _ := o.resolved(); !resolved.KeepGoing { // the search has validated them
		if o.Plan != "" {
			failures = onePerBug(failures)
		} else {
			failures = perInvariant(failures)
		}
	}
	smallest := make([]*finding.Failure, len(failures))
	if len(failures) == 0 || o.Plan != "" {
		for i := range failures {
			smallest[i] = &failures[i]
		}
		return smallest
	}
	for _, failure := range failures {
		headline, _, _ := strings.Cut(failure.Violation.String(), "\n")
		o.progress("shrinking a failure: " + headline)
	}
	began, limit := time.Now(), failures[0].Subject.(subject).ShrinkRules().Budget
	_ = search.Each(len(failures), func(i int) error { // it returns no error
		smallest[i] = failures[i].Shrink()
		return nil
	})
	if time.Since(began) > limit {
		o.progress(fmt.Sprintf("shrinking stopped after %v, so the plan may not be minimal; "+
			"Options.Budget gives more time", limit.Round(time.Second)))
	}
	return withoutRepeats(smallest)
}

// shrinkBudget has a minimum, so that even a very short search shrinks its failure.
func (o Options) shrinkBudget() time.Duration { return max(o.Budget/2, 5*time.Second) }

// ShrinkRules implements search.Ruled.
func (s subject) ShrinkRules() search.Rules {
	rules := search.Rules{Budget: s.options.shrinkBudget(), Symptom: symptom}
	if deadline := s.seen.deadline.Load(); s.searching {
		rules.Budget = max(time.Nanosecond, min(rules.Budget, time.Until(*deadline)))
	} else if deadline != nil {
		rules.Budget += max(0, time.Until(*deadline))
	}
	return rules
}

var (
	sourceLine = regexp.MustCompile(`[\w.-]+\.go:\d+( races with [\w.-]+\.go:\d+)?`)
	witness    = regexp.MustCompile(`^\S+ saw `)
	quantity   = regexp.MustCompile(`-?\d[\d.hmsµn]*`)
	// The hints that the harness appends to a violation describe the run, not the bug.
	hints = regexp.MustCompile(`(?s)(; the last error, of |\. The run was over after ).*`)
)

// symptom returns the part of a violation's text that two runs with the same bug share: the first
// source line of a stack, or else the text without its IDs, numbers, durations and witness.
func symptom(what string) string {
	if place := placeIn(what); place != "" {
		return place
	}
	what = witness.ReplaceAllString(hints.ReplaceAllString(what, ""), "")
	return quantity.ReplaceAllString(timeline.RandomIDs.ReplaceAllString(what, "0"), "0")
}

// placeIn returns the first source line in a violation's text, or the two of a race.
func placeIn(what string) string { return sourceLine.FindString(hints.ReplaceAllString(what, "")) }

// lossless has, for a fault that loses writes, the same outage without that loss.
var lossless = map[faults.Kind]faults.Kind{faults.PowerLoss: faults.Crash, faults.Rollback: faults.Failover}

// withoutNeedlessLosses returns the plan of a failure, with the lossless kind in place of each
// whose lost writes the violation does not need.
func withoutNeedlessLosses(failure *finding.Failure) faults.Plan {
	plan := failure.Outcome.Plan
	same := func(v finding.Violation) bool {
		return v.Property == failure.Violation.Property && symptom(v.What) == symptom(failure.Violation.What)
	}
	for i, fault := range plan.Faults {
		if kind, loses := lossless[fault.Kind]; loses {
			milder := plan
			milder.Faults = slices.Clone(plan.Faults)
			milder.Faults[i].Kind, milder.Faults[i].Count = kind, 0
			if outcome, err := failure.Subject.Run(milder, failure.Outcome.Seed, world.Hooks{}); err == nil && slices.ContainsFunc(outcome.Violations, same) {
				plan = milder
			}
		}
	}
	return plan
}

// acceptedNote says which faults of a plan many programs choose not to survive, and how to leave
// them out. It returns "" if there are none.
func acceptedNote(plan faults.Plan) (note string) {
	var noted []faults.Kind
	for _, fault := range plan.Faults {
		if entry, _ := faults.Lookup(fault.Kind); entry.Accepted != "" && !slices.Contains(noted, fault.Kind) {
			noted = append(noted, fault.Kind)
			note += fmt.Sprintf("This failure needs %s. Many programs accept %s.\n"+
				"If that is all that happens here, and yours does, leave the fault out: Options{Without: []faults.Kind{%q}}\n"+
				"Options.Accept accepts just this finding, and keeps the fault for the others.\n\n",
				fault.Kind, entry.Accepted, fault.Kind)
		}
	}
	return note
}

// perInvariant returns the first failure of each invariant.
func perInvariant(failures []finding.Failure) (first []finding.Failure) {
	for _, failure := range failures {
		if !slices.ContainsFunc(first, func(f finding.Failure) bool { return f.Violation.Property == failure.Violation.Property }) {
			first = append(first, failure)
		}
	}
	return first
}
