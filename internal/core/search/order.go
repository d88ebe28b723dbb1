package search

// The order of single faults. A budget may end the search at any time, so each run should differ
// from the earlier ones as much as it can.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
)

// callSite identifies the code behind a site, as far as it is known.
type callSite struct {
	process, point string
	code           digest.Sum
}

func callSiteOf(s Site) callSite {
	if s.Of(faultspec.Time) {
		return callSite{s.Process, "", s.Code}
	}
	return callSite{s.Process, s.Point, s.Code}
}

func (c callSite) inAnyProcess() callSite { return callSite{"", c.point, c.code} }

// FaultsAt lists the single faults at the sites. After those of the priority First, the kinds take
// turns. Each goes to every call site, in a random order, before it returns to one.
func (x *Searcher) FaultsAt(sites []Site) (all []faults.Fault) {
	var rounds [][]Site // the first visits to the call sites, the second ones, and so on
	visits := map[callSite]int{}
	for _, s := range sites {
		round := visits[callSiteOf(s)]
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		if round < maxFileVisits || !s.Of(faultspec.Files) {
			rounds[round] = append(rounds[round], s)
			visits[callSiteOf(s)]++
		}
	}
	var queues [][]faults.Fault
	source, count := Seeded(x.Seed, -1), 0
	for _, d := range injection.All() {
		var queue []faults.Fault
		for i, round := range rounds {
			first := x.faultsOf(d, round, injection.First)
			if i == 0 {
				all, first = append(all, first...), nil
			}
			queue = append(queue, shuffled(source, append(first, x.faultsOf(d, round, injection.Enumerated)...))...)
		}
		queues, count = append(queues, queue), count+len(queue)
	}
	all, count = slices.Grow(all, count), count+len(all)
	for turn := 0; len(all) < count; turn++ {
		for _, queue := range queues {
			if turn < len(queue) {
				all = append(all, queue[turn])
			}
		}
	}
	return all
}

// singles lists the faults to try alone, with the workload's first.
func (x *Searcher) singles(sites []Site) (all []faults.Fault) {
	var byPhase [3][]Site
	for _, s := range sites {
		phase := x.phases.Of(s)
		byPhase[phase] = append(byPhase[phase], s)
	}
	workload, shutdown := x.FaultsAt(byPhase[Workload]), x.FaultsAt(byPhase[Shutdown])
	if x.DoneAtShutdown {
		shutdown = firstOfEachKind(shutdown, maxInShutdown)
	}
	others := slices.Concat(x.FaultsAt(byPhase[StartUp]), shutdown)
	for ; len(workload) > workloadShare && len(others) > 0; workload, others = workload[workloadShare:], others[1:] {
		all = append(append(all, workload[:workloadShare]...), others[0])
	}
	return slices.Concat(all, workload, others)
}

// firstOfEachKind returns up to limit faults: the first of each kind, then the second, and so on.
func firstOfEachKind(all []faults.Fault, limit int) []faults.Fault {
	seen, rank := map[faults.Kind]int{}, map[faults.Fault]int{}
	for _, fault := range all {
		rank[fault] = seen[fault.Kind]
		seen[fault.Kind]++
	}
	slices.SortStableFunc(all, func(a, b faults.Fault) int { return rank[a] - rank[b] })
	return all[:min(limit, len(all))]
}
