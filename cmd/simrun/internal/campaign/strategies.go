package campaign

import (
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/explore"
)

// Strategies is the table behind --strategy, its help and its completion.
var Strategies = []struct {
	Name, Help string
	run        func(*Search) (*explored, error)
}{
	{"exhaustive", "a crash at every injection point, up to --depth crashes a run", (*Search).exhaustive},
	{"orders", "every schedule with up to --preemptions preemptions", (*Search).orders},
	{"random", "random workloads, faults and schedules", (*Search).random},
	{"pct", "random, with priority scheduling for bugs of depth --depth", (*Search).random},
	{"coverage", "random, mutating the runs that reached something new", (*Search).coverage},
	{"places", "every fault at every injection point; fails if one is missed", (*Search).places},
}

// StrategyNames lists the names in Strategies.
func StrategyNames() (names []string) {
	for _, s := range Strategies {
		names = append(names, s.Name)
	}
	return names
}

func (x *Search) exhaustive() (*explored, error) {
	depth := x.Depth
	if depth == 0 {
		depth = 2
	}
	e, err := explore.Exhaustive{Bases: x.Bases, Seed: x.Seed, Bug: BugOf(x.Mutant), Depth: depth, Shard: x.Shard, Found: x.units, Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	cells := len(explore.Cells())
	words := []string{
		fmt.Sprintf("%d crash windows in %d base runs, one for each occurrence of an injection point", e.Windows, len(x.Bases)),
		fmt.Sprintf("point × position: %d of %d", e.Singles(), cells),
	}
	if depth > 1 {
		words = append(words, fmt.Sprintf("ordered pairs of them: %d of %d; the others do not follow each other in these runs", e.Chains(2), cells*cells))
	}
	for n := 3; n <= depth; n++ {
		words = append(words, fmt.Sprintf("chains of %d: %d", n, e.Chains(n)))
	}
	if e.Same > 0 {
		words = append(words, fmt.Sprintf("%d were pruned: the process had only read since the previous window", e.Same))
	}
	if len(e.Unstruck) > 0 {
		words = append(words, fmt.Sprintf("crashes not triggered: %d", len(e.Unstruck)))
	}
	return &explored{Runs: e.Runs, Steps: e.Steps, Complete: e.Complete, Words: words, Undecided: e.Undecided, failures: e.Failures, units: e.Units}, nil
}

func (x *Search) orders() (*explored, error) {
	o, err := explore.Schedules{Bases: x.Bases, Seed: x.Seed, Bug: BugOf(x.Mutant), Bound: x.Preemptions, Shard: x.Shard, Found: x.units, Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	return &explored{Runs: o.Runs, Steps: o.Steps, Complete: o.Complete, Undecided: o.Undecided, failures: o.Failures, units: o.Units, Words: []string{
		fmt.Sprintf("schedules with up to %d preemptions: %d, of which %d only reorder commuting steps and were pruned",
			x.Preemptions, o.Total, o.Pruned),
	}}, nil
}

func (x *Search) random() (*explored, error) {
	depth := 0
	if x.Strategy == "pct" {
		if depth = x.Depth; depth == 0 {
			depth = 3
		}
	}
	search := explore.Random{Seed: x.Seed, Runs: x.Runs, Depth: depth, Shard: x.Shard, Bug: BugOf(x.Mutant), Limits: x.Limits}
	s, err := x.found(search)
	if err != nil {
		return nil, err
	}
	result := searched(s)
	result.search = s
	if depth > 0 {
		result.Words = append(result.Words, fmt.Sprintf("a bug of depth %d is found by a run with a probability of at least %.2g, for up to %d tasks and %d steps",
			depth, s.Guarantee(depth), s.Most, s.Longest))
	}
	return result, nil
}

func (x *Search) coverage() (*explored, error) {
	s, err := explore.Coverage{Seed: x.Seed, Runs: x.Runs, Bug: BugOf(x.Mutant), Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	return searched(s), nil
}

func (x *Search) places() (*explored, error) {
	r, err := explore.Places{Bases: x.Bases, Seed: x.Seed, Bug: BugOf(x.Mutant), Shard: x.Shard, Found: x.units, Limits: x.Limits}.Run()
	if err != nil {
		return nil, err
	}
	words := []string{
		fmt.Sprintf("fault × point × position: %d of %d declared, %d more listed as unreachable", r.Reached, r.Declared, r.Excused),
		branchWords(func(name string) bool { return r.Branches[name] }),
	}
	for _, place := range r.Unreached {
		words = append(words, "NOT REACHED: "+place)
	}
	for _, reason := range r.Stale {
		words = append(words, "STALE: listed as unreachable, but reached or gone: "+reason.String())
	}
	return &explored{
		Runs: r.Runs, Steps: r.Steps, Complete: r.Complete, Words: words, Undecided: r.Undecided, failures: r.Failures, units: r.Units, places: r.Places, branches: r.Branches, Closed: r.Complete && !r.Holds(),
	}, nil
}

// branchWords names the branches of recovery that were not taken, if there are any.
func branchWords(taken func(name string) bool) string {
	var missing []string
	for _, branch := range explore.Branches {
		if !taken(branch.Name) {
			missing = append(missing, branch.Name)
		}
	}
	words := fmt.Sprintf("recovery branches: %d of %d", len(explore.Branches)-len(missing), len(explore.Branches))
	if len(missing) > 0 {
		words += "; missed: " + strings.Join(missing, ", ")
	}
	return words
}

func searched(s *explore.Search) *explored {
	declared := explore.Declared()
	reached, places, branches := 0, map[string]bool{}, map[string]bool{}
	for _, branch := range explore.Branches {
		branches[branch.Name] = s.Covered.Branches[branch.Name] > 0
	}
	for _, place := range declared {
		if places[place] = s.Covered.Places[place] > 0; places[place] {
			reached++
		}
	}
	return &explored{places: places, branches: branches, Runs: s.Runs, Steps: s.Steps, Complete: s.Complete, Undecided: s.Undecided, failures: s.Failures, Words: []string{
		fmt.Sprintf("fault × point × position: %d of %d declared", reached, len(declared)),
		fmt.Sprintf("fault × state of the protocol: %d different", len(s.Covered.States)),
		branchWords(func(name string) bool { return branches[name] }),
	}}
}
