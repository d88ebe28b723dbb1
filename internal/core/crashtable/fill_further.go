package crashtable

// The large faults and the generated workloads of a crash table. They can cost more than all its
// other runs, and a test has to fit its -timeout. So unless it asks for the full table, they get
// only time that the general search would have had.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

func (t *Filler) isFull() bool { return t.Full || t.Subject.NeedsFullTable() }

// runFurther returns the plans that it adds to those of the planner.
func (t *Filler) runFurther(table *Table, plans []Plan) []Plan {
	if !t.isFull() {
		defer t.borrowBudget()()
	}
	large := slices.DeleteFunc(slices.Clone(plans), func(plan Plan) bool { return !table.IsLarge(plan) })
	t.runAll("large faults", t.Shard, large)
	workloads := t.planner.Workloads()
	// A shard goes on from its own runs. The shards of an application must add up to its whole
	// table, so each of those runs all workloads, and its share of what follows from them.
	ofWorkloads, ofFaults := t.Shard, search.Shard{}
	if t.Subject.compares() {
		ofWorkloads, ofFaults = ofFaults, ofWorkloads
	}
	t.runAll("small workloads", ofWorkloads, workloads)
	extended := t.planner.Extend(t.reaches(workloads))
	t.runAll("faults in small workloads", ofFaults, extended)
	followUps := t.followUps(table, large)
	t.runAll("shorter large faults", search.Shard{}, followUps)
	return slices.Concat(workloads, extended, followUps)
}

// withoutSlow sets apart the faults of Subject.SlowScene.
func (t *Filler) withoutSlow(plans []Plan) (quick, slow []Plan) {
	for _, plan := range plans {
		if t.Subject.SlowScene != "" && plan.Scene == t.Subject.SlowScene && len(plan.Faults) > 0 {
			slow = append(slow, plan)
		} else {
			quick = append(quick, plan)
		}
	}
	return quick, slow
}

// runSlow returns its plans with those that follow from them.
func (t *Filler) runSlow(plans []Plan) []Plan {
	t.runAll("faults in the first start", t.Shard, plans)
	shorter := t.followUps(t.Table, plans)
	t.runAll("shorter faults in the first start", search.Shard{}, shorter)
	return slices.Concat(plans, shorter)
}

// borrowBudget gives the next stages half of the search's time. If they need more, the search
// follows all the same, and the test passes only in part.
func (t *Filler) borrowBudget() (restore func()) {
	if t.Cut != "" {
		return func() {}
	}
	t.Deadline = t.Budget.Enter(budget.Borrowing)
	return func() {
		t.Deadline = t.Budget.Enter(t.stage())
		if t.Cut != "" {
			t.Lacks = fmt.Sprintf("the crash table had used half of the search's time after %s. Options.FullTable lifts that limit.", t.Cut)
			t.Cut = ""
		}
	}
}
