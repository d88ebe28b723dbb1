package explore

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Schedules tries every order of tasks that deviates from the default at up to Bound steps. A
// deviation runs another ready task first.
//
// It prunes a deviation if the task's step commutes with every step that it would overtake
// (partial-order reduction by Mazurkiewicz traces). Dependence is read from the journal. Steps of
// one process depend on each other, as do a write and any other command on the same collection. The
// clock, faults, and starts and ends of processes depend on everything.
type Schedules struct {
	Bases  []Base
	Seed   uint64
	Bug    scenarios.Bug
	Bound  int // default 1
	Shard  Shard
	Found  Units // see Places.Found
	Limits Limits
}

// Orders is the result of Schedules.
type Orders struct {
	Total     int // possible deviations, over all visited runs
	Pruned    int // deviations skipped because they commute
	Runs      int
	Steps     int
	Failures  []Failure
	Undecided int // deliveries whose history could not be decided
	Exercised Exercised
	Complete  bool
	Units     Units // of a shard
}

// Run runs the search.
func (s Schedules) Run() (*Orders, error) {
	tally, all, units := newTally(s.Limits), &Unit{}, newUnitRunner(s.Shard, s.Found, s.Bug)
	var err error
	for _, base := range s.Bases {
		if err = s.explore(base, base.Plan, max(1, s.Bound), all, units, tally); err != nil {
			break
		}
	}
	orders := &Orders{
		Total: all.Total, Pruned: all.Pruned, Runs: all.Runs, Steps: all.Steps, Failures: all.failures,
		Undecided: all.Undecided, Exercised: all.Exercised, Units: units.export(),
	}
	orders.Complete, err = search.Completed(err)
	return orders, err
}

// explore runs the plan, then every deviation after the plan's last one. Each first deviation, with
// all that follow it, is a unit.
func (s Schedules) explore(base Base, plan faults.Plan, bound int, all *Unit, units *unitRunner, tally *tally) error {
	var ready []search.ChoicePoint
	subject := base.Subject(s.Bug)
	outcome, err := subject.Run(plan, s.Seed, func(step int, tasks []int) {
		ready = append(ready, search.ChoicePoint{Step: step, Tasks: tasks})
	})
	if err != nil {
		return err
	}
	all.add(outcome, failuresOf(base.Name, subject, outcome))
	if err := tally.add(outcome); err != nil || bound == 0 {
		return err
	}
	deviations, total := search.Deviations(outcome.Journal.Core(), ready, lastChoice(plan))
	all.Total += total
	all.Pruned += total - len(deviations)
	results, err := units.each(len(deviations), identity, func(i int, unit *Unit) error {
		longer := plan
		longer.Choices = append(slices.Clone(plan.Choices), deviations[i])
		return s.explore(base, longer, bound-1, unit, newUnitRunner(Shard{}, nil, s.Bug), tally)
	})
	all.merge(results)
	return err
}

func lastChoice(plan faults.Plan) int {
	if len(plan.Choices) == 0 {
		return 0
	}
	return plan.Choices[len(plan.Choices)-1].Step
}
