package simtest

// Which stages each strategy runs.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/search"
)

var strategies = map[Strategy]func(*searcher){
	Places:     (*searcher).places,
	Exhaustive: (*searcher).exhaustive,
	Random:     func(h *searcher) { h.random(h.runs()) },
	PCT:        func(h *searcher) { h.pct(h.runs()) },
	Coverage:   func(h *searcher) { h.guided(h.runs()) },
}

func (h *searcher) runs() int {
	if h.options.Long {
		return search.Endless
	}
	return h.options.Runs
}

func (h *searcher) standard() {
	o := h.options
	pairs := o.Runs * min(1, len(h.singleFaults))
	if o.Pairs {
		pairs *= 100
	}
	h.places()
	h.recoveries(pairs)
	h.staleCrashes(pairs)
	h.try("random schedules", o.Runs, func(i int) search.Trial {
		plan := faults.Plan{Schedule: faults.Seeded}
		if i%2 == 1 && len(h.singleFaults) > 0 {
			plan.Faults = []faults.Fault{h.randomFault(search.Seeded(o.Seed, i))}
		}
		return search.Trial{Plan: plan, Seed: o.Seed + uint64(i)}
	})
	h.try("pairs of faults", pairs, func(i int) search.Trial {
		source := search.Seeded(o.Seed, i)
		return h.trialWith(h.randomFault(source), h.randomFault(source))
	})
}

// standardWithEngine enumerates fewer kinds of faults: the engine has many steps, and its own tests
// cover the rest.
func (h *searcher) standardWithEngine() {
	h.deadline = time.Time{}
	h.crashes()
	h.stage("lost requests and replies", h.each(slices.DeleteFunc(slices.Clone(h.singleFaults), func(f faults.Fault) bool {
		return backendOf(f.Point) == ofEngine || f.Kind != faults.LoseCall && f.Kind != faults.LoseReply
	})), h.shard)
	sites := slices.DeleteFunc(allSites(h.baseline), func(s site) bool { return !s.of(ofProcess) })
	for _, w := range explore.Windows(h.baseline) {
		if w.Point == protocol.HandlerStart && w.Position == faults.After {
			sites = append(sites, site{visit: visit{w.Process, w.Point, w.Occurrence}})
		}
	}
	h.stage("signals and clock skews", h.each(slices.DeleteFunc(h.faultsAt(sites), func(f faults.Fault) bool {
		return f.Kind != faults.SetClock && (f.Kind != faults.Terminate || f.Position != faults.After)
	})), h.shard)
	h.random(h.options.Runs)
}

func (h *searcher) crashes() {
	if h.stopped() || !h.options.allows(faults.Crash) {
		return
	}
	exhaustive := explore.Exhaustive{
		Bases: []explore.Base{{Name: "a crash", Other: h.subject}}, Seed: h.options.Seed, Depth: 1,
		Shard: explore.Shard(h.shard), Limits: explore.Limits{Failures: maxFailures},
	}
	if h.options.Pairs {
		exhaustive.Depth = 2
	}
	found, err := exhaustive.Run()
	if h.err = err; err != nil {
		return
	}
	r := h.report
	r.Windows, r.Runs, r.Failures, r.Tried[faults.Crash] = found.Windows, r.Runs+found.Runs, found.Failures, found.Runs
	r.Stages = append(r.Stages, fmt.Sprintf("%d crashes", found.Runs))
	if missed := len(found.Unstruck); missed > 0 {
		h.missed = fmt.Sprintf("%d crashes never reached their injection point, since runs differ; the first: %s",
			missed, found.Unstruck[0])
	}
}

func (h *searcher) places() { h.stage("single faults", h.each(h.singleFaults), h.shard) }

func (h *searcher) exhaustive() {
	h.places()
	h.recoveries(search.Endless)
	var changes []search.Trial
	if !h.stopped() {
		_, h.err = h.Run(faults.Plan{}, h.options.Seed, func(step int, ready []int) {
			for take := 1; take < len(ready); take++ {
				trial := h.trialWith()
				trial.Plan.Choices = []faults.Choice{{Step: step, Take: take}}
				changes = append(changes, trial)
			}
		})
	}
	h.stage("changes of the schedule", search.Enumerate(changes), h.shard)
	h.try("pairs of faults", len(h.singleFaults)*(len(h.singleFaults)-1)/2, func(i int) search.Trial {
		second := 1
		for ; i >= second; second++ {
			i -= second
		}
		return h.trialWith(h.singleFaults[i], h.singleFaults[second])
	})
}

func (h *searcher) random(count int) { h.stage("random plans", h.space().Random(count), h.shard) }

// pct looks for bugs that need up to three ordering constraints, as nearly all do.
func (h *searcher) pct(count int) {
	h.stage("PCT schedules", h.space().PCT(count, 3, h.baseline.Steps()), h.shard)
}

func (h *searcher) guided(count int) {
	strategy := h.space().Guided(count)
	if len(h.singleFaults) == 0 {
		strategy = h.space().Random(count) // there is no fault to mutate with
	}
	h.stage("coverage-guided plans", strategy, h.shard)
}

// spendBudget divides the rest of the budget among the random strategies.
func (h *searcher) spendBudget(deadline time.Time) {
	stages := []func(int){h.random, h.pct, h.guided}
	for i, stage := range stages {
		if left := time.Until(deadline); left > 0 {
			h.deadline = time.Now().Add(left / time.Duration(len(stages)-i))
			h.options.Seed++ // avoid repeating the previous stage's plans
			stage(search.Endless)
		}
	}
}

func (h *searcher) randomFault(source search.Source) faults.Fault {
	return h.singleFaults[source.Below(len(h.singleFaults), "fault")]
}

func (h *searcher) space() search.Space[search.Trial] {
	if h.engine {
		return search.Trials(h.options.Seed, h.enginePlans(), h.randomFault)
	}
	return search.Trials(h.options.Seed, func(source search.Source) faults.Plan {
		plan := faults.Plan{Schedule: faults.Seeded}
		for range min(len(h.singleFaults), source.Below(4, "faults")) {
			fault := h.randomFault(source)
			fault.Occurrence += source.Below(len(plan.Faults)+1, "later") // retries add visits
			plan.Faults = append(plan.Faults, fault)
		}
		return plan
	}, h.randomFault)
}

// enginePlans returns the plan generator of the engine's own search, restricted by the options.
func (h *searcher) enginePlans() func(search.Source) faults.Plan {
	terrain, o := explore.TerrainOf(h.baseline), h.options
	return func(source search.Source) faults.Plan {
		plan := explore.DrawPlanIn(source, terrain, explore.DrawSwarm(source))
		plan.Faults = slices.DeleteFunc(plan.Faults, func(f faults.Fault) bool { return !o.allows(f.Kind) })
		for i, fault := range plan.Faults {
			if fault.Kind == faults.SetClock {
				plan.Faults[i].Span = min(max(fault.Span, -o.ClockSkew), o.ClockSkew)
			}
		}
		return plan
	}
}
