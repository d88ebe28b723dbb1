package crashtable

// The faults of the disk under an application's plain files. An embedded store gets those at its
// statements.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

func (d Deed) isOnPlainFile() bool { return d.Of(faultspec.Files) && !d.Has(operation.PartOfCall) }

// failDisk makes one change of a file fail. One plan for each line is likely: at a write that is
// the full disk, which also leaves a part of the data.
func (p *Planner) failDisk(c call) {
	known := len(p.Plans)
	if c.Point == simdisk.PointWrite {
		p.add(lostRequest, c.Site, faults.DiskFull, faults.Before, injection.RestartDelay)
	}
	p.add(lostRequest, c.Site, faults.IOError, faults.Before, 0)
	for i := known; i < len(p.Plans); i++ {
		p.Plans[i].IsLikely = !p.failedOnDisk[c.key]
		p.failedOnDisk[c.key] = true
	}
}

// afterAnswer is long enough for the last packet of an answer to reach its client.
const afterAnswer = 100 * time.Millisecond

// cutPower comes after all the work of a step, when a mere crash would lose nothing. A test that
// leaves out crashes does not expect a power loss either.
func (p *Planner) cutPower(work []Deed) {
	if !slices.ContainsFunc(work, Deed.isOnPlainFile) {
		return
	}
	last := work[len(work)-1]
	s := timeSite(p.span.Process, last.answered.Time+afterAnswer)
	if !last.Unsynced || !p.Permits(s.Crash(faults.Before), s) {
		return
	}
	for _, outcome := range []simdisk.Outcome{simdisk.NothingSurvives, simdisk.NamesSurvive} {
		fault := s.Fault(faults.PowerLoss, faults.Before)
		fault.Span = restartDelay
		fault.Count = int(outcome)
		p.addFault(crash, s, fault)
	}
}
