package explore

import (
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Window is an opportunity for a crash: a process, an injection point, the occurrence of that
// point, and the position around it.
type Window = search.Window

// Cell is a point with a position: what the enumeration must visit.
type Cell = search.Cell

// Windows lists every crash window of a run.
func Windows(j *journal.Journal) []Window { return search.Windows(j.Core()) }

// Cells lists every cell that the protocol declares, from the engine's table of points and the
// harness's own.
func Cells() (cells []Cell) {
	var points []string
	for _, step := range protocol.Steps() {
		points = append(points, string(step.Point))
	}
	for _, point := range append(points, protocol.UserSteps...) {
		for _, position := range search.PositionsAt(point) {
			cells = append(cells, Cell{Point: point, Position: position})
		}
	}
	return cells
}
