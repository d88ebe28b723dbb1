package search

// The complete enumeration of crashes, for a subject whose protocol promises to survive each.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Window is an opportunity for a crash: a site, and the position around it.
type Window struct {
	Site
	Position faults.Position
}

// Windows lists every crash window of a run.
func Windows(j *journal.Journal) (all []Window) {
	for _, s := range Sites(j) {
		for _, position := range PositionsAt(s.Point) {
			all = append(all, Window{s, position})
		}
	}
	return all
}

// PositionsAt lists the positions around a point: the start and the end of a handler have no reply.
func PositionsAt(point string) []faults.Position {
	if point == eventPoints[journal.HandlerStarted] || point == eventPoints[journal.HandlerEnded] {
		return []faults.Position{faults.Before, faults.After}
	}
	return faults.Positions
}

// windows lists those that the search may crash in, with the workload's first.
func (x *Staged) windows(j *journal.Journal) []Window {
	all, phases := slices.DeleteFunc(Windows(j), func(w Window) bool { return x.spares(faults.Crash, w.Site) }), x.phases.endingAs(j)
	slices.SortStableFunc(all, func(a, b Window) int { return int(phases.Of(a.Site) - phases.Of(b.Site)) })
	return all
}

// cell is what the visits to a window have in common.
type cell struct {
	point    string
	position faults.Position
}

// firstOfEachCell returns a crash at the first window of each cell after a step.
func (x *Staged) firstOfEachCell(j *journal.Journal, after int) (all []faults.Fault) {
	seen := map[cell]bool{}
	for _, w := range x.windows(j) {
		if c := (cell{w.Point, w.Position}); w.Step > after && !seen[c] {
			seen[c], all = true, append(all, w.Crash(w.Position))
		}
	}
	return all
}

// EveryCrash is a stage that crashes in every window of the fault-free run. Later stages leave
// those crashes out. It returns how many did not fire, which happens only if runs differ.
func (x *Staged) EveryCrash() (missed int) {
	if !x.Allows(faults.Crash) {
		return 0
	}
	var all []faults.Fault
	tried := map[faults.Fault]bool{}
	for _, w := range x.windows(x.Baseline) {
		all, tried[w.Crash(w.Position)] = append(all, w.Crash(w.Position)), true
	}
	earlier := x.Runs - x.Tried[faults.Crash]
	x.EachAlone("crashes", all)
	x.Singles = slices.DeleteFunc(x.Singles, func(f faults.Fault) bool { return tried[f] })
	return x.Runs - x.Tried[faults.Crash] - earlier
}

// SecondCrashes is a stage that follows the first crash of each cell with one in each later cell.
func (x *Staged) SecondCrashes() {
	if x.Stopped() || !x.Allows(faults.Crash) {
		return
	}
	firsts := x.firstOfEachCell(x.Baseline, 0)
	pairs := make([][]Trial, len(firsts))
	x.Err = Each(len(firsts), func(i int) error {
		j, _, err := x.Run(x.trialWith(firsts[i]), Hooks{})
		if err != nil {
			return err
		}
		defer j.Recycle()
		for _, second := range x.firstOfEachCell(j, LastFaultStep(j)) {
			pairs[i] = append(pairs[i], x.trialWith(firsts[i], second))
		}
		return nil
	})
	x.stage("pairs of crashes", Enumerate(slices.Concat(pairs...)), x.Shard)
}

// LastFaultStep returns the step at which the last fault of a run fired, or 0.
func LastFaultStep(j *journal.Journal) int {
	for _, event := range slices.Backward(j.Events) {
		if event.Kind == journal.FaultStruck {
			return event.Step
		}
	}
	return 0
}
