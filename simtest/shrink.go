package simtest

// From a failing run to one that is worth reading.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// shrinkBudget has a minimum, so that even a very short search shrinks its failure.
func (o Options) shrinkBudget() time.Duration { return max(o.Budget/2, 5*time.Second) }

// ShrinkRules implements search.Ruled.
func (s subject) ShrinkRules() search.Rules {
	return search.Rules{Budget: s.options.shrinkBudget() + s.budget.Left(), KeepsBug: true}
}

// lossless has, for a fault that loses writes, the same outage without that loss.
var lossless = map[faults.Kind]faults.Kind{faults.PowerLoss: faults.Crash, faults.Rollback: faults.Failover}

// withoutNeedlessLosses returns the plan of a failure, with the lossless kind in place of each
// whose lost writes the violation does not need.
func withoutNeedlessLosses(failure *finding.Failure) faults.Plan {
	plan := failure.Outcome.Plan
	for i, fault := range plan.Faults {
		if kind, loses := lossless[fault.Kind]; loses && !isSlow(failure) {
			milder := plan
			milder.Faults = slices.Clone(plan.Faults)
			milder.Faults[i].Kind, milder.Faults[i].Count = kind, 0
			if outcome, err := failure.Subject.Run(milder, failure.Outcome.Seed, world.Hooks{}); err == nil && slices.ContainsFunc(outcome.Violations, failure.Violation.SameFinding) {
				plan = milder
			}
		}
	}
	return plan
}

// isolationNote replays a failure with Options.Isolate. Processes that share a library's package
// variables fail in ways that real ones cannot.
func isolationNote(failure *finding.Failure) string {
	s, ours := failure.Subject.(subject)
	j := failure.Outcome.Journal
	if !ours || s.options.Isolate || !simos.Rewritten() || j == nil || hasEngine(j) || s.seen.sharing.Load() == 0 || isSlow(failure) {
		return ""
	}
	if restarted := slices.ContainsFunc(j.Events, isRestart); !restarted && s.seen.sharing.Load() == 1 {
		return ""
	}
	s.options.Isolate, s.seen = true, &observations{}
	s.budget = &budget.Budget{} // so that no run is abandoned
	// Isolation shifts the schedule, on which the failure may depend.
	const seeds = 3
	for seed := range uint64(seeds) {
		outcome, err := s.Run(failure.Outcome.Plan, failure.Outcome.Seed+seed, world.Hooks{})
		if err != nil || outcome.Violates(failure.Violation.Property) {
			return ""
		}
	}
	return "\nnote      This plan passes with Options{Isolate: true}, which gives each process its own package variables. " +
		"Search with it: the failure may come from a shared one.\n"
}

func isRestart(e journal.Event) bool {
	return e.Kind == journal.ProcessStarted && e.Data.(*journal.Life).Number > 1
}

// breaksOwnGuarantee reports whether a failure is one that no program accepts, whatever the fault.
func breaksOwnGuarantee(failure *finding.Failure) bool {
	invariant := failure.Violation.Property
	if s, ours := failure.Subject.(subject); ours {
		if _, own := s.seen.guarantees.Load(invariant); own || s.seen.sdk.has(invariant) {
			return true
		}
	}
	return slices.Contains([]string{noPanic, noDeadlock, noRace, noSpinning, stress.NoFatal}, invariant) || failure.Violation.Lock != ""
}

// acceptedNote says which faults of a plan many programs choose not to survive, and how to leave
// them out. It returns "" if there are none.
func acceptedNote(plan faults.Plan) (note string) {
	var noted []faults.Kind
	for _, fault := range plan.Faults {
		if entry, _ := faults.Lookup(fault.Kind); entry.Accepted != "" && !slices.Contains(noted, fault.Kind) {
			noted = append(noted, fault.Kind)
			note += fmt.Sprintf("This failure needs %s. Many programs accept %s.\n"+
				"If that is all that happens here, and yours does, leave the fault out: Options{Exclude: []simtest.Exclusion{{Kinds: []faults.Kind{%q}}}}\n"+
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
