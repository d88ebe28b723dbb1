package explore

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/journal"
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

// Cell is the window's point and position.
func (w Window) Cell() Cell { return Cell{w.Point, w.Position} }

// Crash is the fault that kills the process there, and restarts it 5 s later.
func (w Window) Crash() faults.Fault {
	return search.Visit{Process: w.Process, Point: w.Point, Occurrence: w.Occurrence}.Crash(w.Position)
}

// Windows lists every crash window of a run.
func Windows(j *journal.Journal) (windows []Window) {
	for _, w := range search.Windows(j) {
		windows = append(windows, Window{w.Process, w.Point, w.Occurrence, w.Position, w.Step})
	}
	return windows
}

// Cell is a point with a position: what the enumeration must visit.
type Cell struct {
	Point    string
	Position faults.Position
}

// Cells lists every cell that the protocol declares, from the engine's table of points and the
// harness's own.
func Cells() (cells []Cell) {
	var points []string
	for _, step := range protocol.Steps() {
		points = append(points, string(step.Point))
	}
	for _, point := range append(points, protocol.UserSteps...) {
		for _, position := range search.PositionsAt(point) {
			cells = append(cells, Cell{point, position})
		}
	}
	return cells
}
