package search

// The injection points of a run, read from its journal.

import (
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// eventPoints names the injection points that send no command, by the event that records a visit.
var eventPoints = map[journal.Kind]string{
	journal.HandlerStarted:  "handler.start",
	journal.EffectPerformed: "effect.perform",
	journal.HandlerEnded:    "handler.end",
}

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
			prevented := data.Position == faults.Before && (data.Kind == faults.Crash || data.Kind == faults.LoseCall)
			if prevented && slices.Contains(slices.Collect(maps.Values(eventPoints)), data.Point) {
				visit(event, data.Point) // counts as a visit, although no event records it
			}
		default:
			if effect, is := data.(*journal.Effect); is && effect.Row {
				continue // already counted with its command
			}
			if point := eventPoints[event.Kind]; point != "" {
				all = append(all, visit(event, point))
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
