package search

// The order of single faults. A budget may end the search at any time, so each run should differ
// from the earlier ones as much as it can.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/faultspec"
	"github.com/fencepost-sim/fencepost/internal/injection"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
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

// ranks orders visits by how little they add: code that no process has run, then code that only
// another process has run, then second visits, and so on.
func ranks(sites []Site) map[Visit]int {
	rank, visits := map[Visit]int{}, map[callSite]int{}
	for _, s := range sites {
		own := callSiteOf(s)
		anyone := callSite{"", own.point, own.code}
		rank[s.Visit] = visits[own] + min(1, visits[anyone])
		visits[own]++
		visits[anyone]++
	}
	return rank
}

// maxFirstCrashes is how many visits to a call site get their crash before any other fault is
// tried. Later visits are most likely polls, which could take the whole budget.
const maxFirstCrashes = 16

// inOrder returns a crash at every call first. Then the kinds take turns, each starting at another
// site, and each going to every call site before it returns to one.
func inOrder(candidates []candidate, sites []Site) (all []faults.Fault) {
	rankOf, rank := ranks(sites), make([]int, len(sites))
	for i, s := range sites {
		rank[i] = rankOf[s.Visit]
	}
	queues, kinds := [][]candidate{nil}, []faults.Kind{""} // the first queue has the first crashes
	for _, c := range candidates {
		kind := c.fault.Kind
		if c.priority == injection.FirstCrash && rank[c.site] <= maxFirstCrashes {
			kind = ""
		}
		if !slices.Contains(kinds, kind) {
			queues, kinds = append(queues, nil), append(kinds, kind)
		}
		i := slices.Index(kinds, kind)
		queues[i] = append(queues[i], c)
	}
	for i, queue := range queues {
		turn := func(c candidate) int { return (c.site + len(sites) - i%len(sites)) % len(sites) }
		slices.SortFunc(queue, func(a, b candidate) int {
			return cmp.Or(rank[a.site]-rank[b.site], a.variant-b.variant, a.try-b.try, turn(a)-turn(b))
		})
	}
	for _, c := range queues[0] {
		all = append(all, c.fault)
	}
	for turn := 0; len(all) < len(candidates); turn++ {
		for _, queue := range queues[1:] {
			if turn < len(queue) {
				all = append(all, queue[turn].fault)
			}
		}
	}
	return all
}
