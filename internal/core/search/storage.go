package search

// What the sites of a run say about storage.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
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

// fileSurvey has the sites at which files are read or closed, which a journal does not list.
type fileSurvey struct {
	first, afterRestart []Site // the first visits from each line, in all and in later lives
	visits              map[Visit]int
	ofLine, ofRestarted map[callSite]int
}

// Accessing is the hook of sim.Config.
func (s *Survey) Accessing(process string, life int, now time.Duration, point, line string) {
	s.files.accessing(process, life, now, point, line)
}

func (s *fileSurvey) accessing(process string, life int, now time.Duration, point, line string) {
	if s.visits == nil {
		s.visits, s.ofLine, s.ofRestarted = map[Visit]int{}, map[callSite]int{}, map[callSite]int{}
	}
	at, code := Visit{Process: process, Point: point}, callSite{process, point, digest.Sum(0).Text(line)}
	s.visits[at]++
	keep := func(sites *[]Site, counts map[callSite]int) {
		if counts[code]++; counts[code] <= maxAccessesOfLine {
			site := siteAt(process, point, s.visits[at], now)
			site.Code = code.code
			*sites = append(*sites, site)
		}
	}
	if keep(&s.first, s.ofLine); life > 1 && point == simdisk.PointRead {
		keep(&s.afterRestart, s.ofRestarted)
	}
}

// restOfLife returns the sites of a process from the run's first fault until it dies. A process
// that gives up on a failed sync has few or none.
func restOfLife(process string, j *journal.Journal) []Site {
	from := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.FaultStruck })
	if from < 0 {
		return nil
	}
	to := from
	for to < len(j.Events) && (j.Events[to].Kind != journal.ProcessDied || j.Events[to].Process != j.Events[from].Process) {
		to++
	}
	calls := slices.DeleteFunc(Calls(j), func(s Site) bool { return s.Process != process || s.Event > to })
	later := slices.DeleteFunc(slices.Clone(calls), func(s Site) bool { return s.Event < from })
	var sites []Site
	if to < len(j.Events) && j.Events[to].Data.(*journal.End).Reason == "done" {
		sites = markUnsynced(slices.DeleteFunc(exits(j), func(s Site) bool { return s.Process != process }), calls)
	}
	// A later sync may repair the loss, or a later call may acknowledge the lost write.
	if ack := slices.IndexFunc(later, func(s Site) bool { return !s.Of(faultspec.Files) }); ack >= 0 &&
		ack < len(later)-1 {
		sites = append(sites, later[ack])
	}
	return append(sites, later[max(0, len(later)-1):]...)
}
