package search

import (
	"math/rand/v2"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

// Strategy is a numbered sequence of cases.
type Strategy[Case any] struct {
	Count int
	// Case is called on several goroutines at once.
	Case func(number int) Case
	// Learn, if set, receives the cases that reached new coverage. It never runs concurrently with
	// Case.
	Learn func(Case)
}

// Endless is the Count of a strategy that only a budget ends.
const Endless = 1 << 30

// Source supplies random numbers: from a seed, or from a property-testing library.
type Source interface {
	// Below returns a number from 0 to n-1. name labels the choice.
	Below(n int, name string) int
}

type seeded struct{ generator *rand.PCG }

func (s seeded) Below(n int, _ string) int { return int(s.generator.Uint64() % uint64(n)) }

// Seeded returns the source of one case of a search.
func Seeded(seed uint64, number int) Source { return seeded{rand.NewPCG(seed, uint64(number))} }

// Seed returns a random seed for a run.
func Seed(s Source) uint64 { return uint64(s.Below(1<<32, "seed")) }

// Space is what the random strategies need to know about a subject's cases.
type Space[Case any] struct {
	Seed     uint64
	Generate func(Source) Case
	// Fault returns a random fault that fits the case.
	Fault func(Source, Case) faults.Fault
	// Parts returns the plan and the seed inside a case.
	Parts func(*Case) (*faults.Plan, *uint64)
}

// Trials is the space of a subject that never changes.
func Trials(seed uint64, plan func(Source) faults.Plan, fault func(Source) faults.Fault) Space[Trial] {
	return Space[Trial]{
		Seed:     seed,
		Generate: func(s Source) Trial { return Trial{plan(s), Seed(s)} },
		Fault:    func(s Source, _ Trial) faults.Fault { return fault(s) },
		Parts:    func(t *Trial) (*faults.Plan, *uint64) { return &t.Plan, &t.Seed },
	}
}

// Random generates each case independently.
func (s Space[Case]) Random(count int) Strategy[Case] {
	return Strategy[Case]{Count: count, Case: func(i int) Case { return s.Generate(Seeded(s.Seed, i)) }}
}

// PCT (probabilistic concurrency testing) is Random with the faults.Priorities schedule. It targets
// bugs that need depth ordering constraints, in runs of about the given number of steps.
func (s Space[Case]) PCT(count, depth, steps int) Strategy[Case] {
	return Strategy[Case]{Count: count, Case: func(i int) Case {
		c := s.Generate(Seeded(s.Seed, i))
		plan, _ := s.Parts(&c)
		plan.Schedule, plan.Depth, plan.Steps = faults.Priorities, depth, steps
		return c
	}}
}

// Guided starts with random cases, and then mostly mutates those that reached new coverage.
func (s Space[Case]) Guided(count int) Strategy[Case] {
	var corpus []Case
	return Strategy[Case]{
		Count: count,
		Case: func(i int) Case {
			source := Seeded(s.Seed, i)
			if len(corpus) == 0 || source.Below(4, "afresh") == 0 {
				return s.Generate(source)
			}
			return s.mutate(source, corpus[source.Below(len(corpus), "parent")])
		},
		Learn: func(c Case) { corpus = append(corpus, c) },
	}
}

// maxFaults bounds the faults of a mutated plan.
const maxFaults = 6

func (s Space[Case]) mutate(source Source, c Case) Case {
	plan, seed := s.Parts(&c)
	all, at := slices.Clone(plan.Faults), 0
	if len(all) > 0 {
		at = source.Below(len(all), "which")
	}
	switch change := source.Below(5, "change"); {
	case change == 0 || len(all) == 0:
		*seed = Seed(source)
		all = append(all, s.Fault(source, c))
	case change == 1:
		all = slices.Delete(all, at, at+1)
	case change == 2:
		all[at].Occurrence = 1 + source.Below(12, "occurrence")
	case change == 3:
		all[at] = s.Fault(source, c)
	default:
		all = append(all, s.Fault(source, c))
	}
	plan.Faults = all[:min(len(all), maxFaults)]
	return c
}
