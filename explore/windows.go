package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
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
	return faults.Fault{
		Kind: faults.Crash, Process: w.Process, Point: w.Point, Occurrence: w.Occurrence, Position: w.Position, Span: 5 * time.Second,
	}
}

// Windows lists every crash window of a run.
func Windows(j *journal.Journal) (windows []Window) {
	counts := map[[2]string]int{} // visits, by process and point
	for i := range j.Events {
		event := &j.Events[i]
		point := ""
		switch event.Kind {
		case journal.FaultStruck:
			if fault := event.Data.(*journal.Fault); slices.Contains(protocol.UserSteps, fault.Point) && cutsOff(fault.Fault) {
				// The process reached the point, but the journal has no event for the visit.
				counts[[2]string{j.ProcessName(event.Process), fault.Point}]++
			}
			continue
		case journal.Issued:
			point = event.Data.(*journal.Command).Point
		case journal.HandlerStarted:
			point = protocol.HandlerStart
		case journal.HandlerEnded:
			point = protocol.HandlerEnd
		case journal.EffectPerformed:
			if point = protocol.Effect; event.Data.(*journal.Effect).Row {
				continue // it was issued before
			}
		default:
			continue
		}
		process := j.ProcessName(event.Process)
		counts[[2]string{process, point}]++
		for _, position := range positionsAt(point) {
			windows = append(windows, Window{process, point, counts[[2]string{process, point}], position, event.Step})
		}
	}
	return windows
}

// cutsOff reports whether the fault prevents the operation from starting.
func cutsOff(fault faults.Fault) bool {
	return fault.Position == faults.Before && (fault.Kind == faults.Crash || fault.Kind == faults.LoseCall)
}

// positionsAt lists the positions around a point: the start and the end of a handler have no reply.
func positionsAt(point string) []faults.Position {
	if point == protocol.HandlerStart || point == protocol.HandlerEnd {
		return []faults.Position{faults.Before, faults.After}
	}
	return faults.Positions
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
		for _, position := range positionsAt(point) {
			cells = append(cells, Cell{point, position})
		}
	}
	return cells
}
