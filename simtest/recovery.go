package simtest

// Recovery code runs only after a fault, so it is tested least. The search finds its calls in the
// runs of single faults, and injects a second fault at each.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// maxExtraVisits is how many visits to a point, beyond those of the fault-free run, count as
// recovery. Later ones are most likely polls.
const maxExtraVisits = 3

// aftermath is what followed a single fault.
type aftermath struct {
	recoveryCalls []site // calls that the fault-free run does not have
	next          visit  // the faulted process's next call
}

func (h *searcher) aftermathOf(fault faults.Fault, j *journal.Journal) (after aftermath) {
	var previous visit
	for _, s := range commandSites(j) {
		if beyond := s.occurrence - h.baselineVisits[visit{process: s.process, point: s.point}]; beyond > 0 && beyond <= maxExtraVisits {
			after.recoveryCalls = append(after.recoveryCalls, s)
		}
		if s.process != fault.Process {
			continue
		}
		if previous == (visit{fault.Process, fault.Point, fault.Occurrence}) {
			after.next = s.visit
		}
		previous = s.visit
	}
	return after
}

// probes returns the single faults whose recoveries are searched: the first maxProbes, and a crash
// at every call. Every shard must run them all, to derive the same list of plans.
func (h *searcher) probes() (all []faults.Fault) {
	const maxProbes = 300
	for i, fault := range h.singleFaults {
		if i < maxProbes || fault.Kind == faults.Crash && fault.Position == faults.Unanswered {
			all = append(all, fault)
		}
	}
	return all
}

// recoveries injects a second fault at each recovery call, after the first fault that led to that
// call.
func (h *searcher) recoveries(limit int) {
	if limit == 0 {
		return
	}
	missing := slices.DeleteFunc(h.probes(), func(f faults.Fault) bool {
		_, known := h.aftermath[f]
		return known
	})
	h.stage("probes of other shards", h.each(missing), search.Shard{})
	cause, sites := map[visit]faults.Fault{}, []site(nil)
	for _, probe := range h.probes() {
		for _, s := range h.aftermath[probe].recoveryCalls {
			if _, known := cause[s.visit]; !known {
				cause[s.visit], sites = probe, append(sites, s)
			}
		}
	}
	seconds := h.faultsAt(sites)
	h.try("faults in recoveries", min(limit, len(seconds)), func(i int) search.Trial {
		second := seconds[i]
		return h.trialWith(cause[visit{second.Process, second.Point, second.Occurrence}], second)
	})
}

// staleCrashes crashes a process just after a delayed call. What that call recorded may be stale,
// which shows only if the process dies before it catches up.
func (h *searcher) staleCrashes(limit int) {
	var trials []search.Trial
	for _, probe := range h.probes() {
		if next := h.aftermath[probe].next; probe.Kind == faults.Stall && next.point != "" && h.options.allows(faults.Crash) {
			trials = append(trials, h.trialWith(probe, faults.Fault{
				Kind: faults.Crash, Process: next.process, Point: next.point, Occurrence: next.occurrence,
				Position: faults.Before, Span: restartDelay,
			}))
		}
	}
	h.stage("crashes after delays", search.Enumerate(trials[:min(limit, len(trials))]), h.shard)
}
