package search

// The order of single faults. A budget may end the search at any time, so each run should differ
// from the earlier ones as much as it can.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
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

// inOrder begins with the tries that are marked First. Then the kinds take turns, and each goes to
// every call site before it returns to one. It overwrites the candidates.
func inOrder(candidates []candidate, sites []Site) (all []faults.Fault) {
	visit, visits := make([]int, len(sites)), map[callSite]int{}
	for i, s := range sites {
		visit[i] = visits[callSiteOf(s)]
		visits[callSiteOf(s)]++
	}
	all = slices.Grow(all, len(candidates))
	others := candidates[:0]
	for _, c := range candidates {
		if c.first && visit[c.site] == 0 {
			all = append(all, c.fault)
		} else {
			others = append(others, c)
		}
	}
	queues := runsOf(others, sameKind)
	for _, queue := range queues {
		slices.SortFunc(queue, func(a, b candidate) int {
			return cmp.Or(visit[a.site]-visit[b.site], a.variant-b.variant, a.try-b.try, a.site-b.site)
		})
	}
	for turn := 0; len(all) < len(candidates); turn++ {
		for _, queue := range queues {
			if turn < len(queue) {
				all = append(all, queue[turn].fault)
			}
		}
	}
	return all
}

// singles lists the faults to try alone, with the workload's first.
func (x *Searcher) singles(sites []Site) (all []faults.Fault) {
	var byPhase [3][]Site
	var visits [3]map[callSite]int
	for _, s := range sites {
		phase := x.phases.Of(s)
		if visits[phase] == nil {
			visits[phase] = map[callSite]int{}
		}
		if visits[phase][callSiteOf(s)]++; !s.Of(faultspec.Files) || visits[phase][callSiteOf(s)] <= maxFileVisits {
			byPhase[phase] = append(byPhase[phase], s)
		}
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
