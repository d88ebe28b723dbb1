package simtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

const programsRecover = "every program recovers"

// maxFailing is how long a program may keep failing once all faults are over. Under a supervisor,
// that is a way to wait for a peer or a lease.
const maxFailing = 2 * time.Minute

// checkRestarts finds a process that a fault has left failing for good, such as by a damaged file.
// A test that checks only safety would pass, since such a process does nothing wrong. A function of
// World.Go must recover only if it runs a Workload; otherwise the test passes in part.
func (w *World) checkRestarts() {
	j := w.core.Journal()
	for i, name := range j.Processes {
		restarted := w.core.Process(name).Incarnation() > 1 // which spares most runs a scan of the journal
		if !restarted || len(w.faults) == 0 || w.stopped || w.storage.Disk(name).Damaged || !failsForGood(j, i+1, maxFailing) {
			continue
		}
		own := diagnose.LastErrorOf(j, func(event int) bool { return j.Events[event].Process == i+1 })
		if slices.Contains(w.programs, name) || slices.ContainsFunc(w.scripts, func(s *script) bool { return s.process.Name() == name }) {
			what := fmt.Sprintf("%s keeps failing%s%s", name, diagnose.LastWords(j, i+1), diagnose.LastOutput(j, i+1))
			w.stopped = !w.record(finding.Violation{Property: programsRecover, What: what, Process: name})
		} else if w.violatedAt == nil && w.completed() {
			key := name + " keeps failing after a fault"
			w.warnings = append(w.warnings, notes.Note{Key: key, Text: key + ", and no invariant notices that; add one with World.Finally" + own})
		}
	}
}

// failsForGood reports whether a process is still failing, at its usual pace, when the run ends,
// and has been for at least the given time.
func failsForGood(j *journal.Journal, process int, atLeast time.Duration) bool {
	var calm, end time.Duration // when the faults are over, and when the shutdown begins
	var exits []time.Duration
	for i := range j.Events {
		event := &j.Events[i]
		if end = event.Time; event.Kind == journal.ProcessClosing {
			break
		}
		if fault, injected := search.FaultOf(event); injected {
			calm, exits = max(calm, event.Time+fault.Span.Abs()), nil
		} else if event.Kind == journal.ProcessDied && event.Process == process && event.Time >= calm {
			if event.Data.(*journal.End).Reason != world.DiedByExit {
				return false
			}
			exits = append(exits, event.Time)
		}
	}
	last := len(exits) - 1
	return last >= 2 && exits[last]-exits[0] >= atLeast && end-exits[last] <= 2*(exits[last]-exits[last-1])
}
