package chaos

// The engine's journal as an observer: what its invariants say of a round of workers that follow
// the protocol. It adds to the checks that every worker gets.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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

// observer sums up what the rounds of one run or table have in common.
type observer struct {
	ofService   bool
	sawJournal  bool           // of some round that follows the protocol
	sawHandlers bool           // in some round
	stall       time.Duration  // the longest, of the machine or the database
	unknown     map[string]int // the service's commands that were not recognized
	// isAtMostOnce says that a subscription allows no retry.
	isAtMostOnce bool
	// journals has those of the rows and of the failed trials, by their names.
	journals map[string]*observed
}

// observed is a journal, with the outcome of the event that its fault has hit.
type observed struct {
	journal     *journal.Journal
	hit         scenarios.Outcome
	sawHandlers bool
}

// checksOf returns the checks of a round's journal.
func (o *observer) checksOf(round *player.Round, more ...reports.Check) []reports.Check {
	o.sawJournal = true
	o.sawHandlers = o.sawHandlers || round.HandlersVisible
	if o.unknown == nil {
		o.unknown = map[string]int{}
	}
	checks := append(more, recoveryCheck(round.Settled))
	if !o.ofService {
		return append(checks, invariantChecks(round.Journal, nil)...)
	}
	for command, count := range round.Unknown {
		o.unknown[command] += count
	}
	ids := enginejournal.Judged
	if round.HandlersVisible {
		ids = enginejournal.JudgedWithHandlers
		checks = append(checks, closingCheck(round.Journal))
	}
	return append(checks, invariantChecks(round.Journal, ids)...)
}

// observe implements study.Options.Observe.
func (o *observer) observe(trial rows.Trial, round *player.Round) (seen check.Observation) {
	o.stall = max(o.stall, round.Slow)
	if round.TriedFairness {
		seen.Checks = append(seen.Checks, fairnessCheck(round.Starved))
	}
	if round.Foreign || round.Journal == nil {
		return seen
	}
	scenario, _ := scenarios.Lookup(trial.Name) // it is nil for another trial
	hit, differences := o.compareWithScenario(scenario, round.Journal)
	switch {
	case scenario == nil || round.Absent != "":
	case len(round.Faults) == 0:
		seen.Open = whyUnreached(trial, round)
	case round.HandlersVisible:
		var expected reports.Check
		expected, seen.Open = expectedCheck(differences, round.Slow, round.Lease)
		seen.Checks = append(seen.Checks, expected)
	}
	seen.Checks = o.checksOf(round, seen.Checks...)
	kind, _ := trial.Fault()
	for _, c := range seen.Checks {
		name := map[string]string{"I2": check.Convergence, "I3": check.Fencing, "I6": check.NextAttempt}[c.ID]
		isAtStake := !c.Vacuous() || (name == check.NextAttempt && o.isAtMostOnce)
		if name != "" && isAtStake && len(round.Faults) > 0 && (name != check.Fencing || kind == faults.Stall || kind == faults.Freeze) {
			seen.AtStake = append(seen.AtStake, name)
		}
	}
	if o.journals == nil {
		o.journals = map[string]*observed{}
	}
	const maxKept = 50 // hundreds would fill the memory
	if len(o.journals) < maxKept || slices.ContainsFunc(seen.Checks, isViolated) {
		o.journals[trial.Name] = &observed{round.Journal, hit, round.HandlersVisible}
	}
	return seen
}

func isViolated(c reports.Check) bool { return len(c.Violations) > 0 }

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

// whyUnreached says why a scenario has not had its fault.
func whyUnreached(trial rows.Trial, round *player.Round) string {
	const reason = "no worker reached the injection point"
	switch {
	case trial.Drops():
		return reason + ": none got a notification from a change stream"
	case !round.HandlersVisible:
		return reason + ", and " + invisibleHandlers
	}
	return reason
}

// limits returns a sentence, without its full stop, for each thing that the rounds could not show.
func (o *observer) limits() (all []string) {
	if o.stall > 0 {
		all = append(all, fmt.Sprintf("The machine or the database stalled for up to %v. "+
			"Timing checks are relaxed around a stall", o.stall.Round(time.Millisecond)))
	}
	if o.ofService && o.sawJournal && !o.sawHandlers {
		all = append(all, "Handlers were not judged: "+invisibleHandlers)
	}
	return all
}

// warnOfUnknown names the commands that were not recognized.
func (o *observer) warnOfUnknown(warn func(string)) {
	var counts []string
	for _, command := range slices.Sorted(maps.Keys(o.unknown)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", command, o.unknown[command]))
	}
	if len(counts) > 0 {
		warn("these commands were not recognized, and got no fault: " + strings.Join(counts, ", "))
	}
}

// compareWithScenario finds the event that the fault has hit: one that has ended as the scenario
// expects, or else the one with the most attempts. The invariants judge the others. The scenario
// may be nil.
func (o *observer) compareWithScenario(s *scenarios.Scenario, j *journal.Journal) (hit scenarios.Outcome, differences []string) {
	var state *properties.State
	properties.Fold(j, func(now *properties.State, _ *journal.Event) { state = now })
	outcomes := scenarios.Outcomes(j)
	slices.SortStableFunc(outcomes, func(a, b scenarios.Outcome) int { return cmp.Compare(len(b.Attempts), len(a.Attempts)) })
	differences = []string{"events: 0, expected at least 1"}
	for i, outcome := range outcomes {
		if s == nil {
			return outcome, nil
		}
		variant := scenarios.DefaultVariant
		if policy := state.SubscriptionOf(outcome.Group, outcome.Topic); policy != nil && (policy.AtMostOnce || policy.MaxRetries == 0) {
			variant.Delivery = engine.AtMostOnce
		}
		o.isAtMostOnce = variant.AtMostOnce()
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
