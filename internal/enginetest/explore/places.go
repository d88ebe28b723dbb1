package explore

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Places injects each fault of the catalogue, alone, at every point and position that the catalogue
// and the protocol allow, in a base that reaches it. Such a combination is called a place.
//
// It is the coverage gate. A declared place that no run reaches, or a recovery branch that no run
// takes, is a bug in the declaration or in the bases, unless a Reason excuses it.
type Places struct {
	// Bases are the runs into which faults are injected. Default: Bases and GuardedBases.
	Bases []Base
	Seed  uint64
	Bug   scenarios.Bug
	// Reasons excuses places and branches from being reached. The default bases need none.
	Reasons []Reason
	Shard   Shard
	// Found, if set, holds the results of all shards. Run then merges them instead of searching.
	Found  Units
	Limits Limits
}

// Reason explains why places are unreachable. One that excuses nothing is reported as stale.
type Reason struct {
	// Places is a pattern for their names, in which * matches anything. A branch is named "recovery
	// NAME".
	Places string
	Why    string
}

// Reached is the result of Places.
type Reached struct {
	Declared  int
	Reached   int
	Excused   int
	Places    map[string]bool // every declared one, and whether it was reached
	Branches  map[string]bool // every recovery branch, and whether it was taken
	Unreached []string        // without a reason
	Stale     []Reason
	Runs      int
	Steps     int
	Undecided int
	Exercised Exercised
	Failures  []Failure
	Complete  bool  // false when a limit cut it short
	Units     Units // of a shard
}

// Holds reports whether the gate passes: everything was reached or excused, and no reason is stale.
func (r *Reached) Holds() bool { return len(r.Unreached) == 0 && len(r.Stale) == 0 }

// GuardedBases returns bases of one event that reach the points of the idempotency guards.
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

// Run runs the search. It returns an error if a base's plan is invalid.
func (x Places) Run() (*Reached, error) {
	if x.Bases == nil {
		x.Bases = slices.Concat(Bases(), GuardedBases())
	}
	tally, all := newTally(x.Limits), &Unit{Covered: NewCovered()}
	declared, units := declaredFaults(), newUnitRunner(x.Shard, x.Found, x.Bug)
	var results []*Unit
	basesAt, err := x.visits(tally, all)
	if err == nil {
		results, err = units.each(len(declared), identity, func(i int, unit *Unit) error {
			return x.try(declared[i], basesAt[declared[i].Point], tally, unit)
		})
		all.merge(results)
	}
	result := &Reached{
		Declared: len(declared), Runs: all.Runs, Steps: all.Steps, Undecided: all.Undecided,
		Exercised: all.Exercised, Failures: all.failures, Units: units.export(),
	}
	if result.Complete, err = search.Completed(err); result.Complete {
		x.judge(result, declared, results, all.Covered)
	}
	return result, err
}

// visits runs the bases, and returns those that reach each point. The empty point stands for
// notifications, which all bases have.
func (x Places) visits(tally *tally, all *Unit) (map[string][]Base, error) {
	basesAt := map[string][]Base{"": x.Bases}
	for _, base := range x.Bases {
		outcome, err := base.Subject(x.Bug).Run(base.Plan, x.Seed)
		if err != nil {
			return nil, err
		}
		all.add(outcome, nil)
		if err := tally.add(outcome); err != nil {
			return nil, err
		}
		for _, window := range Windows(outcome.Journal) {
			if bases := basesAt[window.Point]; len(bases) == 0 || bases[len(bases)-1].Name != base.Name {
				basesAt[window.Point] = append(bases, base)
			}
		}
	}
	return basesAt, nil
}

// try injects a fault into each base in turn until it fires.
func (x Places) try(fault faults.Fault, bases []Base, tally *tally, unit *Unit) error {
	unit.Covered = NewCovered()
	for _, base := range bases {
		subject, plan := base.Subject(x.Bug), base.Plan
		plan.Faults = append(slices.Clone(plan.Faults), fault)
		outcome, err := subject.Run(plan, x.Seed)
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
		name := placeName(fault.Kind, fault.Point, fault.Position)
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
