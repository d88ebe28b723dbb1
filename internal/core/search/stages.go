package search

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// MaxFailures is the number of failing runs that ends a stage.
const MaxFailures = 10

// Hooks observe a run.
type Hooks = world.Hooks

// Staged searches one fixed subject in stages, with faults at the sites of its fault-free run.
// Set the fields up to Deadline, call Begin, then run stages. After a failure, an error or the end
// of the budget, the remaining stages do nothing.
type Staged struct {
	// Run runs a trial, and is called concurrently. For a failing run it returns a function that
	// records the failure; the search calls these in trial order. The search reuses the journal's
	// memory.
	Run      func(Trial, Hooks) (j *journal.Journal, record func(), err error)
	Baseline *journal.Journal
	Survey   Survey // of a run like the baseline; optional
	injection.Setting
	// Spares, if set, keeps a kind of fault away from a site.
	Spares     func(faults.Kind, Site) bool
	UseAtomics []string // the processes whose goroutines call atomic functions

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
	// Progress, if set, is told now and then how far a long stage has come.
	Progress func(extent string)
	// Budget, if set, lets the search sample where the single faults would take longer.
	Budget   time.Duration
	Deadline time.Time // zero for none

	// Sampling says that the single faults do not fit the budget.
	Sampling bool
	Covered  Covered
	Singles  []faults.Fault // every injection at every site of the baseline
	Runs     int
	Tried    map[faults.Kind]int
	Stages   []string // such as "100 of 100 random schedules"
	Cut      string   // the entry of Stages during which the budget ran out
	Failed   bool
	Err      error
	// FirstFailure is the number of the first failing run, from 1.
	FirstFailure int

	sites              []Site
	phases             Phases
	ranAlone, failures int
	sampled            [][]faults.Fault // by kind: those that only random plans have
	baselineVisits     map[Visit]int    // by process and point
	reported           time.Time        // when Progress was last due
	aftermath          map[faults.Fault]aftermath
	features           map[digest.Sum]bool
}

// Begin enumerates the single faults.
func (x *Staged) Begin() {
	x.Tried, x.baselineVisits = map[faults.Kind]int{}, map[Visit]int{}
	x.aftermath, x.features = map[faults.Fault]aftermath{}, map[digest.Sum]bool{}
	x.reported = time.Now()
	sites := x.Survey.sites(x.Baseline)
	for _, s := range sites {
		x.baselineVisits[Visit{Process: s.Process, Point: s.Point}]++
	}
	x.Observe(sites)
	x.sites, x.phases = sites, PhasesOf(x.Baseline, x.Ready)
	x.Singles, x.Covered = x.singles(sites), x.newCovered()
	if x.Sampling = x.Budget > 0 && !x.fits(); x.Sampling {
		x.Singles = x.singles(sites) // in another order
	}
	inWorkload := slices.DeleteFunc(slices.Clone(sites), func(s Site) bool { return x.phases.Of(s) != Workload })
	all := x.candidates(inWorkload, sampled)
	for i, c := range all {
		if i == 0 || c.fault.Kind != all[i-1].fault.Kind {
			x.sampled = append(x.sampled, nil)
		}
		x.sampled[len(x.sampled)-1] = append(x.sampled[len(x.sampled)-1], c.fault)
	}
}

// Offers reports whether the search has a fault of the kind to try.
func (x *Staged) Offers(kind faults.Kind) bool {
	ofKind := func(f faults.Fault) bool { return f.Kind == kind }
	return slices.ContainsFunc(x.Singles, ofKind) ||
		slices.ContainsFunc(x.sampled, func(all []faults.Fault) bool { return ofKind(all[0]) })
}

// Stopped reports whether further stages would do nothing.
func (x *Staged) Stopped() bool {
	return x.Err != nil || x.Cut != "" || x.Failed && (!x.KeepGoing || x.failures >= MaxFailures)
}

func (x *Staged) trialWith(all ...faults.Fault) Trial { return Trial{faults.Plan{Faults: all}, x.Seed} }

// EachAlone is a stage that tries the faults one at a time.
func (x *Staged) EachAlone(name string, all []faults.Fault) { x.stage(name, x.alone(all), x.Shard) }

func (x *Staged) alone(all []faults.Fault) Strategy[Trial] {
	return Strategy[Trial]{Count: len(all), Case: func(i int) Trial { return x.trialWith(all[i]) }}
}

func (x *Staged) try(name string, count int, trial func(i int) Trial) {
	x.stage(name, Strategy[Trial]{Count: count, Case: trial}, x.Shard)
}

func (x *Staged) stage(name string, strategy Strategy[Trial], shard Shard) {
	count, earlier := shard.Share(strategy.Count), x.Runs
	if x.Stopped() || count == 0 {
		return
	}
	extent := func(ran int) string {
		if strategy.Count == Endless {
			return fmt.Sprintf("%d %s", ran, name)
		}
		return fmt.Sprintf("%d of %d %s", ran, count, name)
	}
	budget := &Budget{Deadline: x.Deadline, Failures: MaxFailures, AfterFailure: time.Second}
	if x.KeepGoing {
		budget.Failures, budget.AfterFailure = MaxFailures-x.failures, 0
	}
	budget.Progress = func(ran, _ int) {
		if x.Progress != nil && time.Since(x.reported) >= progressInterval {
			x.reported = time.Now()
			x.Progress(extent(ran))
		}
	}
	_, x.Err = Completed(Run(strategy, shard, func(trial Trial) (*summary, error) {
		trial = x.survivable(trial)
		var hooks Hooks
		var survey *Survey
		if len(trial.Plan.Faults) > FewFaults {
			survey = &Survey{}
			hooks.Issuing = survey.Issuing
		}
		var files fileSurvey
		alone := len(trial.Plan.Faults) == 1 && trial.Plan.Schedule == ""
		if alone && x.readsMayFailAfter(trial.Plan.Faults[0]) {
			hooks.Accessing = files.accessing
		}
		j, record, err := x.Run(trial, hooks)
		if err != nil {
			return nil, err
		}
		defer j.Recycle()
		run := &summary{plan: trial.Plan, record: record, injected: Injected(j), hits: x.hits(j, survey)}
		if alone {
			run.after = new(x.aftermathOf(trial.Plan.Faults[0], j))
			run.after.rereads = files.afterRestart
		}
		if strategy.Learn != nil {
			run.features = features(j)
		}
		return run, budget.Spend(record != nil)
	}, x.collect))
	ran := x.Runs - earlier
	if strategy.Count != Endless && ran < count && !x.Stopped() {
		x.Cut = extent(ran)
	}
	x.Stages = append(x.Stages, extent(ran))
}

const progressInterval = 10 * time.Second

// summary is what the search retains of a run, since journals are too large.
type summary struct {
	plan     faults.Plan
	record   func() // nil unless it failed
	injected []faults.Fault
	hits     []hit
	after    *aftermath // of a single fault
	features []digest.Sum
}

func (x *Staged) collect(_ int, run *summary) (novel bool) {
	if x.Runs++; run.record != nil {
		x.Failed, x.FirstFailure = true, cmp.Or(x.FirstFailure, x.Runs)
		x.failures++
		run.record()
	}
	for _, fault := range run.injected {
		x.Tried[fault.Kind]++
	}
	if x.Covered.add(run.hits); run.after != nil {
		x.ranAlone++
		x.aftermath[run.plan.Faults[0]] = *run.after
	}
	known := len(x.features)
	for _, feature := range run.features {
		x.features[feature] = true
	}
	return len(x.features) > known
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
