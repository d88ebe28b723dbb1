package search

// The named strategies, and the stages that they run.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Named is a strategy that users can choose. Each subject has its own function in Stages.
type Named[Func any] struct {
	Name   string
	Alias  string // a name from an earlier release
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

// Names and ByName are those of a test's strategies.
var Names, ByName = strategies.Names, strategies.ByName

// runs is the number of plans in a random stage.
var strategies = Table[func(x *Staged, runs int)]{
	{Name: "all-pairs", Alias: "exhaustive", Stages: (*Staged).allPairs},
	{Name: "random", Stages: (*Staged).Random},
	{Name: "pct", Stages: (*Staged).pct},
	{Name: "coverage", Stages: (*Staged).guided},
	{Name: "swarm", Stages: (*Staged).Swarm},
	{Name: "places", Stages: func(x *Staged, _ int) { x.places() }},
}

// Standard runs the default stages. runs is the number of random schedules, and pairs the number of
// plans in each two-fault stage. If the single faults do not fit the budget, it samples instead.
func (x *Staged) Standard(runs, pairs int) {
	if x.Sampling {
		x.sample()
		return
	}
	pairs *= min(1, len(x.Singles))
	x.places()
	x.losses(runs)
	x.recoveries(pairs)
	x.staleCrashes(pairs)
	x.lossesAfterFailedSyncs(pairs)
	x.failedRereads(pairs)
	x.schedules("random schedules", runs, nil)
	x.AtomicSchedules(runs)
	x.try("pairs of faults", pairs, func(i int) Trial {
		source := Seeded(x.Seed, i)
		return x.trialWith(x.randomFault(source), x.randomFault(source))
	})
}

// schedules is a stage of random schedules with the given faults. Every second run adds a random
// fault, and half of each sort have noisy time.
func (x *Staged) schedules(name string, runs int, given []faults.Fault) {
	x.try(name, runs, func(i int) Trial {
		plan := faults.Plan{Schedule: faults.Seeded, Faults: given}
		source := Seeded(x.Seed, i)
		if i%2 == 1 && len(x.Singles) > 0 {
			plan.Faults = append(slices.Clip(given), x.randomFault(source))
		}
		if i%4 >= 2 {
			plan.Faults = slices.Concat(plan.Faults, x.noise(source))
		}
		return Trial{Plan: plan, Seed: x.Seed + uint64(i)}
	})
}

// AtomicSchedules is a stage of random schedules that also switch at atomic functions.
func (x *Staged) AtomicSchedules(runs int) {
	if preempt := x.preemptAtomics(); preempt != nil {
		x.schedules("schedules that switch at atomic functions", runs, preempt)
	}
}

func (x *Staged) preemptAtomics() (all []faults.Fault) {
	for _, process := range x.UseAtomics {
		if start := siteAt(process, faultspec.ProcessStart, 1, 0); x.Allows(faults.PreemptAtomics) && !x.spares(faults.PreemptAtomics, start) {
			all = append(all, start.Fault(faults.PreemptAtomics, faults.Before))
		}
	}
	return all
}

func (x *Staged) places() { x.EachAlone("single faults", x.Singles) }

func (x *Staged) allPairs(int) {
	x.places()
	x.recoveries(Endless)
	x.lossesAfterFailedSyncs(Endless)
	x.failedRereads(Endless)
	var changes []Trial
	if !x.Stopped() {
		_, _, x.Err = x.Run(x.trialWith(), Hooks{Watch: func(step int, ready []int) {
			for take := 1; take < len(ready); take++ {
				trial := x.trialWith()
				trial.Plan.Choices = []faults.Choice{{Step: step, Take: take}}
				changes = append(changes, trial)
			}
		}})
	}
	x.stage("changes of the schedule", Enumerate(changes), x.Shard)
	x.try("pairs of faults", len(x.Singles)*(len(x.Singles)-1)/2, func(i int) Trial {
		second := 1
		for ; i >= second; second++ {
			i -= second
		}
		return x.trialWith(x.Singles[i], x.Singles[second])
	})
}

// Random is a stage of random plans.
func (x *Staged) Random(count int) { x.stage("random plans", x.space().Random(count), x.Shard) }

// pct targets bugs that need up to three ordering constraints, which covers nearly all.
func (x *Staged) pct(count int) {
	x.stage("PCT schedules", x.space().PCT(count, 3, x.Baseline.Steps()), x.Shard)
}

func (x *Staged) guided(count int) {
	strategy := x.space().Guided(count)
	if len(x.Singles) == 0 {
		strategy = x.space().Random(count) // there is no fault to mutate with
	}
	x.stage("coverage-guided plans", strategy, x.Shard)
}

// SpendBudget divides the rest of the budget among the random strategies.
func (x *Staged) SpendBudget(deadline time.Time) {
	stages := []func(int){x.Random, x.pct, x.guided, x.Swarm}
	for i, stage := range stages {
		if left := time.Until(deadline); left > 0 {
			x.Deadline = time.Now().Add(left / time.Duration(len(stages)-i))
			x.Seed++ // avoid repeating the previous stage's plans
			stage(Endless)
		}
	}
}

// randomFault returns a single fault, or as often a sampled one.
func (x *Staged) randomFault(source Source) faults.Fault {
	if len(x.sampled) > 0 && source.Below(2, "sampled") == 0 {
		ofKind := x.sampled[source.Below(len(x.sampled), "kind")]
		return ofKind[source.Below(len(ofKind), "fault")]
	}
	return x.Singles[source.Below(len(x.Singles), "fault")]
}

func (x *Staged) space() Space[Trial] {
	return Trials(x.Seed, func(source Source) faults.Plan {
		plan := faults.Plan{Schedule: faults.Seeded}
		for range min(len(x.Singles), source.Below(4, "faults")) {
			fault := x.randomFault(source)
			fault.Occurrence += source.Below(len(plan.Faults)+1, "later") // retries add visits
			plan.Faults = append(plan.Faults, fault)
		}
		if source.Below(2, "noisy") == 0 {
			plan.Faults = append(plan.Faults, x.noise(source)...)
		}
		plan.Faults = append(plan.Faults, x.preemptAtomics()...)
		return plan
	}, x.randomFault)
}
