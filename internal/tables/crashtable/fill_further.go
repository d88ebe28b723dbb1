package crashtable

// The large faults and the generated workloads of a crash table. They can cost more than all its
// other runs, so a quick table leaves them out.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// isFull always holds for an application, whose Focus selects among all plans.
func (t *Filler) isFull() bool { return !t.Focus.IsQuick || t.Subject.compares() }

// runFurther returns the plans that it adds to those of the planner.
func (t *Filler) runFurther(table *Table, plans []Plan) []Plan {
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
