package search

// The injection points of a run, read from its journal.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Sites lists the calls and handler steps of a run, in order.
func Sites(j *journal.Journal) (all []Site) {
	counts := map[Visit]int{}
	visit := func(event *journal.Event, point string) Site {
		at := Visit{Process: j.ProcessName(event.Process), Point: point}
		counts[at]++
		at.Occurrence = counts[at]
		return Site{Visit: at, Step: event.Step, Task: event.Task, Time: event.Time}
	}
	lastCall := map[int]int{}  // by task: an index of all
	early := map[int]Visit{}   // by task: a visit that was counted at its fault
	acted := map[int]bool{}    // by process
	unsynced := map[int]bool{} // by process
	for i := range j.Events {
		event := &j.Events[i]
		switch data := event.Data.(type) {
		case *journal.Command:
			if data.Point != "" {
				site := visit(event, data.Point)
				site.Call, site.Op, site.Event, lastCall[event.Task] = true, data.Operation(), i, len(all)
				site.Acted, acted[event.Process] = acted[event.Process], false
				site.WasUnsynced, site.Unsynced = unsynced[event.Process], unsynced[event.Process]
				all = append(all, site)
			}
		case *journal.Reply:
			if at, known := lastCall[event.Task]; known && event.Kind == journal.Applied {
				all[at].Documents = data.Documents
			} else if known && faultspec.BackendOf(data.Point) == faultspec.Files {
				all[at].Unsynced, unsynced[event.Process] = data.Documents > 0, data.Documents > 0
			}
		case *journal.Remark:
			if at, known := lastCall[event.Task]; !known || !faultspec.Relayed(all[at].Point) { // else a store's reply
				acted[event.Process] = true
			}
		case *journal.Fault:
			// A fault may prevent the event that would record the visit.
			at, called := lastCall[event.Task]
			if _, counted := early[event.Task]; !counted && data.Position == faults.Before &&
				faultspec.BackendOf(data.Point) == faultspec.Engine && (!called || all[at].Point != data.Point) {
				early[event.Task] = visit(event, data.Point).Visit
			}
		case journal.Visitor:
			if point := data.Visited(event.Kind); point != "" {
				if counted := early[event.Task]; counted.Point == point {
					all = append(all, Site{Visit: counted, Step: event.Step, Task: event.Task, Time: event.Time})
				} else {
					all = append(all, visit(event, point))
				}
				delete(early, event.Task)
			}
		}
	}
	return all
}

// Calls lists the sites at which a command was sent.
func Calls(j *journal.Journal) []Site {
	return slices.DeleteFunc(Sites(j), func(s Site) bool { return !s.Call })
}

func siteAt(process, point string, occurrence int, at time.Duration) Site {
	return injection.SiteAt(Visit{Process: process, Point: point, Occurrence: occurrence}, at)
}

// firstNotifications is how many of a process's notifications are sites.
const firstNotifications = 4

// ProcessSites adds to Sites the start of each process, and its first notifications.
func ProcessSites(j *journal.Journal) []Site {
	all := Sites(j)
	for _, process := range j.Processes {
		all = append(all, siteAt(process, faultspec.ProcessStart, 1, 0))
		if slices.ContainsFunc(all, func(s Site) bool { return s.Process == process && s.Has(operation.Watches) }) {
			for n := range firstNotifications {
				all = append(all, siteAt(process, "", n+1, 0))
			}
		}
	}
	return all
}

// FaultOf returns the fault whose injection the event records.
func FaultOf(event *journal.Event) (fault faults.Fault, injected bool) {
	switch data := event.Data.(type) {
	case *journal.Fault:
		return data.Fault, true
	case *journal.Obstacle:
		return data.Fault, true
	}
	return fault, false
}

// Injected lists the faults that fired in a run.
func Injected(j *journal.Journal) (all []faults.Fault) {
	for i := range j.Events {
		if fault, injected := FaultOf(&j.Events[i]); injected {
			all = append(all, fault)
		}
	}
	return all
}
