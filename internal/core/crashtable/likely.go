package crashtable

// The order of an application's plans. It decides when a bug is found, and never whether.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// isLikely holds for a race, an abort, and the four plain faults at a write. Longer and larger
// faults seldom show a bug that these do not.
func (p *Planner) isLikely(column string, s search.Site, fault faults.Fault) bool {
	isWrite := s.Call && s.MayChange() && !s.Of(faultspec.Network)
	switch {
	case p.span.Effort == Held, column == abort:
		return true
	case p.span.Effort == Racing:
		return fault.Kind == faults.Stall && fault.Span == history.BriefStall
	case s.Has(operation.PartOfCall) && s.Point != simdisk.PointSync: // a commit writes many pages
		return false
	case p.span.Repeats, p.span.Window == otherWorkloads:
		return false
	case p.span.Shape == Starting:
		return isWrite && column == crash
	}
	return isWrite && slices.Contains([]string{crash, sigterm, lostRequest, lostReply}, column)
}

// likelyColumns begins with the failed call: it is an ordinary cause, and shows a swallowed error
// and most crash windows too. The races follow the crashes, since a long job has hundreds of them.
var likelyColumns = []string{lostRequest, abort, crash, stall, lostReply, sigterm}

// runLikely goes column by column. The start of a program seldom has a finding that matters.
func (t *Filler) runLikely() {
	plans, _ := t.withoutSlow(t.planner.Plans)
	plans = slices.DeleteFunc(plans, func(plan Plan) bool { return !plan.IsLikely })
	turnOf := func(plan Plan) int {
		if slices.Contains(plan.Steps, outcome.TheStart) {
			return len(likelyColumns)
		}
		return slices.Index(likelyColumns, t.Table.Cells[plan.Cell].Fault)
	}
	slices.SortStableFunc(plans, func(a, b Plan) int { return turnOf(a) - turnOf(b) })
	if t.selection.isOfRace() {
		t.runDeferred(true)
		t.runAll("likely plans", t.Shard, plans)
	} else {
		t.runAll("likely plans", t.Shard, plans)
		t.runDeferred(true)
	}
	t.selection.isPastLikely = true
	if t.Failed {
		t.selection.failFast()
	}
}
