package search

// Recovery code runs only after a fault, so it is tested least. The search finds recovery calls in
// single-fault runs, and injects a second fault at each.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// maxExtraVisits is how many visits to a point, beyond those of the fault-free run, count as
// recovery. Later ones are most likely polls.
const maxExtraVisits = 3

// aftermath is what followed a single fault.
type aftermath struct {
	recoveryCalls   []Site // calls that the fault-free run does not have
	next            Visit  // the faulted process's next call
	rereads         []Site // after a crash: where files are read again
	afterFailedSync []Site // where a power loss would show what that has dropped
}

func (x *Staged) aftermathOf(fault faults.Fault, j *journal.Journal) (after aftermath) {
	if failsSync(fault) {
		after.afterFailedSync = restOfLife(fault.Process, j)
	}
	var previous Visit
	phases := x.phases.endingAs(j)
	for _, s := range Calls(j) {
		if x.DoneAtShutdown && phases.Of(s) == Shutdown {
			break
		}
		beyond := s.Occurrence - x.baselineVisits[Visit{Process: s.Process, Point: s.Point}]
		if beyond > 0 && beyond <= maxExtraVisits {
			after.recoveryCalls = append(after.recoveryCalls, s)
		}
		if s.Process != fault.Process {
			continue
		}
		if previous == injection.VisitOf(fault) {
			after.next = s.Visit
		}
		previous = s.Visit
	}
	return after
}

// probes returns the single faults whose recovery is explored: the first ones, the first stalls,
// failed syncs, and a crash at every call. Every shard must run them all, to derive the same list
// of plans.
func (x *Staged) probes() (all []faults.Fault) {
	const maxProbes, maxStalls = 300, 100
	stalls := 0
	for i, fault := range x.Singles {
		if fault.Kind == faults.Stall {
			stalls++
		}
		if i < maxProbes || fault.Kind == faults.Stall && stalls <= maxStalls || failsSync(fault) ||
			fault.Kind == faults.Crash && fault.Position == faults.Unanswered {
			all = append(all, fault)
		}
	}
	return all
}

// recoveries injects a second fault at each recovery call, after the first fault that led to that
// call.
func (x *Staged) recoveries(limit int) {
	if limit == 0 {
		return
	}
	missing := slices.DeleteFunc(x.probes(), func(f faults.Fault) bool {
		_, known := x.aftermath[f]
		return known
	})
	x.stage("probes of other shards", x.alone(missing), Shard{})
	cause, sites := map[Visit]faults.Fault{}, []Site(nil)
	for _, probe := range x.probes() {
		for _, s := range x.aftermath[probe].recoveryCalls {
			if _, known := cause[s.Visit]; !known {
				cause[s.Visit], sites = probe, append(sites, s)
			}
		}
	}
	seconds := x.FaultsAt(sites)
	x.try("faults in recoveries", min(limit, len(seconds)), func(i int) Trial {
		second := seconds[i]
		return x.trialWith(cause[injection.VisitOf(second)], second)
	})
}

// staleCrashes crashes a process just after a delayed call. What that call recorded may be stale,
// which shows only if the process dies before it catches up.
func (x *Staged) staleCrashes(limit int) {
	var trials []Trial
	for _, probe := range x.probes() {
		if next := x.aftermath[probe].next; probe.Kind == faults.Stall && next.Point != "" && x.Allows(faults.Crash) &&
			!x.spares(faults.Crash, injection.SiteAt(next, 0)) {
			trials = append(trials, x.trialWith(probe, next.Crash(faults.Before)))
		}
	}
	x.stage("crashes after delays", Enumerate(trials[:min(limit, len(trials))]), x.Shard)
}
