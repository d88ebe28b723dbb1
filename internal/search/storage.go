package search

// What the sites of a run say about storage.

import (
	"slices"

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

// maxFileVisits bounds the sites of one line of code. A log can have thousands that are all alike.
const maxFileVisits = 16

// withStorage marks the waits and exits with something unsynced, and thins out file sites.
func withStorage(sites, waits []Site) []Site {
	for i, wait := range waits {
		for _, s := range sites {
			if s.Call && s.Process == wait.Process && s.Time <= wait.Time {
				waits[i].WasUnsynced = s.Unsynced
			}
		}
	}
	visits := map[callSite]int{}
	return slices.DeleteFunc(slices.Concat(sites, waits), func(s Site) bool {
		visits[callSiteOf(s)]++
		return s.Of(faultspec.Files) && visits[callSiteOf(s)] > maxFileVisits
	})
}
