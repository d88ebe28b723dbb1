package search

// What the sites of a run say about storage.

import (
	"github.com/fencepost-sim/fencepost/internal/faultspec"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// exits returns a site for each process that succeeds before the run ends.
func exits(j *journal.Journal) (all []Site) {
	for i := range j.Events {
		event := &j.Events[i]
		if event.Kind == journal.ProcessClosing {
			break
		}
		if event.Kind == journal.ProcessDied && event.Data.(*journal.End).Reason == "done" {
			all = append(all, siteAt(j.ProcessName(event.Process), faultspec.ProcessExit, 1, event.Time))
		}
	}
	return all
}

// markUnsynced marks the waits and exits at which their process has something unsynced.
func markUnsynced(waits, sites []Site) []Site {
	for i, wait := range waits {
		for _, s := range sites {
			if s.Call && s.Process == wait.Process && s.Time <= wait.Time {
				waits[i].WasUnsynced = s.Unsynced
			}
		}
	}
	return waits
}
