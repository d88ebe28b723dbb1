package search

// The complete enumeration of crashes, for a subject whose protocol promises to survive each.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Window is an opportunity for a crash: a process, an injection point, the occurrence of that
// point, and the position around it.
type Window struct {
	Process    string
	Point      string
	Occurrence int
	Position   faults.Position
	Step       int // of the run in which it was found
}

// Cell is a point with a position: what the enumeration must visit.
type Cell struct {
	Point    string
	Position faults.Position
}

// Cell is the window's point and position.
func (w Window) Cell() Cell { return Cell{w.Point, w.Position} }

// Crash is the fault that kills the process there, and restarts it 5 s later.
func (w Window) Crash() faults.Fault {
	return Visit{Process: w.Process, Point: w.Point, Occurrence: w.Occurrence}.Crash(w.Position)
}

// Windows lists every crash window of a run.
func Windows(j *journal.Journal) []Window { return windowsAt(Sites(j)) }

func windowsAt(sites []Site) (all []Window) {
	for _, s := range sites {
		for _, position := range PositionsAt(s.Point) {
			all = append(all, Window{s.Process, s.Point, s.Occurrence, position, s.Step})
		}
	}
	return all
}

// PositionsAt lists the positions around a point: the start and the end of a handler have no reply.
func PositionsAt(point string) []faults.Position {
	if point == faultspec.HandlerStart || point == faultspec.HandlerEnd {
		return []faults.Position{faults.Before, faults.After}
	}
	return faults.Positions
}

// windows lists those that the search may crash in, with the workload's first.
func (x *Searcher) windows(j *journal.Journal) []Window {
	sites, phases := slices.DeleteFunc(Sites(j), func(s Site) bool { return !x.permits(s.Crash(faults.Before), s) }), x.phases.endingAs(j)
	slices.SortStableFunc(sites, func(a, b Site) int { return int(phases.Of(a) - phases.Of(b)) })
	return windowsAt(sites)
}

// FirstOfEachCell returns the windows with which a chain of crashes goes on after a step. Trying
// every occurrence there too would multiply the runs by their length.
func FirstOfEachCell(windows []Window, after int) (first []Window) {
	seen := map[Cell]bool{}
	for _, w := range windows {
		if w.Step > after && !seen[w.Cell()] {
			seen[w.Cell()], first = true, append(first, w)
		}
	}
	return first
}

// EveryCrash crashes in every window of the fault-free run. The sequence leaves
// those crashes out. It returns how many did not fire, which happens only if runs differ.
func (x *Searcher) EveryCrash() (missed int) {
	var all []faults.Fault
	tried := map[faults.Fault]bool{}
	for _, w := range x.windows(x.Baseline) {
		all, tried[w.Crash()] = append(all, w.Crash()), true
	}
	if len(all) == 0 {
		return 0
	}
	earlier := x.Runs - x.Tried[all[0].Kind]
	x.interleave(x.alone("crashes", all))
	x.Singles = slices.DeleteFunc(x.Singles, func(f faults.Fault) bool { return tried[f] })
	return x.Runs - x.Tried[all[0].Kind] - earlier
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
