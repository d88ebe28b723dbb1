package explore

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Subject is the system under test. Run runs a plan in a new world, and is called concurrently.
// An error means that the plan is invalid.
type Subject interface {
	Run(plan faults.Plan, seed uint64) (*Outcome, error)
}

// Outcome is a finished run and what it violated.
type Outcome struct {
	*scenarios.Run
	Violations []properties.Violation
	// Undecided is the number of deliveries whose history the linearizability check could not
	// decide within its bound.
	Undecided int

	exercised Exercised
}

// Judge checks all invariants of a finished run.
func Judge(run *scenarios.Run) *Outcome {
	verdicts := properties.Check(run.Journal)
	outcome := &Outcome{Run: run, exercised: exercisedIn(verdicts)}
	for _, verdict := range verdicts {
		outcome.Violations = append(outcome.Violations, verdict.Violations...)
		outcome.Undecided += verdict.Undecided
	}
	return outcome
}

// Violates reports whether the run violated the named invariant.
func (o *Outcome) Violates(property string) bool {
	return slices.ContainsFunc(o.Violations, func(v properties.Violation) bool { return v.Property == property })
}

// Load is a workload as a subject, with a bug planted in it or the zero Bug.
type Load struct {
	Workload scenarios.Workload
	Bug      scenarios.Bug
}

// Run implements Subject.
func (l Load) Run(plan faults.Plan, seed uint64) (*Outcome, error) { return l.runUntil(0, plan, seed) }

// runUntil takes a world.Hooks.LastStep.
func (l Load) runUntil(lastStep int, plan faults.Plan, seed uint64) (*Outcome, error) {
	world, err := l.Workload.World(plan, seed, l.Bug)
	if err != nil {
		return nil, err
	}
	world.StopAt(lastStep)
	return Judge(l.Workload.Finished(world, plan, seed)), nil
}

// Failure is a run that violated an invariant.
type Failure struct {
	Name      string // of the base or of the run
	Subject   Subject
	Outcome   *Outcome
	Violation properties.Violation // the first
}

func (f *Failure) String() string { return fmt.Sprintf("%s: %s", f.Name, f.Violation) }

// PerProperty returns the first failure of each invariant.
func PerProperty(failures []Failure) (first []Failure) {
	for _, failure := range failures {
		if !slices.ContainsFunc(first, func(f Failure) bool { return f.Violation.Property == failure.Violation.Property }) {
			first = append(first, failure)
		}
	}
	return first
}
