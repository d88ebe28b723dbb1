package explore

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Unit is the result of an independent piece of a search. A shard runs some of the units, and
// serializes them for the merge.
type Unit struct {
	Runs, Steps, Undecided int
	Exercised              Exercised `json:",omitempty"`

	Struck  bool     `json:",omitempty"` // Places: the fault fired
	Covered *Covered `json:",omitempty"` // Places

	Visited  map[string]int `json:",omitempty"` // Exhaustive: see Enumeration, as for the next two
	Same     int            `json:",omitempty"`
	Unstruck []string       `json:",omitempty"`

	// Failed is the serializable form of failures.
	Failed   []FailedRun `json:",omitempty"`
	failures []Failure
	pruned   []prunedRun // Exhaustive
}

// FailedRun holds what is needed to replay a failing run.
type FailedRun struct {
	Name string // of its failures
	Case
	Failures int // how many of its violations count, from the first
}

// Units holds the units of a search, by number.
type Units map[int]*Unit

func (u *Unit) add(outcome *Outcome, failures []Failure) {
	u.Runs, u.Steps, u.Undecided = u.Runs+1, u.Steps+outcome.Journal.Steps(), u.Undecided+outcome.Undecided
	u.Exercised.addRun(outcome.cases)
	u.failures = append(u.failures, failures...)
}

// merge adds the results of other units, in order.
func (u *Unit) merge(others []*Unit) {
	for _, other := range others {
		u.Runs, u.Steps, u.Undecided = u.Runs+other.Runs, u.Steps+other.Steps, u.Undecided+other.Undecided
		u.Same += other.Same
		u.Exercised.merge(other.Exercised)
		u.Unstruck = append(u.Unstruck, other.Unstruck...)
		u.failures = append(u.failures, other.failures...)
		if other.Covered != nil {
			u.Covered.Merge(other.Covered)
		}
		for chain, times := range other.Visited {
			u.Visited[chain] += times
		}
	}
}

// failuresOf lists all violations of a run.
func failuresOf(name string, subject Subject, outcome *Outcome) (failures []Failure) {
	for _, violation := range outcome.Violations {
		failures = append(failures, Failure{name, subject, outcome, violation})
	}
	return failures
}

// recordFailures converts failures to Failed, for serialization.
func (u *Unit) recordFailures() {
	var last *Outcome
	for _, f := range u.failures {
		if f.Outcome != last {
			last = f.Outcome
			u.Failed = append(u.Failed, FailedRun{Name: f.Name, Case: Case{last.Workload, last.Plan, last.Seed}})
		}
		u.Failed[len(u.Failed)-1].Failures++
	}
	u.failures = nil
}

// replayFailures restores failures by replaying Failed.
func (u *Unit) replayFailures(bug scenarios.Bug) error {
	for _, failed := range u.Failed {
		load := Load{failed.Workload, bug}
		outcome, err := load.Run(failed.Plan, failed.Seed)
		if err != nil {
			return err
		}
		if len(outcome.Violations) < failed.Failures {
			return fmt.Errorf("%w: a run fails in its shard, and not here: another version?\n%s", ErrShards, failed.Plan)
		}
		outcome.Journal = nil // Shrink recreates it
		u.failures = append(u.failures, failuresOf(failed.Name, load, outcome)[:failed.Failures]...)
	}
	return nil
}

// unitRunner runs the units of a search that belong to its shard. The zero value runs all.
type unitRunner struct {
	shard search.Shard
	found Units // the results of all shards; if set, nothing is left to run
	bug   scenarios.Bug
	own   Units // the shard's units; nil if the search is not sharded
	next  int   // number of the next unit
}

func newUnitRunner(shard Shard, found Units, bug scenarios.Bug) *unitRunner {
	d := &unitRunner{shard: search.Shard(shard), found: found, bug: bug}
	if shard.Of > 0 {
		d.own = Units{}
	}
	return d
}

// each runs the next n units on all cores. Units with the same part run in the same shard.
func (d *unitRunner) each(n int, part func(i int) int, work func(i int, unit *Unit) error) ([]*Unit, error) {
	units := make([]*Unit, n)
	for i := range units {
		units[i] = &Unit{}
		switch {
		case d.found != nil:
			if units[i] = d.found[d.next]; units[i] == nil {
				return nil, fmt.Errorf("%w: none has made unit %d of the search: another version?", ErrShards, d.next)
			}
		case d.own != nil && d.shard.Has(part(i)):
			d.own[d.next] = units[i]
		}
		d.next++
	}
	return units, Each(n, func(i int) error {
		switch {
		case d.found != nil:
			return units[i].replayFailures(d.bug)
		case d.shard.Has(part(i)):
			defer d.dropJournals(units[i])
			return work(i, units[i])
		}
		return nil
	})
}

// dropJournals frees the journals of a shard's failures, of which there may be thousands.
func (d *unitRunner) dropJournals(unit *Unit) {
	if d.own == nil {
		return
	}
	for _, failure := range unit.failures {
		failure.Outcome.Journal = nil
	}
}

// export returns the shard's units, ready for serialization.
func (d *unitRunner) export() Units {
	for _, unit := range d.own {
		unit.recordFailures()
	}
	return d.own
}

// identity puts each unit in a part of its own.
func identity(i int) int { return i }
