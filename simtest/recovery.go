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

// unusual lists the calls of a run that the fault-free one does not have.
func (h *hunt) unusual(j *journal.Journal) []site {
	return slices.DeleteFunc(commandSites(j), func(s site) bool {
		beyond := s.occurrence - h.usual[visit{process: s.process, point: s.point}]
		return beyond < 1 || beyond > mostUnusual
	})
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
		for _, s := range h.aftermath[probe] {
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
