// Package invariant holds the invariants of event delivery, one per file, as folds over a run's
// journal. They are checked on every run, with or without faults. The three guarantees are in
// convergence.go, fencing.go and next_attempt.go.
//
// A property reads only the journal: the writes and their authors, and the start, end and effects
// of handlers. It never queries the engine. Each one kills at least one mutant in package mutants.
package invariant

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Property is one invariant.
type Property struct {
	// ID is "I1" … "I20", "U1" … "U8", "D1", "D2" or "C-I" … "C-III". ID and Name are stable:
	// result files use them.
	ID   string
	Name string
	// Statement is the guarantee, in one sentence.
	Statement string
	// Conformance marks a check that follows this engine's implementation, and is no guarantee.
	Conformance bool
	// Stores lists the guard stores that it applies to. It is empty for the engine's invariants.
	Stores []string
	// SkipsCommands is set if the checker does not need Issued, Applied and Answered events, which
	// make up three quarters of a journal.
	SkipsCommands bool
	New           func() Checker
}

// Checker checks one journal. Observe is called for each event, after State has applied it. Finish
// is called at the end.
type Checker interface {
	Observe(s *State, event *journal.Event)
	Finish(s *State)
}

// Violation is a step at which an invariant does not hold.
type Violation = finding.Violation

// All is every property of the engine, in order.
var All = []Property{
	noLoss, uniqueness, fencing, terminal, atMostOnce, numbering, ordering, recovery, concurrency, retention, acknowledged,
	fairness, closing, truth, linear, leaseRelease, apiResults, errorReporting, progress, health,
}

// StatementOf returns the guarantee of the invariant whose ID begins the name, or else "".
func StatementOf(name string) string {
	id, _, _ := strings.Cut(name, " ")
	for _, p := range Everything() {
		if p.ID == id {
			return p.Statement
		}
	}
	return ""
}

// Verdict is one property's result for a run.
type Verdict struct {
	Property   Property
	Violations []Violation
	// Notes name the exemptions that applied, for a property that holds conditionally.
	Notes []string
	// Undecided counts the deliveries for which the check exceeded its step limit.
	Undecided int
	Count
	// Excuses are the distinct reasons for which cases were excused.
	Excuses []string
}

// Check checks all properties in one pass over the journal, including the guard's if there is one.
// It returns a verdict for each, in order.
func Check(j *journal.Journal) []Verdict { return check(j, applicable(j), true) }

// Violations checks all properties and returns their violations.
func Violations(j *journal.Journal) (found []Violation) {
	for _, verdict := range Check(j) {
		found = append(found, verdict.Violations...)
	}
	return found
}

// Fold applies the journal and calls observe after each event, with the state that the properties
// see.
func Fold(j *journal.Journal, observe func(*State, *journal.Event)) {
	state := newState(j)
	for i := range j.Events {
		state.apply(&j.Events[i])
		observe(state, &j.Events[i])
		state.afterObserve(&j.Events[i])
	}
}

// ViolationsSoFar is Violations for a run that was cut short. It leaves out what only the end of a
// run can show.
func ViolationsSoFar(j *journal.Journal) (found []Violation) {
	for _, verdict := range check(j, applicable(j), false) {
		found = append(found, verdict.Violations...)
	}
	return found
}

// check passes the events of a journal to a checker of each property, and then its end.
func check(j *journal.Journal, properties []Property, hasEnded bool) []Verdict {
	state, checkers, verdicts := newState(j), make([]Checker, len(properties)), make([]Verdict, len(properties))
	for i, property := range properties {
		verdicts[i].Property, checkers[i] = property, property.New()
	}
	for e := range j.Events {
		event := &j.Events[e]
		if event.Kind == journal.Resumed {
			continue // 40% of all events, and no property needs them
		}
		isOfCommand := event.Kind == journal.Issued || event.Kind == journal.Applied || event.Kind == journal.Answered
		state.apply(event)
		for i, checker := range checkers {
			if !isOfCommand || !properties[i].SkipsCommands {
				state.verdict = &verdicts[i]
				checker.Observe(state, event)
			}
		}
		state.afterObserve(event)
	}
	for i := 0; hasEnded && i < len(checkers); i++ {
		state.verdict = &verdicts[i]
		checkers[i].Finish(state)
	}
	return verdicts
}
