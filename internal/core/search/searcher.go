package search

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Hooks observe a run.
type Hooks = world.Hooks

// Searcher searches one subject, with faults at the sites of its fault-free run. Set the fields up
// to Deadline, call Begin, and then Standard or a named strategy.
type Searcher struct {
	// Run runs a trial, and is called concurrently. For a failing run it returns a function that
	// records the failure and says whether it is news; the search calls these in trial order. The
	// search reuses the journal's memory.
	Run      func(Trial, Hooks) (j *journal.Journal, record func() bool, err error)
	Baseline *journal.Journal
	Survey   Survey // of a run like the baseline; optional
	injection.Setting
	// Spares, if set, keeps a kind of fault away from a site.
	Spares func(faults.Kind, Site) bool
	// Varies says that the subject draws its workload, so that random plans can ask for another.
	Varies bool
	// Scripts describes the generated workloads of the baseline.
	Scripts []Script
	// Generate, if set, returns the plan of a random workload that replaces that of the baseline.
	Generate func(Source) faults.Plan

	Ready time.Duration // see PhasesOf
	// DoneAtShutdown says that the workload is complete when the shutdown begins.
	DoneAtShutdown bool
	// Limit is the virtual time at which a run is shut down, and Slack is how long the faults of
	// one run may last in all. Zero sets no bound.
	Limit, Slack time.Duration

	Seed  uint64
	Shard Shard
	// KeepGoing lets the search go on after a failure, up to MaxFailures.
	KeepGoing bool
	// Causes, if set, counts the causes of the failures so far. Only those count for MaxFailures.
	Causes func() int
	// Long lets the random sources go on until the deadline, once the search is complete.
	Long bool
	// Progress, if set, is told now and then how far the search has come.
	Progress func(extent string)
	// IsEnough, if set, ends the search once it reports true. That sets no Cut.
	IsEnough func() bool
	Deadline time.Time // zero for none

	Result
	Singles []faults.Fault // every injection at every site of the baseline

	sites          []Site
	phases         Phases
	sampled, noise [][]faults.Fault // by kind, and by kind and process
	pausable       []Site
	baselineVisits map[Visit]int // by process and point
	reported       time.Time     // when Progress was last due
	failures       int
	failedAt       time.Time
	exhaustive     bool // no failure ends the current sequence; see Every
}

// Result is what a search has done.
type Result struct {
	Runs    int
	Tried   map[faults.Kind]int
	Covered Covered
	Stages  []string // such as "100 of 100 random schedules"
	Cut     string   // how far it got, if the budget ran out
	Failed  bool
	Err     error
	// FirstFailure is the number of the first failing run, from 1.
	FirstFailure int
}

// Begin enumerates the faults.
func (x *Searcher) Begin() {
	x.Tried, x.baselineVisits, x.reported = map[faults.Kind]int{}, map[Visit]int{}, time.Now()
	x.sites, x.phases = x.Survey.Sites(x.Baseline), PhasesOf(x.Baseline, x.Ready)
	for _, s := range x.sites {
		x.baselineVisits[Visit{Process: s.Process, Point: s.Point}]++
	}
	x.Observe(x.sites)
	x.Singles, x.Covered = x.singles(x.sites), x.newCovered()
	inWorkload := slices.DeleteFunc(slices.Clone(x.sites), func(s Site) bool { return x.phases.Of(s) != Workload })
	x.sampled = x.byKind(inWorkload, injection.Sampled)
	for _, process := range x.Baseline.Processes {
		x.noise = append(x.noise, x.byKind([]Site{siteAt(process, faultspec.ProcessStart, 1, 0)}, injection.Noise)...)
	}
	x.pausable = x.Survey.pausable(func(s Site) bool { return x.phases.Of(s) == Workload && x.hasFaults(s) })
}

// Offers reports whether the search has a fault of the kind to try.
func (x *Searcher) Offers(kind faults.Kind) bool {
	has := func(all []faults.Fault) bool { return all[0].Kind == kind }
	return slices.ContainsFunc(x.Singles, func(f faults.Fault) bool { return f.Kind == kind }) ||
		slices.ContainsFunc(x.sampled, has) || slices.ContainsFunc(x.noise, has)
}

// Standard runs the default sequence. runs scales the quotas.
func (x *Searcher) Standard(runs int) {
	schedules, many, followUps := quotas(runs, len(x.Singles))
	singles := x.alone("single faults", x.Singles)
	random := []*source{
		{name: "random schedules", weight: 1, quota: schedules, trial: x.schedule},
		{name: manyFaults, weight: manyFaultsWeight, quota: many, trial: x.newSwarm().trial},
	}
	singles.weight = singlesWeight
	sources := []*source{singles, x.followUps(singles, followUps), random[0], random[1]}
	if len(x.Scripts) > 0 {
		sources = append(sources, x.overlaps(random[0], overlapsPerRun*runs)...)
	}
	if x.Generate != nil {
		sources = append(sources, x.generated(runs)...)
	}
	if len(x.Singles) == 0 {
		random[1].quota, random = 0, random[:1]
	}
	for _, s := range random {
		if x.Long {
			s.extra = Endless
		} else if x.Varies {
			s.extra = (variedFactor - 1) * s.quota
		}
	}
	x.interleave(sources...)
}

func (x *Searcher) trialWith(all ...faults.Fault) Trial {
	return Trial{faults.Plan{Faults: all}, x.Seed}
}

// alone is a source that tries the faults one at a time.
func (x *Searcher) alone(name string, all []faults.Fault) *source {
	return &source{name: name, weight: 1, quota: len(all), trial: func(i int) Trial { return x.trialWith(all[i]) }}
}

func listed(name string, all []Trial) *source {
	return &source{name: name, weight: 1, quota: len(all), trial: func(i int) Trial { return all[i] }}
}
