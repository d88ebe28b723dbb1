package campaign

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

// Strategies are the values of --strategy.
var Strategies = search.Table[func(*Search) (*searchResult, error)]{
	{Name: "crashes", Alias: "exhaustive", Stages: (*Search).crashes, Does: "a crash at every injection point, up to --depth crashes a run"},
	{Name: "random", Stages: (*Search).random, Does: "random workloads, faults and schedules"},
	{Name: "pct", Stages: (*Search).random, Does: "random, with priority scheduling for bugs of depth --depth"},
	{Name: "coverage", Stages: (*Search).coverage, Does: "random, mutating the runs that reached something new"},
	{Name: "places", Stages: (*Search).places, Does: "every fault at every injection point; fails if one is missed"},
}

func (x *Search) crashes() (*searchResult, error) {
	depth := cmp.Or(x.Depth, 2)
	e, err := explore.Exhaustive{
		Bases: x.Bases, Seed: x.Seed, Bug: BugOf(x.Mutant), Depth: depth, Shard: x.Shard, Found: x.units, Limits: x.Limits,
	}.Run()
	if err != nil {
		return nil, err
	}
	cells := len(explore.Cells())
	lines := []string{
		fmt.Sprintf("%d crash windows in %d base runs, one for each occurrence of an injection point", e.Windows, len(x.Bases)),
		fmt.Sprintf("point × position: %d of %d", e.Singles(), cells),
	}
	if depth > 1 {
		lines = append(lines, fmt.Sprintf(
			"ordered pairs of them: %d of %d; the others do not follow each other in these runs", e.Chains(2), cells*cells))
	}
	for n := 3; n <= depth; n++ {
		lines = append(lines, fmt.Sprintf("chains of %d: %d", n, e.Chains(n)))
	}
	if e.Same > 0 {
		lines = append(lines, fmt.Sprintf("%d were pruned: the process had only read since the previous window", e.Same))
	}
	if len(e.Unstruck) > 0 {
		lines = append(lines, fmt.Sprintf("crashes not triggered: %d", len(e.Unstruck)))
	}
	return &searchResult{
		Runs: e.Runs, Steps: e.Steps, Complete: e.Complete, Summary: lines, Undecided: e.Undecided,
		Exercised: e.Exercised, failures: e.Failures, units: e.Units,
	}, nil
}

func (x *Search) random() (*searchResult, error) {
	depth := 0
	if x.Strategy == "pct" {
		depth = cmp.Or(x.Depth, 3)
	}
	random := explore.Random{Seed: x.Seed, Runs: x.Runs, Depth: depth, Shard: x.Shard, Bug: BugOf(x.Mutant), Limits: x.Limits}
	s, err := x.runOrMerge(random)
	if err != nil {
		return nil, err
	}
	result := newSearchResult(s)
	result.search = s
	if depth > 0 {
		result.Summary = append(result.Summary, fmt.Sprintf(
			"a bug of depth %d is found by a run with a probability of at least %.2g, for up to %d tasks and %d steps",
			depth, s.Guarantee(depth), s.Most, s.Longest))
	}
	return result, nil
}

func (x *Search) coverage() (*searchResult, error) {
	s, err := explore.Coverage{Seed: x.Seed, Runs: x.Runs, Bug: BugOf(x.Mutant), Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	return newSearchResult(s), nil
}

func (x *Search) places() (*searchResult, error) {
	r, err := explore.Places{Bases: x.Bases, Seed: x.Seed, Bug: BugOf(x.Mutant), Shard: x.Shard, Found: x.units, Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	lines := []string{
		fmt.Sprintf("fault × point × position: %d of %d declared, %d more listed as unreachable", r.Reached, r.Declared, r.Excused),
		branchSummary(func(name string) bool { return r.Branches[name] }),
	}
	for _, point := range r.Unreached {
		lines = append(lines, "NOT REACHED: "+point)
	}
	for _, reason := range r.Stale {
		lines = append(lines, "STALE: listed as unreachable, but reached or gone: "+reason.String())
	}
	return &searchResult{
		Runs: r.Runs, Steps: r.Steps, Complete: r.Complete, Summary: lines, Undecided: r.Undecided, failures: r.Failures,
		Exercised: r.Exercised, units: r.Units, points: r.Places, branches: r.Branches, CoverageFailed: r.Complete && !r.Holds(),
	}, nil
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

func newSearchResult(s *explore.Search) *searchResult {
	declared := explore.Declared()
	reached, points, branches := 0, map[string]bool{}, map[string]bool{}
	for _, branch := range explore.Branches {
		branches[branch.Name] = s.Covered.Branches[branch.Name] > 0
	}
	for _, point := range declared {
		if points[point] = s.Covered.Places[point] > 0; points[point] {
			reached++
		}
	}
	return &searchResult{
		points: points, branches: branches, Runs: s.Runs, Steps: s.Steps, Complete: s.Complete,
		Undecided: s.Undecided, Exercised: s.Exercised, failures: s.Failures,
		Summary: []string{
			fmt.Sprintf("fault × point × position: %d of %d declared", reached, len(declared)),
			fmt.Sprintf("fault × state of the protocol: %d different", len(s.Covered.States)),
			branchSummary(func(name string) bool { return branches[name] }),
			pairSummary(s.Covered.Pairs),
		},
	}
}
