package simtest

// Recovery code runs only after a fault, so it is tested least. The search finds its calls in the
// runs of single faults, and injects a second fault at each.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// mostUnusual is how many visits to a point count beyond those of the fault-free run. Later ones
// are most likely polls.
const mostUnusual = 3

// aftermath is what followed a single fault.
type aftermath struct {
	unusual []site // calls that the fault-free run does not have
	next    visit  // of the same process
}

func (h *hunt) aftermathOf(fault faults.Fault, j *journal.Journal) (after aftermath) {
	var previous visit
	for _, s := range commandSites(j) {
		if beyond := s.occurrence - h.usual[visit{process: s.process, point: s.point}]; beyond > 0 && beyond <= mostUnusual {
			after.unusual = append(after.unusual, s)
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

// probes are the single faults whose recoveries are searched: the most telling ones, and a crash at
// every call. Every shard has to run them, to arrive at the same list of plans.
func (h *hunt) probes() (all []faults.Fault) {
	const mostTelling = 300
	for i, fault := range h.alone {
		if i < mostTelling || fault.Kind == faults.Crash && fault.Position == faults.Unanswered {
			all = append(all, fault)
		}
	}
	return all
}

// recoveries pairs each fault in a recovery with the first fault that led there.
func (h *hunt) recoveries(most int) {
	if most == 0 {
		return
	}
	missing := slices.DeleteFunc(h.probes(), func(f faults.Fault) bool {
		_, known := h.aftermath[f]
		return known
	})
	h.stage("probes of other shards", h.each(missing), search.Shard{})
	cause, sites := map[visit]faults.Fault{}, []site(nil)
	for _, probe := range h.probes() {
		for _, s := range h.aftermath[probe].unusual {
			if _, known := cause[s.visit]; !known {
				cause[s.visit], sites = probe, append(sites, s)
			}
		}
	}
	seconds := h.singles(sites)
	h.try("faults in recoveries", min(most, len(seconds)), func(i int) search.Trial {
		second := seconds[i]
		return h.with(cause[visit{second.Process, second.Point, second.Occurrence}], second)
	})
}

// staleCrashes kills a process just after a delayed call. What it has recorded then may be out of
// date, which shows only if it dies before it catches up.
func (h *hunt) staleCrashes(most int) {
	var trials []search.Trial
	for _, probe := range h.probes() {
		if next := h.aftermath[probe].next; probe.Kind == faults.Stall && next.point != "" && h.options.allows(faults.Crash) {
			trials = append(trials, h.with(probe, faults.Fault{
				Kind: faults.Crash, Process: next.process, Point: next.point, Occurrence: next.occurrence,
				Position: faults.Before, Span: restart,
			}))
		}
	}
	h.stage("crashes after delays", search.Enumerate(trials[:min(most, len(trials))]), h.shard)
}
