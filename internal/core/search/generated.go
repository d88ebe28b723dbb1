package search

// Workloads that the caller generates. Each has its own calls, so it first runs without a fault,
// and its faults then go to the sites of that run.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// faultsPerWorkload is how many runs with a fault follow that of a generated workload.
const faultsPerWorkload = 5

// generated returns a source of so many workloads, and one of their faults.
func (x *Searcher) generated(quota int) []*source {
	var queue []Trial
	workloads := &source{name: "generated workloads", weight: 1, quota: quota, trial: func(number int) Trial {
		random := Seeded(^x.Seed, number)
		trial := Trial{x.Generate(random), 1 + uint64(random.Below(seeds, "seed"))}
		trial.Plan.Schedule = faults.Seeded
		return trial
	}}
	if x.Long {
		workloads.extra = Endless
	}
	workloads.observe = func(trial Trial, hooks *Hooks) func(*journal.Journal) func() {
		var survey Survey
		hooks.Issuing = survey.Issuing
		hooks.Synchronizing = survey.Synchronizing
		return func(j *journal.Journal) func() {
			trials := x.withFaults(trial, survey.Sites(j), j.Healed)
			return func() { queue = append(queue, trials...) }
		}
	}
	take := func() Trial {
		next := queue[0]
		queue = queue[1:]
		return next
	}
	faulty := &source{name: "faults in those workloads", weight: faultsPerWorkload, adaptive: func() func() Trial {
		if len(queue) == 0 {
			return nil
		}
		return take
	}}
	return []*source{workloads, faulty}
}

// withFaults chooses a call site first, and then a kind, so that neither a poll nor a kind with
// many variants crowds out the rest.
func (x *Searcher) withFaults(trial Trial, sites []Site, until time.Duration) (trials []Trial) {
	var calls, pauses [][]Site
	index := map[callSite]int{}
	for _, s := range sites {
		groups := &calls
		if s.Of(faultspec.Sync) {
			groups = &pauses
		}
		if s.Time >= until || slices.Contains(x.Drivers, s.Process) {
			continue
		}
		s.Time = 0 // Spares would compare it with the end of another run's faults
		code := callSiteOf(s).inAnyProcess()
		if _, known := index[code]; !known {
			index[code] = len(*groups)
			*groups = append(*groups, nil)
		}
		(*groups)[index[code]] = append((*groups)[index[code]], s)
	}
	random := Seeded(trial.Seed, 0)
	for n := range faultsPerWorkload {
		groups := calls
		if n%2 == 1 && len(pauses) > 0 {
			groups = pauses
		}
		if len(groups) == 0 {
			break
		}
		site := oneOf(random, "visit", oneOf(random, "call site", groups...)...)
		if kinds := x.byKind([]Site{site}, injection.First, injection.Enumerated, injection.Sampled); len(kinds) > 0 {
			trial.Plan.Faults = []faults.Fault{oneOf(random, "fault", oneOf(random, "kind", kinds...)...)}
			trials = append(trials, trial)
		}
	}
	return trials
}
