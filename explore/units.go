package explore

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Unit is what one unit of a search came to: work that stands for itself. One machine can make some
// units of a search, and write them down for the one that puts all together.
type Unit struct {
	Runs, Steps, Undecided int

	Struck  bool     `json:",omitempty"` // Places: the fault did
	Covered *Covered `json:",omitempty"` // Places

	Total, Pruned int `json:",omitempty"` // Schedules: see Orders

	Visited  map[string]int `json:",omitempty"` // Exhaustive: see Enumeration, as for the next two
	Same     int            `json:",omitempty"`
	Unstruck []string       `json:",omitempty"`

	// Failed is what is written down of failures.
	Failed   []FailedRun `json:",omitempty"`
	failures []Failure
	ended    []endedEarly // Exhaustive
}

// FailedRun is a run that can be made again.
type FailedRun struct {
	Name string // of its failures
	Case
	Failures int // as many of its violations, from the first
}

// Units are those of a search, by number.
type Units map[int]*Unit

// add takes in a run.
func (u *Unit) add(outcome *Outcome, failures []Failure) {
	u.Runs, u.Steps, u.Undecided = u.Runs+1, u.Steps+outcome.Journal.Steps(), u.Undecided+outcome.Undecided
	u.failures = append(u.failures, failures...)
}

// merge takes in what others came to, in order.
func (u *Unit) merge(others []*Unit) {
	for _, other := range others {
		u.Runs, u.Steps, u.Undecided = u.Runs+other.Runs, u.Steps+other.Steps, u.Undecided+other.Undecided
		u.Total, u.Pruned, u.Same = u.Total+other.Total, u.Pruned+other.Pruned, u.Same+other.Same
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

// writeDown puts what is needed to make the runs again that failed in the place of the failures.
func (u *Unit) writeDown() {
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

// readAgain makes the runs again that failed.
func (u *Unit) readAgain(bug scenarios.Bug) error {
	for _, failed := range u.Failed {
		load := Load{failed.Workload, bug}
		outcome, err := load.Run(failed.Plan, failed.Seed, nil)
		if err != nil {
			return err
		}
		if len(outcome.Violations) < failed.Failures {
			return fmt.Errorf("%w: a run fails in its shard, and not here: another version?\n%s", ErrShards, failed.Plan)
		}
		outcome.Journal = nil // Shrink writes it again
		u.failures = append(u.failures, failuresOf(failed.Name, load, outcome)[:failed.Failures]...)
	}
	return nil
}

// division says which units of a search are made here. Those of the zero value are all.
type division struct {
	shard search.Shard
	found Units // by all shards: nothing is left to be made
	bug   scenarios.Bug
	made  Units // by the shard; nil if there is none
	next  int   // number of the next unit
}

func newDivision(shard Shard, found Units, bug scenarios.Bug) *division {
	d := &division{shard: search.Shard(shard), found: found, bug: bug}
	if shard.Of > 0 {
		d.made = Units{}
	}
	return d
}

// each makes the next n units on all cores. part says which units must be made by the same machine.
func (d *division) each(n int, part func(i int) int, work func(i int, unit *Unit) error) ([]*Unit, error) {
	units := make([]*Unit, n)
	for i := range units {
		units[i] = &Unit{}
		switch {
		case d.found != nil:
			if units[i] = d.found[d.next]; units[i] == nil {
				return nil, fmt.Errorf("%w: none has made unit %d of the search: another version?", ErrShards, d.next)
			}
		case d.made != nil && d.shard.Has(part(i)):
			d.made[d.next] = units[i]
		}
		d.next++
	}
	return units, Each(n, func(i int) error {
		switch {
		case d.found != nil:
			return units[i].readAgain(d.bug)
		case d.shard.Has(part(i)):
			defer d.forget(units[i])
			return work(i, units[i])
		}
		return nil
	})
}

// forget lets a shard go on without the journals of what has failed: there may be thousands.
func (d *division) forget(unit *Unit) {
	if d.made == nil {
		return
	}
	for _, failure := range unit.failures {
		failure.Outcome.Journal = nil
	}
}

// written is what a shard has made, ready to be written down.
func (d *division) written() Units {
	for _, unit := range d.made {
		unit.writeDown()
	}
	return d.made
}

// itself is the part of a unit that needs no other.
func itself(i int) int { return i }
