package search

// The named strategies, which try one kind of plan in place of the standard sequence.

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
)

// Named is a strategy that users can choose. Each subject has its own function in Stages.
type Named[Func any] struct {
	Name   string
	Alias  string // another name, which gate files may have
	Does   string // for help
	Stages Func
}

// Table lists the strategies for one kind of subject. The engine's are in simrun, because they also
// choose workloads, and its "exhaustive" is another strategy than a test's.
type Table[Func any] []Named[Func]

// Names lists the names of the strategies, followed by their aliases.
func (t Table[Func]) Names() (names []string) {
	var aliases []string
	for _, n := range t {
		if names = append(names, n.Name); n.Alias != "" {
			aliases = append(aliases, n.Alias)
		}
	}
	return append(names, aliases...)
}

// ByName returns the strategy with the name or alias, or the zero value if there is none.
func (t Table[Func]) ByName(name string) (none Named[Func]) {
	for _, n := range t {
		if name != "" && (name == n.Name || name == n.Alias) {
			return n
		}
	}
	return none
}

// Names and ByName are those of the strategies with which our tests try one kind of plan.
var Names, ByName = strategies.Names, strategies.ByName

// runs is the number of random plans.
var strategies = Table[func(x *Searcher, runs int)]{
	{Name: "random", Stages: func(x *Searcher, runs int) { x.only("random plans", x.space().Random(runs)) }},
	// Up to three ordering constraints cover nearly all bugs.
	{Name: "pct", Stages: func(x *Searcher, runs int) { x.only("PCT schedules", x.space().PCT(runs, 3, x.Baseline.Steps())) }},
	{Name: "coverage", Stages: (*Searcher).guided},
	{Name: "swarm", Stages: func(x *Searcher, runs int) {
		x.only(manyFaults, Strategy[Trial]{Count: runs, Case: x.newSwarm().trial})
	}},
	{Name: "places", Stages: func(x *Searcher, _ int) { x.Standard(0) }},
}

func (x *Searcher) only(name string, s Strategy[Trial]) {
	random := &source{name: name, weight: 1, quota: s.Count, trial: s.Case}
	if x.Long {
		random.extra = Endless
	}
	x.interleave(random)
}

// guided mutates the plans that have led to new sequences of calls.
func (x *Searcher) guided(runs int) {
	if len(x.Singles) == 0 { // there is no fault to mutate with
		x.only("random plans", x.space().Random(runs))
		return
	}
	strategy, seen, number := x.space().Guided(runs), map[digest.Sum]bool{}, x.Shard.Number
	s := &source{name: "coverage-guided plans", weight: 1}
	s.adaptive = func() func() Trial {
		if number >= runs && !x.Long {
			return nil
		}
		return func() Trial {
			defer func() { number += max(1, x.Shard.Of) }()
			return strategy.Case(number)
		}
	}
	s.observe = func(trial Trial, _ *Hooks) func(*journal.Journal) func() {
		return func(j *journal.Journal) func() {
			reached := features(j)
			return func() {
				known := len(seen)
				for _, feature := range reached {
					seen[feature] = true
				}
				if len(seen) > known {
					strategy.Learn(trial)
				}
			}
		}
	}
	if x.interleave(s); x.Long {
		x.Cut = "" // only the budget ends it
	}
}

// features returns the coverage of a run: a digest of every three consecutive replies or faults of
// a process.
func features(j *journal.Journal) (all []digest.Sum) {
	recent := make([][3]int64, len(j.Processes)+1)
	for i := range j.Events {
		event, step := &j.Events[i], digest.Sum(0)
		switch data := event.Data.(type) {
		case *journal.Reply:
			step = step.Text(data.Point).Numbers(min(data.Documents, 2), int64(min(len(data.Error), 1)))
		case *journal.Fault:
			step = step.Text(string(data.Kind))
		default:
			continue
		}
		last := &recent[event.Process]
		*last = [3]int64{last[1], last[2], int64(step)}
		all = append(all, digest.Sum(0).Numbers(last[:]...))
	}
	return all
}

func (x *Searcher) space() Space[Trial] {
	return Trials(x.Seed, func(source Source) faults.Plan {
		var all []faults.Fault
		for range min(len(x.Singles), source.Below(4, "faults")) {
			fault := x.randomFault(source)
			fault.Occurrence += source.Below(len(all)+1, "later") // retries add visits
			all = append(all, fault)
		}
		return x.varied(source, all).Plan
	}, x.randomFault)
}
