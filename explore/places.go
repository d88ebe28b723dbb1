package explore

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Places puts every fault of the catalogue, alone, at every place where the catalogue and the
// protocol say that it can strike, in a base that comes there. It is the gate of coverage: a
// declared place that no run reaches, and a branch of recovery that no run takes, is a mistake, of
// the declaration or of the bases, unless a reason is given.
type Places struct {
	// Bases are the runs into which the faults are put. Default: Bases and GuardedBases.
	Bases []Base
	Seed  uint64
	Bug   scenarios.Bug
	// Reasons says which places and branches need not be reached. There are none: everything that
	// is declared is within reach of the bases.
	Reasons []Reason
	Shard   Shard
	// Found, if set, is what all shards have found. It is put together, and nothing is searched.
	Found  Units
	Limits Limits
}

// Reason says why places are out of reach. One that excuses nothing is reported as stale.
type Reason struct {
	// Places is a pattern of their names, with * for anything. The name of a branch is "recovery"
	// and its own.
	Places string
	Why    string
}

// Reached is what came of it.
type Reached struct {
	Declared  int
	Reached   int
	Excused   int
	Places    map[string]bool // every declared one, and whether it was reached
	Branches  map[string]bool // every branch of recovery, and whether it was taken
	Unreached []string        // without a reason
	Stale     []Reason
	Runs      int
	Steps     int
	Undecided int
	Failures  []Failure
	Complete  bool  // false when a limit cut it short
	Units     Units // of a shard
}

// Holds tells whether the gate is open: everything was reached or excused, and every reason is
// needed.
func (r *Reached) Holds() bool { return len(r.Unreached) == 0 && len(r.Stale) == 0 }

// GuardedBases come to the points of the guards, of one event.
func GuardedBases() []Base {
	load := func(guard scenarios.Guard, work time.Duration) scenarios.Workload {
		return scenarios.Workload{
			Replicas: 2, Guard: guard, SweepEvery: 2 * time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: work}}},
		}
	}
	failing := scenarios.Workload{Replicas: 2, Guard: scenarios.Redis, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1}}}}
	rolled := failing
	rolled.Guard = scenarios.Postgres
	return []Base{
		{Name: "under Redis", Workload: load(scenarios.Redis, 0)},
		{Name: "under Redis, long", Workload: load(scenarios.Redis, 25*time.Second)},
		{Name: "under Redis, fails once", Workload: failing},
		{Name: "under PostgreSQL", Workload: load(scenarios.Postgres, 0)},
		{Name: "under PostgreSQL, fails once", Workload: rolled},
	}
}

// Run runs everything. The error says that a base's plan cannot be.
func (x Places) Run() (*Reached, error) {
	if x.Bases == nil {
		x.Bases = slices.Concat(Bases(), GuardedBases())
	}
	tally, all := newTally(x.Limits), &Unit{Covered: NewCovered()}
	declared, units := declaredFaults(), newDivision(x.Shard, x.Found, x.Bug)
	var made []*Unit
	comes, err := x.visits(tally, all)
	if err == nil {
		made, err = units.each(len(declared), itself, func(i int, unit *Unit) error {
			return x.try(declared[i], comes[declared[i].Point], tally, unit)
		})
		all.merge(made)
	}
	result := &Reached{
		Declared: len(declared), Runs: all.Runs, Steps: all.Steps, Undecided: all.Undecided, Failures: all.failures, Units: units.written(),
	}
	if result.Complete, err = search.Completed(err); result.Complete {
		x.judge(result, declared, made, all.Covered)
	}
	return result, err
}

// visits runs the bases, and says which of them come to each point. Notifications come in all of
// them.
func (x Places) visits(tally *tally, all *Unit) (map[string][]Base, error) {
	comes := map[string][]Base{"": x.Bases} // looked up only
	for _, base := range x.Bases {
		outcome, err := base.Subject(x.Bug).Run(base.Plan, x.Seed, nil)
		if err != nil {
			return nil, err
		}
		all.add(outcome, nil)
		if err := tally.add(outcome); err != nil {
			return nil, err
		}
		for _, window := range Windows(outcome.Journal) {
			if there := comes[window.Point]; len(there) == 0 || there[len(there)-1].Name != base.Name {
				comes[window.Point] = append(there, base)
			}
		}
	}
	return comes, nil
}

// try puts a fault into one base after the other until it strikes.
func (x Places) try(fault faults.Fault, bases []Base, tally *tally, unit *Unit) error {
	unit.Covered = NewCovered()
	for _, base := range bases {
		subject, plan := base.Subject(x.Bug), base.Plan
		plan.Faults = append(slices.Clone(plan.Faults), fault)
		outcome, err := subject.Run(plan, x.Seed, nil)
		if err != nil {
			return err
		}
		failures := failuresOf(base.Name+", "+fault.String(), subject, outcome)
		unit.add(outcome, failures[:min(1, len(failures))])
		unit.Covered.Add(outcome.Journal)
		if err := tally.addLast(outcome); err != nil {
			return err
		}
		if !slices.Contains(outcome.Unstruck, fault) {
			unit.Struck = true
			break
		}
	}
	return nil
}

func (x Places) judge(result *Reached, declared []faults.Fault, units []*Unit, covered *Covered) {
	used := make([]bool, len(x.Reasons))
	excused := func(name string) bool {
		excuse := slices.IndexFunc(x.Reasons, func(r Reason) bool {
			matches, err := path.Match(r.Places, name)
			return err == nil && matches
		})
		if excuse >= 0 {
			used[excuse] = true
		}
		return excuse >= 0
	}
	result.Places, result.Branches = map[string]bool{}, map[string]bool{}
	for i, fault := range declared {
		name := place(fault.Kind, fault.Point, fault.Position)
		result.Places[name] = units[i].Struck
		switch {
		case units[i].Struck:
			result.Reached++
		case excused(name):
			result.Excused++
		default:
			result.Unreached = append(result.Unreached, name)
		}
	}
	for _, branch := range Branches {
		taken := covered.Branches[branch.Name] > 0
		result.Branches[branch.Name] = taken
		if name := "recovery " + branch.Name; !taken && !excused(name) {
			result.Unreached = append(result.Unreached, name)
		}
	}
	for i, reason := range x.Reasons {
		if !used[i] {
			result.Stale = append(result.Stale, reason)
		}
	}
}

func (r Reason) String() string { return fmt.Sprintf("%s: %s", r.Places, r.Why) }
