package chaos

// Judges the rounds of a user's service, of which less is known than of the built-in worker.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// judgeRound checks what the round shows, after the checks that the caller has made. It returns the
// result without adding it to the report, and apart from it the failures that are known.
func (r *Report) judgeRound(round *player.Round, window string, more ...reports.Check) (result reports.Result, accepted []reports.Check) {
	checks := slices.Clone(more)
	if !round.Foreign { // convergence covers it
		checks = append(checks, recoveryCheck(round.Settled))
	}
	r.stall = max(r.stall, round.Slow)
	if !r.ofService {
		r.sawHandlers = true
		return r.judge(round.Journal, nil, checks...), nil
	}
	if r.unknown == nil {
		r.unknown = map[string]int{}
	}
	for command, count := range round.Unknown {
		r.unknown[command] += count
	}
	if round.TriedFairness {
		checks = append(checks, fairnessCheck(round.Starved))
	}
	ids := enginejournal.Judged
	switch {
	case round.Foreign:
		r.isForeign = true
		ids = []string{}
	case round.HandlersVisible:
		r.sawHandlers = true
		ids = enginejournal.JudgedWithHandlers
		checks = append(checks, closingCheck(round.Journal))
	}
	result = r.judge(round.Journal, ids, checks...)
	if round.Trace.FirstRefusal() >= 0 {
		result.Checks = slices.DeleteFunc(result.Checks, func(c reports.Check) bool { return slices.Contains(check.NeedSuccess, keyOf(&c)) })
	}
	explain(&result, round, window, r.known)
	accepted = r.acceptKnown(&result, window)
	addTimeline(&result, round)
	return result, accepted
}

func fairnessCheck(starved string) reports.Check {
	c := reports.Check{Name: "fairness", Statement: "A topic whose handler keeps failing does not keep the others waiting."}
	if starved != "" {
		c.Violations = []reports.Violation{{What: starved}}
	}
	return c
}

// invisibleHandlers explains what a service's run lacks without the call of its handlers.
const invisibleHandlers = "not every handler posts its event to " + history.HandlerVariable +
	", or a guard or a fault has come between a handler and that call"

// countUnknown puts the commands that were not recognized into the result.
func (r *Report) countUnknown() {
	var counts []string
	for _, command := range slices.Sorted(maps.Keys(r.unknown)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", command, r.unknown[command]))
	}
	if len(counts) > 0 {
		r.warn("these commands were not recognized, and got no fault: " + strings.Join(counts, ", "))
	}
	r.unknown = nil
}

// judgeRow makes the report that of one row of a service's table.
func (r *Report) judgeRow(row rows.Trial, round *player.Round, checks []reports.Check) {
	if round.Absent != "" {
		r.isAbsent = true
		r.Result.Skipped = absentPrefix + round.Absent
		return
	}
	if round.Journal == nil {
		r.Result.Skipped = notCheckedPrefix + round.Unreached
		return
	}
	r.round = round
	scenario, err := scenarios.Lookup(row.Name)
	isScenario := err == nil && !round.Foreign
	outcome, differences := r.compareWithScenario(scenario, round, isScenario)
	switch {
	case isScenario && len(round.Faults) == 0:
		r.skipRow(row, round)
	case round.Unreached == check.Stalled:
		r.inconclusive(check.Stalled)
	case round.Unreached != "":
		r.Result.Skipped = notCheckedPrefix + round.Unreached
	case isScenario && round.HandlersVisible:
		checks = append(checks, r.expectedCheck(differences, round.Slow, round.Lease))
	}
	result, _ := r.judgeRound(round, row.Name, checks...)
	result.Note = r.Result.Note
	r.Result = result
	if !round.Foreign {
		r.keepRun(&scenarios.Run{Journal: round.Journal}, outcome)
	}
}

// attempts counts those of the row's job.
func (r *Report) attempts() int {
	if len(r.outcomes) > 0 {
		return len(r.outcomes[0].Attempts)
	}
	return r.round.Trace.Count(history.HandlerStart)
}

// progress is the verdict on a row, in a few words.
func (r *Report) progress() string {
	if r.Result.Status() == reports.Skipped {
		return r.Result.Skipped
	}
	return r.asRun().verdict()
}

// skipRow says why a row has not had its fault. If the fault needs what the service does not use or
// does not show, the row is only not checked: a correct worker could otherwise never pass.
func (r *Report) skipRow(row rows.Trial, round *player.Round) {
	const reason = "no worker reached the injection point"
	switch fault, _ := row.Fault(); {
	case fault.Kind == faults.Drop:
		r.Result.Skipped = notCheckedPrefix + reason + ": none got a notification from a change stream"
	case !round.HandlersVisible:
		r.Result.Skipped = notCheckedPrefix + reason + ", and " + invisibleHandlers
	default:
		r.inconclusive(reason)
	}
}

// compareWithScenario finds the event that the fault has hit: one that has ended as the scenario
// expects, or else the one with the most attempts. The invariants judge the others. It also sets
// isAtMostOnce.
func (r *Report) compareWithScenario(s *scenarios.Scenario, round *player.Round, isScenario bool) (hit scenarios.Outcome, differences []string) {
	if round.Foreign {
		return hit, nil
	}
	var state *properties.State
	properties.Fold(round.Journal, func(now *properties.State, _ *journal.Event) { state = now })
	outcomes := scenarios.Outcomes(round.Journal)
	slices.SortStableFunc(outcomes, func(a, b scenarios.Outcome) int { return cmp.Compare(len(b.Attempts), len(a.Attempts)) })
	differences = []string{"events: 0, expected at least 1"}
	for i, outcome := range outcomes {
		if !isScenario {
			return outcome, nil
		}
		variant := scenarios.DefaultVariant
		if policy := state.SubscriptionOf(outcome.Group, outcome.Topic); policy != nil && (policy.AtMostOnce || policy.MaxRetries == 0) {
			variant.Delivery = engine.AtMostOnce
		}
		r.isAtMostOnce = variant.AtMostOnce()
		want := s.Expect(variant)
		got := describe(outcome.Starts, outcome.Effects, outcome.Attempts, outcome.Status)
		wanted := describe(want.Starts, want.Effects, want.Attempts, want.Status)
		if got == wanted {
			return outcome, nil
		}
		if i == 0 {
			hit = outcome
			differences = []string{"expected " + wanted + "; saw " + got}
		}
	}
	return hit, differences
}

func describe(starts, effects int, attempts []string, status string) string {
	return fmt.Sprintf("handler starts: %d, side effects: %d, attempts: [%s], delivery: %s",
		starts, effects, strings.Join(attempts, ", "), cmp.Or(status, "none"))
}
