package explore

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Search is the result of a random search.
type Search struct {
	Runs    int
	Steps   int
	Longest int // steps of the longest run
	Most    int // the most tasks in one run
	Covered *Covered
	// Failures have no journals, which can take hundreds of megabytes. Shrink recreates them.
	Failures  []Failure `json:"-"`
	Failed    []int     // numbers of the runs that failed, from 0
	Undecided int       // deliveries whose history could not be decided
	Exercised Exercised
	Complete  bool // false when a limit cut it short
}

// Guarantee returns PCT's lower bound on the chance that one run finds a bug that needs depth
// ordering constraints, for the most tasks and steps seen. It assumes a workload and faults that
// can trigger the bug.
func (s *Search) Guarantee(depth int) float64 {
	chance := 1 / float64(max(1, s.Most))
	for range depth - 1 {
		chance /= float64(max(1, s.Longest))
	}
	return chance
}

// Random generates a workload and a plan for each run, from a per-run seed.
type Random struct {
	Seed uint64
	Runs int
	// Depth, if not zero, selects PCT scheduling for bugs that need that many ordering constraints.
	// Otherwise the schedule is random.
	Depth  int
	Shard  Shard
	Bug    scenarios.Bug
	Limits Limits
}

// Case is a workload, a plan and a seed: everything that determines a run.
type Case struct {
	Workload scenarios.Workload
	Plan     faults.Plan
	Seed     uint64
}

func randomCase(s Source) Case {
	w := DrawWorkload(s)
	c := Case{w, DrawPlan(s, w, DrawSwarm(s)), search.Seed(s)}
	c.Workload.MongoDB = DrawVersion(s)
	return c
}

// expectedSteps is the approximate length of a random run, which PCT needs.
const expectedSteps = 2000

// Run runs the case, with a bug planted or the zero Bug.
func (c Case) Run(bug scenarios.Bug) (*scenarios.Run, error) {
	return c.Workload.Run(c.Plan, c.Seed, bug)
}

// Case returns the case of a run, numbered from 0.
func (r Random) Case(run int) Case { return r.strategy().Case(run) }

func (r Random) strategy() search.Strategy[Case] {
	if r.Depth > 0 {
		return cases(r.Seed).PCT(r.Runs, r.Depth, expectedSteps)
	}
	return cases(r.Seed).Random(r.Runs)
}

// cases is the engine's search space: workloads with plans.
func cases(seed uint64) search.Space[Case] {
	return search.Space[Case]{
		Seed:     seed,
		Generate: func(s search.Source) Case { return randomCase(s) },
		Fault: func(s search.Source, c Case) faults.Fault {
			return randomFault(s, terrainOf(c.Workload), Everything())
		},
		Parts: func(c *Case) (*faults.Plan, *uint64) { return &c.Plan, &c.Seed },
	}
}

// Run searches until Runs or one of the Limits is reached.
func (r Random) Run() (*Search, error) {
	return runCases(r.strategy(), r.Shard, r.Limits, r.Bug)
}

func runCases(strategy search.Strategy[Case], shard Shard, limits Limits, bug scenarios.Bug) (*Search, error) {
	all, tally := &Search{Covered: NewCovered()}, newTally(limits)
	err := search.Run(strategy, search.Shard(shard), func(c Case) (*Search, error) {
		subject := Load{c.Workload, bug}
		outcome, err := subject.Run(c.Plan, c.Seed)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Plan, err)
		}
		return summarize(subject, outcome), tally.addLast(outcome)
	}, func(number int, one *Search) bool {
		if all.keep(one.Failures); len(one.Failures) > 0 {
			all.Failed = append(all.Failed, number)
		}
		return all.add(one) > 0
	})
	all.Complete, err = search.Completed(err)
	return all, err
}

// add merges the figures of other runs, and returns how much of their coverage is new.
func (s *Search) add(other *Search) (fresh int) {
	s.Runs, s.Steps, s.Undecided = s.Runs+other.Runs, s.Steps+other.Steps, s.Undecided+other.Undecided
	s.Longest, s.Most = max(s.Longest, other.Longest), max(s.Most, other.Most)
	s.Exercised.merge(other.Exercised)
	return s.Covered.Merge(other.Covered)
}

// keep adds the failures of one run, and drops its journal.
func (s *Search) keep(failures []Failure) {
	s.Failures = append(s.Failures, failures...)
	if len(failures) > 0 {
		failures[0].Outcome.Journal = nil // they share it
	}
}

// summarize returns the result of a single run.
func summarize(subject Subject, outcome *Outcome) *Search {
	j := outcome.Journal
	one := &Search{
		Runs: 1, Steps: j.Steps(), Undecided: outcome.Undecided, Longest: j.Steps(), Most: j.Tasks(),
		Covered: NewCovered(), Failures: failuresOf(fmt.Sprintf("seed %d", outcome.Seed), subject, outcome),
	}
	one.Covered.Add(j)
	one.Exercised.addRun(outcome.cases)
	return one
}

// Coverage is a coverage-guided search. It starts with random cases, and mutates those that reached
// a new injection point, protocol state or recovery branch.
type Coverage struct {
	Seed   uint64
	Runs   int
	Bug    scenarios.Bug
	Limits Limits
}

// Run searches until Runs or one of the Limits is reached.
func (c Coverage) Run() (*Search, error) {
	return runCases(cases(c.Seed).Guided(c.Runs), Shard{}, c.Limits, c.Bug)
}
