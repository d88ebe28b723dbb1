package search

// What the sites of a run say about storage, and the faults of storage that need another before.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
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

// maxAccessesOfLine bounds those sites: a database reads thousands of pages that are all alike.
const maxAccessesOfLine = 4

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

func (x *Staged) readsMayFailAfter(f faults.Fault) bool {
	return f.Kind == faults.Crash && x.Allows(faults.ReadError) && x.Uses(f.Process, faultspec.Files)
}

// failedRereads is a stage that fails a read after a crash. Most programs read their files only
// when they start, and find none in the fault-free run.
func (x *Staged) failedRereads(limit int) {
	x.followUps("failed reads after crashes", limit, func(probe faults.Fault) []faults.Fault {
		return x.FaultsAt(x.aftermath[probe].rereads)
	})
}

// followUps is a stage that adds one of its second faults to each probe.
func (x *Staged) followUps(name string, limit int, seconds func(faults.Fault) []faults.Fault) {
	var byProbe [][]Trial
	for _, probe := range x.probes() {
		var trials []Trial
		for _, second := range seconds(probe) {
			trials = append(trials, x.trialWith(probe, second))
		}
		byProbe = append(byProbe, trials)
	}
	x.stage(name, Enumerate(x.inTurns(byProbe, limit)), x.Shard)
}

// inTurns returns up to limit trials: the first of each group, then the second, and so on. The
// groups are shuffled, since the early ones have little on their disks.
func (x *Staged) inTurns(groups [][]Trial, limit int) (all []Trial) {
	shuffle(Seeded(x.Seed, -1), groups)
	for turn := 0; len(groups) > 0 && len(all) < limit; turn++ {
		groups = slices.DeleteFunc(groups, func(group []Trial) bool { return len(group) <= turn })
		for _, group := range groups {
			all = append(all, group[turn])
		}
	}
	return all[:min(limit, len(all))]
}

func failsSync(f faults.Fault) bool { return f.Kind == faults.IOError && f.Point == simdisk.PointSync }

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

// lossesAfterFailedSyncs is a stage that cuts the power of a process which has gone on after a
// failed sync. Until then, reads still show the writes that the sync has dropped.
func (x *Staged) lossesAfterFailedSyncs(limit int) {
	x.followUps("power losses after failed syncs", limit, func(probe faults.Fault) []faults.Fault {
		return slices.DeleteFunc(x.FaultsAt(x.aftermath[probe].afterFailedSync), func(f faults.Fault) bool {
			return f.Kind != faults.PowerLoss || f.Count != int(simdisk.NamesSurvive)
		})
	})
}

// addLossAfter cuts the power soon after a sync has failed, before a process that gives up on it
// has restarted.
func (r *swarmRun) addLossAfter(sync Site) {
	at := sync.Time + injection.ShortSpan/2
	i := slices.IndexFunc(r.outages, func(o outage) bool { return o.Kind == faults.PowerLoss })
	if i >= 0 && slices.Contains(r.outages[i].targets, sync.Process) && r.afford(injection.RestartDelay) {
		r.addOutage(r.outages[i], siteAt(sync.Process, faultspec.TimePoint(at), 1, at), injection.RestartDelay)
	}
}
