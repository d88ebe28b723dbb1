package search

// The order of single faults. A budget may end the search at any time, so each run should differ
// from the earlier ones as much as it can.

import (
	"cmp"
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

// ranks orders sites by how little they add: 0 for code that no process has run, 1 for code that
// only another process has run, 2 for a second visit, and so on.
func ranks(sites []Site) []int {
	rank, visits := make([]int, len(sites)), map[callSite]int{}
	for i, s := range sites {
		own := callSiteOf(s)
		rank[i] = visits[own] + min(1, visits[own.inAnyProcess()])
		visits[own]++
		visits[own.inAnyProcess()]++
	}
	return rank
}

// lead returns the group of a fault that is tried before the kinds take turns: a crash at each call
// site, then an error at each. It returns -1 for other faults.
func (x *Searcher) lead(c candidate, rank int) int {
	switch {
	case rank > 1:
	case c.priority == injection.FirstCrash:
		return 0
	case c.priority == injection.FirstError:
		return 1
	}
	return -1
}

// inOrder returns the leading faults first. Then the kinds take turns, each starting at another
// site, and each going to every call site before it returns to one. It overwrites the candidates.
func (x *Searcher) inOrder(candidates []candidate, sites []Site) (all []faults.Fault) {
	rank := ranks(sites)
	var leading [2][]candidate
	var queues [][]candidate // by kind; candidates of a kind are adjacent
	others := candidates[:0] // a real service has 100,000, so the queues share their memory
	for _, c := range candidates {
		if group := x.lead(c, rank[c.site]); group >= 0 {
			leading[group] = append(leading[group], c)
			continue
		}
		others = append(others, c)
		if last := len(queues) - 1; last >= 0 && queues[last][0].fault.Kind == c.fault.Kind {
			queues[last] = queues[last][:len(queues[last])+1]
		} else {
			queues = append(queues, others[len(others)-1:])
		}
	}
	all = slices.Grow(all, len(candidates))
	sort := func(queue []candidate, firstSite int) {
		turn := func(c candidate) int { return (c.site + len(sites) - firstSite%len(sites)) % len(sites) }
		slices.SortFunc(queue, func(a, b candidate) int {
			return cmp.Or(rank[a.site]-rank[b.site], a.variant-b.variant, a.try-b.try, turn(a)-turn(b))
		})
	}
	for _, group := range leading {
		sort(group, 0)
		for _, c := range group {
			all = append(all, c.fault)
		}
	}
	for i, queue := range queues {
		sort(queue, i+1)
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
