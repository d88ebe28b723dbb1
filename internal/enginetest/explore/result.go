package explore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Result is what a search, a shard or a single run has found. Its JSON is what a shard writes.
type Result struct {
	Runs      int
	Steps     int // of the scheduler, over all runs
	Longest   int // steps of the longest run
	Most      int // the most tasks in one run
	Undecided int // deliveries whose history could not be decided
	Exercised Exercised
	// Covered is empty unless the strategy measures it, which takes a further pass over each run.
	Covered *Covered

	// Visited counts the sequences of crashes that were tried, by Chain. Same is how many of them
	// were not run, since they are equivalent to one that was.
	Visited map[string]int `json:",omitempty"`
	Same    int            `json:",omitempty"`
	// Unstruck lists the faults that were aimed at a step of an earlier run, and did not fire.
	Unstruck []string `json:",omitempty"`

	// Failures has every violation, those with the fewest faults first. They have no journals,
	// which can take hundreds of megabytes. Shrink recreates them.
	Failures []Failure `json:"-"`
	Failed   []FailedRun
	Complete bool // false when a limit cut it short
}

// FailedRun holds what is needed to run a failing trial again.
type FailedRun struct {
	Name string
	Case
}

func newResult() *Result {
	return &Result{Exercised: Exercised{}, Covered: NewCovered(), Visited: map[string]int{}}
}

// addRun fills in the empty result of a single run.
func (r *Result) addRun(t Trial, outcome *Outcome, bug scenarios.Bug) {
	r.Runs, r.Undecided = 1, outcome.Undecided
	r.Steps, r.Longest, r.Most = outcome.Journal.Steps(), outcome.Journal.Steps(), outcome.Journal.Tasks()
	r.Exercised.merge(outcome.exercised)
	if len(outcome.Violations) == 0 {
		return
	}
	run, kept := *outcome.Run, *outcome
	run.Journal, kept.Run = nil, &run
	for _, violation := range outcome.Violations {
		r.Failures = append(r.Failures, Failure{t.Name, Load{run.Workload, bug}, &kept, violation})
	}
	r.Failed = []FailedRun{{t.Name, t.Case}}
}

// fired reports whether the fault has fired in the run, and otherwise lists it as Unstruck.
func (r *Result) fired(name string, outcome *Outcome, fault faults.Fault) bool {
	if slices.Contains(outcome.Unstruck, fault) {
		r.Unstruck = append(r.Unstruck, fmt.Sprintf("%s: %s", name, fault))
		return false
	}
	return true
}

func (r *Result) add(other *Result) {
	r.Runs += other.Runs
	r.Steps += other.Steps
	r.Longest, r.Most = max(r.Longest, other.Longest), max(r.Most, other.Most)
	r.Undecided += other.Undecided
	r.Exercised.merge(other.Exercised)
	if other.Covered != nil {
		r.Covered.Merge(other.Covered)
	}
	for chain, times := range other.Visited {
		r.Visited[chain] += times
	}
	r.Same += other.Same
	r.Unstruck = append(r.Unstruck, other.Unstruck...)
	r.Failures = append(r.Failures, other.Failures...)
	r.Failed = append(r.Failed, other.Failed...)
}

// sort makes the result independent of the order in which runs have ended, and of their shards.
func (r *Result) sort() {
	compare := func(a, b FailedRun) int {
		if order := cmp.Or(len(a.Plan.Faults)-len(b.Plan.Faults), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Seed, b.Seed)); order != 0 {
			return order
		}
		return cmp.Compare(a.Plan.String(), b.Plan.String())
	}
	runOf := func(f Failure) FailedRun { return FailedRun{f.Name, Case{Plan: f.Outcome.Plan, Seed: f.Outcome.Seed}} }
	slices.SortStableFunc(r.Failures, func(a, b Failure) int { return compare(runOf(a), runOf(b)) })
	slices.SortFunc(r.Failed, compare)
	slices.Sort(r.Unstruck)
}

// Merge combines the results of all shards into that of an unsharded search. It runs the failing
// trials again, since a shard writes only their cases.
func Merge(shards []*Result, bug scenarios.Bug) (*Result, error) {
	whole := newResult()
	whole.Complete = true
	for _, part := range shards {
		whole.add(part)
		whole.Complete = whole.Complete && part.Complete
	}
	var trials []Trial
	for _, failed := range whole.Failed {
		trials = append(trials, Trial{Name: failed.Name, Case: failed.Case})
	}
	again, err := Search(Once(trials...), bug, Limits{})
	if err != nil {
		return nil, err
	}
	if passed := len(trials) - len(again.Failed); passed > 0 {
		return nil, fmt.Errorf("%d runs fail in their shards, and not here; merge with the build that made the shards", passed)
	}
	whole.Failures = again.Failures
	whole.sort()
	return whole, nil
}
