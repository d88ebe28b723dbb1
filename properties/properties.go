// Package properties tests the engine's guarantees, and checks the journal of any run against its
// invariants. It is the harness's own; users want [simtest].
//
// The invariants are in the folder internal/invariant, one in each file. This file has the names by
// which searches and reports use them.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package properties

import (
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties/internal/invariant"
)

// The invariants, and what they say about a run.
type (
	Property  = invariant.Property
	Verdict   = invariant.Verdict
	Violation = invariant.Violation
	Status    = invariant.Status
	Count     = invariant.Count
	Exercise  = invariant.Exercise
)

// The statuses of a verdict.
const (
	Violated     = invariant.Violated
	Held         = invariant.Held
	Excused      = invariant.Excused
	NotExercised = invariant.NotExercised
)

// The documents of a run, as Fold shows them.
type (
	State         = invariant.State
	Change[T any] = invariant.Change[T]
	Delivery      = invariant.Delivery
	Attempt       = invariant.Attempt
	Lease         = invariant.Lease
)

// All lists the invariants of the engine, in order.
var All = invariant.All

// Everything lists the invariants of the engine, and then those of the guards.
func Everything() []Property { return invariant.Everything() }

// Check returns the verdict of each invariant that applies to the run.
func Check(j *journal.Journal) []Verdict { return invariant.Check(j) }

// Violations returns the violations of all invariants.
func Violations(j *journal.Journal) []Violation { return invariant.Violations(j) }

// ViolationsSoFar is Violations for a run that was cut short.
func ViolationsSoFar(j *journal.Journal) []Violation { return invariant.ViolationsSoFar(j) }

// Fold calls observe after each event of the journal, with the state that the invariants see.
func Fold(j *journal.Journal, observe func(*State, *journal.Event)) { invariant.Fold(j, observe) }

// The functions with which reports name and order invariants.
var (
	StatementOf   = invariant.StatementOf
	StatusOf      = invariant.StatusOf
	Plain         = invariant.Plain
	Label         = invariant.Label
	IsConformance = invariant.IsConformance
	CompareIDs    = invariant.CompareIDs
)
