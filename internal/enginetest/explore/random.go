package explore

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Random is the strategy that draws a workload and a plan for each run, from a per-run seed.
type Random struct {
	// Draw is the generator of cases: that of package swarm, except in tests.
	Draw func(Source) Case
	Seed uint64
	Runs int
	// Depth, if not zero, selects PCT scheduling for bugs that need that many ordering constraints.
	// Otherwise the schedule is random.
	Depth int
	// Guided mostly mutates the cases that have reached a new injection point, protocol state or
	// recovery branch. Such a search learns from every run, so it has no shards.
	Guided bool
	Shard  Shard
}

const (
	// expectedSteps is the approximate length of a random run, which PCT needs.
	expectedSteps = 2000
	// randomRound is how many cases are drawn before a guided search learns from them.
	randomRound = 64
)

// Case returns the case of a run, numbered from 0.
func (r Random) Case(run int) Case { return r.cases().Case(run) }

func (r Random) cases() search.Strategy[Case] {
	space := search.Space[Case]{
		Seed:     r.Seed,
		Generate: r.Draw,
		Fault:    func(s Source, c Case) faults.Fault { return TerrainOfWorkload(c.Workload).DrawFault(s, Everything()) },
		Parts:    func(c *Case) (*faults.Plan, *uint64) { return &c.Plan, &c.Seed },
	}
	switch {
	case r.Guided:
		return space.Guided(r.Runs)
	case r.Depth > 0:
		return space.PCT(r.Runs, r.Depth, expectedSteps)
	}
	return space.Random(r.Runs)
}

// Rounds implements Strategy.
func (r Random) Rounds(yield func([]Trial) bool) {
	cases, known := r.cases(), NewCovered()
	for number := r.Shard.Number; number < r.Runs; {
		var round []Trial
		covered := make([]*Covered, randomRound)
		for ; number < r.Runs && len(round) < randomRound; number += max(1, r.Shard.Of) {
			i, c := len(round), cases.Case(number)
			round = append(round, Trial{Name: fmt.Sprint("seed ", c.Seed), Case: c, Then: func(o *Outcome, counts *Result) []Trial {
				counts.Covered.Add(o.Journal)
				covered[i] = counts.Covered
				return nil
			}})
		}
		if !yield(round) {
			return
		}
		for i, trial := range round {
			if r.Guided && known.Merge(covered[i]) > 0 {
				cases.Learn(trial.Case)
			}
		}
	}
}

// Guarantee returns PCT's lower bound on the chance that one run finds a bug that needs depth
// ordering constraints, for the most tasks and steps seen. It assumes a workload and faults that
// can trigger the bug.
func (r *Result) Guarantee(depth int) float64 {
	chance := 1 / float64(max(1, r.Most))
	for range depth - 1 {
		chance /= float64(max(1, r.Longest))
	}
	return chance
}
