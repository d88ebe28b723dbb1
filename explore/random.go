package explore

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Search is what came of random runs.
type Search struct {
	Runs    int
	Steps   int
	Longest int // steps of the longest run
	Most    int // tasks of the run that had most
	Covered *Covered
	// without their journals, which can be hundreds of megabytes: Shrink writes them again
	Failures  []Failure `json:"-"`
	Failed    []int     // numbers of the runs that failed, from 0
	Undecided int       // deliveries whose history could not be decided
	Complete  bool      // false when a limit cut it short
}

// Guarantee is what a schedule of priorities promises: the chance that a single run finds a bug
// that needs depth ordering constraints, for the most tasks and steps that were seen. It is a lower
// bound, for the faults and the load that lead to the bug.
func (s *Search) Guarantee(depth int) float64 {
	chance := 1 / float64(max(1, s.Most))
	for range depth - 1 {
		chance /= float64(max(1, s.Longest))
	}
	return chance
}

// Random draws a load and a plan for each run, from a seed of its own.
type Random struct {
	Seed uint64
	Runs int
	// Depth, if it is not zero, schedules by priorities, for bugs that need so many ordering
	// constraints. Otherwise the order is drawn.
	Depth  int
	Shard  Shard
	Bug    scenarios.Bug
	Limits Limits
}

// Case is a load with a plan and a seed: all that a run is made of.
type Case struct {
	Workload scenarios.Workload
	Plan     faults.Plan
	Seed     uint64
}

func drawCase(s Source) Case {
	w := DrawWorkload(s)
	c := Case{w, DrawPlan(s, w, DrawSwarm(s)), search.Seed(s)}
	c.Workload.MongoDB = DrawVersion(s)
	return c
}

// expectedSteps is about how long a random run is, for schedules of priorities.
const expectedSteps = 2000

// Run runs the case, with a bug planted or the zero Bug.
func (c Case) Run(bug scenarios.Bug) (*scenarios.Run, error) {
	return c.Workload.Run(c.Plan, c.Seed, bug)
}

// Case is what the run with the number is made of, from 0.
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
		Generate: func(s search.Source) Case { return drawCase(s) },
		Fault: func(s search.Source, c Case) faults.Fault {
			return drawFault(s, terrainOf(c.Workload), Everything())
		},
		Parts: func(c *Case) (*faults.Plan, *uint64) { return &c.Plan, &c.Seed },
	}
}

// Run explores. Runs is the limit, or Limits.Budget if that is less.
func (r Random) Run() (*Search, error) {
	return runCases(r.strategy(), r.Shard, r.Limits, loads(r.Bug))
}

func loads(bug scenarios.Bug) func(Case) Subject {
	return func(c Case) Subject { return Load{c.Workload, bug} }
}

func runCases(strategy search.Strategy[Case], shard Shard, limits Limits, subjectOf func(Case) Subject) (*Search, error) {
	all, tally := &Search{Covered: NewCovered()}, newTally(limits)
	err := search.Run(strategy, search.Shard(shard), func(c Case) (*Search, error) {
		subject := subjectOf(c)
		outcome, err := subject.Run(c.Plan, c.Seed, nil)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Plan, err)
		}
		return seen(subject, outcome), tally.addLast(outcome)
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
	return s.Covered.Merge(other.Covered)
}

// keep adds the failures of one run, and lets go of its journal.
func (s *Search) keep(failures []Failure) {
	s.Failures = append(s.Failures, failures...)
	if len(failures) > 0 {
		failures[0].Outcome.Journal = nil // they share it
	}
}

// seen is what a single run has shown.
func seen(subject Subject, outcome *Outcome) *Search {
	j := outcome.Journal
	one := &Search{
		Runs: 1, Steps: j.Steps(), Undecided: outcome.Undecided, Longest: j.Steps(), Most: j.Tasks(),
		Covered: NewCovered(), Failures: failuresOf(fmt.Sprintf("seed %d", outcome.Seed), subject, outcome),
	}
	one.Covered.Add(j)
	return one
}

// Coverage begins with random cases and goes on with changed copies of those that reached a place
// or a protocol state that none before had.
type Coverage struct {
	Seed   uint64
	Runs   int
	Bug    scenarios.Bug
	Limits Limits
}

// Run explores. Runs is the limit, or Limits.Budget if that is less.
func (c Coverage) Run() (*Search, error) {
	return runCases(cases(c.Seed).Guided(c.Runs), Shard{}, c.Limits, loads(c.Bug))
}

// Plans draws a plan for each run of one subject.
type Plans struct {
	Subject Subject
	Terrain Terrain
	Seed    uint64
	Runs    int
	Limits  Limits
}

// Run explores.
func (p Plans) Run() (*Search, error) {
	plans := search.Space[Case]{Seed: p.Seed, Generate: func(s search.Source) Case {
		return Case{Plan: DrawPlanIn(s, p.Terrain, DrawSwarm(s)), Seed: search.Seed(s)}
	}}
	return runCases(plans.Random(p.Runs), Shard{}, p.Limits, func(Case) Subject { return p.Subject })
}
