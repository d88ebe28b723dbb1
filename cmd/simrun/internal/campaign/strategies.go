package campaign

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
)

// Strategies are the values of --strategy. Each is a preset of explore.Search.
var Strategies = search.Table[func(*Search) preset]{
	{Name: "crashes", Alias: "exhaustive", Stages: (*Search).crashes, Does: "a crash at every injection point, up to --depth crashes a run"},
	{Name: "random", Stages: (*Search).random, Does: "random workloads, faults and schedules"},
	{Name: "pct", Stages: (*Search).random, Does: "random, with priority scheduling for bugs of depth --depth"},
	{Name: "coverage", Stages: (*Search).random, Does: "random, mutating the runs that reached something new"},
	{Name: "places", Stages: (*Search).places, Does: "every fault at every injection point; fails if one is missed"},
}

// preset is a strategy, with the function that adds what it has measured to the result.
type preset struct {
	rounds   explore.Strategy
	describe func(*explore.Result, *searchResult)
}

func (x *Search) crashes() preset {
	crashes := explore.Crashes{
		Bases: x.Bases, Seed: x.Seed, Depth: cmp.Or(x.Depth, 2), Shard: x.Shard, Equivalents: x.seen != nil || x.Mutant != nil,
	}
	return preset{crashes.Rounds, func(found *explore.Result, r *searchResult) {
		cells := len(explore.Cells())
		_, windows := found.Chains(1)
		r.say("%d crash windows in %d base runs, one for each occurrence of an injection point", windows, len(x.Bases))
		r.say("point × position: %d of %d", cells-len(found.Unvisited()), cells)
		for length := 2; length <= crashes.Depth; length++ {
			if chains, _ := found.Chains(length); length == 2 {
				r.say("ordered pairs of them: %d of %d; the others do not follow each other in these runs", chains, cells*cells)
			} else {
				r.say("chains of %d: %d", length, chains)
			}
		}
		if found.Same > 0 {
			r.say("%d were pruned: the process had only read since the previous window", found.Same)
		}
		if len(found.Unstruck) > 0 {
			r.say("crashes not triggered: %d", len(found.Unstruck))
		}
	}}
}

func (x *Search) random() preset {
	random := swarm.Random(x.Seed, x.Runs)
	random.Shard, random.Guided = x.Shard, x.Strategy == "coverage"
	if x.Strategy == "pct" {
		random.Depth = cmp.Or(x.Depth, 3)
	}
	return preset{random.Rounds, func(found *explore.Result, r *searchResult) {
		r.sayCoverage(found.Covered)
		r.say("fault × state of the protocol: %d different", len(found.Covered.States))
		r.say("%s", pairSummary(found.Covered.Pairs))
		if random.Depth > 0 {
			r.say("a bug of depth %d is found by a run with a probability of at least %.2g, for up to %d tasks and %d steps",
				random.Depth, found.Guarantee(random.Depth), found.Most, found.Longest)
		}
	}}
}

func (x *Search) places() preset {
	return preset{explore.Places{Bases: x.Bases, Seed: x.Seed, Shard: x.Shard}.Rounds, func(found *explore.Result, r *searchResult) {
		if r.sayCoverage(found.Covered); !found.Complete {
			return
		}
		for _, place := range found.Covered.Unreached() {
			r.CoverageFailed = true
			r.say("NOT REACHED: %s", place)
		}
	}}
}

func (r *searchResult) say(format string, values ...any) {
	r.Summary = append(r.Summary, fmt.Sprintf(format, values...))
}

// sayCoverage records which injection points were reached, and which recovery branches were taken.
func (r *searchResult) sayCoverage(covered *explore.Covered) {
	reached := 0
	r.points, r.branches = map[string]bool{}, map[string]bool{}
	for _, branch := range explore.Branches {
		r.branches[branch.Name] = covered.Branches[branch.Name] > 0
	}
	for _, point := range explore.Declared() {
		if r.points[point] = covered.Places[point] > 0; r.points[point] {
			reached++
		}
	}
	r.say("fault × point × position: %d of %d declared", reached, len(r.points))
	r.say("%s", branchSummary(func(name string) bool { return r.branches[name] }))
}

// branchSummary counts the recovery branches taken, and names the missed ones.
func branchSummary(taken func(name string) bool) string {
	var missing []string
	for _, branch := range explore.Branches {
		if !taken(branch.Name) {
			missing = append(missing, branch.Name)
		}
	}
	lines := fmt.Sprintf("recovery branches: %d of %d", len(explore.Branches)-len(missing), len(explore.Branches))
	if len(missing) > 0 {
		lines += "; missed: " + strings.Join(missing, ", ")
	}
	return lines
}

// pairSummary counts the pairs of features that occurred in one run, and names the rarest, or the
// first few that did not.
func pairSummary(runs map[string]int) string {
	const shown = 4
	all := explore.FeaturePairs()
	missing := slices.DeleteFunc(slices.Clone(all), func(pair string) bool { return runs[pair] > 0 })
	line := fmt.Sprintf("pairs of features in one run: %d of %d", len(all)-len(missing), len(all))
	switch {
	case len(missing) > shown:
		return fmt.Sprintf("%s; missed: %s and %d more", line, strings.Join(missing[:shown], ", "), len(missing)-shown)
	case len(missing) > 0:
		return line + "; missed: " + strings.Join(missing, ", ")
	}
	rarest := slices.MinFunc(all, func(a, b string) int { return runs[a] - runs[b] })
	return fmt.Sprintf("%s; the rarest, %s, in %d runs", line, rarest, runs[rarest])
}
