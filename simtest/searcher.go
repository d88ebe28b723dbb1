package simtest

// Running the stages of a search with package search, and collecting their results.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// maxFailures is the number of failing runs that ends a stage.
const maxFailures = 10

// searcher is the state of one search. After a failure, an error or the end of the budget, the
// remaining stages do nothing.
type searcher struct {
	subject
	baseline *journal.Journal // of the fault-free run
	engine   bool
	shard    search.Shard
	deadline time.Time // zero for none
	report   *Report
	err      error
	missed   string // crashes that did not fire

	injections     []injection
	singleFaults   []faults.Fault // every injection at every site of the baseline
	baselineVisits map[visit]int  // visits to each point in the baseline
	aftermath      map[faults.Fault]aftermath
	covered        map[digest.Sum]bool
}

func (s subject) search(baseline *journal.Journal, report *Report) error {
	o, deadline := s.options, time.Now().Add(s.options.Budget)
	shard, _ := o.shard()
	h := &searcher{
		subject: s, baseline: baseline, engine: hasEngine(baseline), shard: search.Shard(shard),
		deadline: deadline, report: report, injections: injections(baseline, o),
		baselineVisits: map[visit]int{}, aftermath: map[faults.Fault]aftermath{}, covered: map[digest.Sum]bool{},
	}
	h.singleFaults, report.Tried = h.faultsAt(allSites(baseline)), map[faults.Kind]int{}
	for _, at := range commandSites(baseline) {
		h.baselineVisits[visit{process: at.process, point: at.point}]++
		report.Windows++
	}
	stages := (*searcher).standard
	if h.err = s.checkBaseline(baseline); h.engine {
		h.err, stages = checkEngineBaseline(baseline), (*searcher).standardWithEngine
	}
	if o.Strategy != "" {
		stages = strategies[o.Strategy]
	}
	if stages(h); o.Long {
		h.spendBudget(deadline)
	}
	report.NotTried, report.Cut = h.notTried(), cmp.Or(report.Cut, h.missed)
	return h.err
}

func (h *searcher) stopped() bool {
	return h.err != nil || len(h.report.Failures) > 0 || h.report.Cut != ""
}

func (h *searcher) trialWith(all ...faults.Fault) search.Trial {
	return search.Trial{Plan: faults.Plan{Faults: all}, Seed: h.options.Seed}
}

// each tries the faults one at a time.
func (h *searcher) each(all []faults.Fault) search.Strategy[search.Trial] {
	return search.Strategy[search.Trial]{Count: len(all), Case: func(i int) search.Trial { return h.trialWith(all[i]) }}
}

func (h *searcher) try(name string, count int, trial func(i int) search.Trial) {
	h.stage(name, search.Strategy[search.Trial]{Count: count, Case: trial}, h.shard)
}

// summary is what the search retains of a run, since journals are too large.
type summary struct {
	plan     faults.Plan
	failures []explore.Failure
	injected []faults.Fault
	after    *aftermath // of a single fault
	features []digest.Sum
}

func (h *searcher) stage(name string, strategy search.Strategy[search.Trial], shard search.Shard) {
	count, report := shard.Share(strategy.Count), h.report
	if h.stopped() || count == 0 {
		return
	}
	budget := &search.Budget{Deadline: h.deadline, Failures: maxFailures, AfterFailure: time.Second}
	before := report.Runs
	_, h.err = search.Completed(search.Run(strategy, shard, func(trial search.Trial) (*summary, error) {
		run, err := h.summarize(trial, strategy.Learn != nil)
		if err != nil {
			return nil, err
		}
		return run, budget.Spend(len(run.failures) > 0)
	}, h.collect))
	ran := report.Runs - before
	extent := fmt.Sprintf("%d of %d %s", ran, count, name)
	if strategy.Count == search.Endless {
		extent = fmt.Sprintf("%d %s", ran, name)
	} else if ran < count && !h.stopped() {
		report.Cut = fmt.Sprintf("the budget of %v was spent after %s. World.Until ends runs earlier, "+
			"Options.Budget gives more time.", h.options.Budget, extent)
	}
	report.Stages = append(report.Stages, extent)
}

func (h *searcher) summarize(trial search.Trial, guided bool) (*summary, error) {
	outcome, err := h.Run(trial.Plan, trial.Seed, nil)
	if err != nil {
		return nil, err
	}
	j := outcome.Journal
	run := &summary{
		plan: trial.Plan, failures: h.failures(fmt.Sprintf("seed %d", trial.Seed), outcome),
		injected: injected(j),
	}
	if len(trial.Plan.Faults) == 1 && trial.Plan.Schedule == "" {
		run.after = new(h.aftermathOf(trial.Plan.Faults[0], j))
	}
	if guided {
		run.features = features(j)
	}
	j.Recycle()
	outcome.Journal = nil // Shrink recreates it
	return run, nil
}

func (h *searcher) collect(_ int, run *summary) (novel bool) {
	h.report.Runs++
	h.report.Failures = append(h.report.Failures, run.failures...)
	for _, fault := range run.injected {
		h.report.Tried[fault.Kind]++
	}
	if run.after != nil {
		h.aftermath[run.plan.Faults[0]] = *run.after
	}
	known := len(h.covered)
	for _, feature := range run.features {
		h.covered[feature] = true
	}
	return len(h.covered) > known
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
