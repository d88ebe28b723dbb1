package crashtable

// The order of an application's plans. It decides when a bug is found, and never whether.

import (
	"slices"
	"strings"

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
	case p.span.Effort == Held, p.span.Effort == HeldJobs, column == abort:
		return true
	case p.span.Effort == PowerLoss:
		return fault.Count == int(simdisk.NothingSurvives)
	case p.span.Effort == LastTry:
		return isWrite && column == lostRequest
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

// startSample bounds the likely plans at the calls of the start, and again those at its files and
// loops. A migration has hundreds of writes, and seldom a finding that matters.
const startSample = 6

// firstRound is how many plans of each column every step gets, before any step gets more.
const firstRound = 4

func (p Plan) hitsStart() bool {
	return len(p.Faults) > 0 && slices.Contains(p.Steps, outcome.TheStart)
}

// sampleStart leaves only a few plans of the start likely. The whole table still has the others.
func sampleStart(plans []Plan) {
	var all []*Plan
	for i := range plans {
		if plans[i].IsLikely && plans[i].hitsStart() {
			all = append(all, &plans[i])
		}
	}
	for i, plan := range all {
		plan.IsLikely = isInSample(i, len(all), startSample)
	}
}

// isInSample spreads a sample of two or more evenly from the first index to the last.
func isInSample(index, count, size int) bool {
	if count <= size || index == 0 {
		return true
	}
	return index*(size-1)/(count-1) > (index-1)*(size-1)/(count-1)
}

// likelyRounds divides the likely plans. Each part goes column by column.
func (t *Table) likelyRounds(plans []Plan) (first, rest, start []Plan) {
	type share struct{ steps, column string }
	shareOf := func(plan Plan) share { return share{strings.Join(plan.Steps, "\n"), t.Cells[plan.Cell].Fault} }
	turnOf := func(plan Plan) int { return slices.Index(likelyColumns, t.Cells[plan.Cell].Fault) }
	plans = slices.DeleteFunc(slices.Clone(plans), func(plan Plan) bool { return !plan.IsLikely })
	slices.SortStableFunc(plans, func(a, b Plan) int { return turnOf(a) - turnOf(b) })
	counts, seen := map[share]int{}, map[share]int{}
	for _, plan := range plans {
		counts[shareOf(plan)]++
	}
	for _, plan := range plans {
		own := shareOf(plan)
		switch {
		case plan.hitsStart():
			start = append(start, plan)
		case isInSample(seen[own], counts[own], firstRound):
			first = append(first, plan)
		default:
			rest = append(rest, plan)
		}
		seen[own]++
	}
	return first, rest, start
}

func (t *Filler) runLikely() {
	plans, _ := t.withoutSlow(t.planner.Plans)
	first, rest, start := t.Table.likelyRounds(plans)
	if t.selection.isOfRace() {
		t.runDeferred(true)
		t.runAll("likely plans", t.Shard, first)
	} else {
		t.runAll("likely plans", t.Shard, first)
		t.runDeferred(true)
	}
	t.runAll("further likely plans", t.Shard, slices.Concat(rest, start))
	t.selection.isPastLikely = true
	if t.Failed {
		t.selection.failFast()
	}
}
