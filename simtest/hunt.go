package simtest

// A test as a subject of package search: running stages, and collecting what they show.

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

// mostFailures is enough to see what is wrong.
const mostFailures = 10

// hunt is one search. After a failure, an error or the end of the budget, its stages do nothing.
type hunt struct {
	subject
	baseline *journal.Journal // of the fault-free run
	engine   bool
	shard    search.Shard
	deadline time.Time // zero for none
	report   *Report
	err      error
	missed   string // crashes that did not fire

	injections []injection
	alone      []faults.Fault // every injection at every site of the baseline
	usual      map[visit]int  // visits to each point in the baseline
	aftermath  map[faults.Fault]aftermath
	covered    map[digest.Sum]bool
}

func (s subject) search(baseline *journal.Journal, report *Report) error {
	o, deadline := s.options, time.Now().Add(s.options.Budget)
	shard, _ := o.shard()
	h := &hunt{
		subject: s, baseline: baseline, engine: hasEngine(baseline), shard: search.Shard(shard),
		deadline: deadline, report: report, injections: injections(baseline, o),
		usual: map[visit]int{}, aftermath: map[faults.Fault]aftermath{}, covered: map[digest.Sum]bool{},
	}
	h.alone, report.Tried = h.singles(allSites(baseline)), map[faults.Kind]int{}
	for _, at := range commandSites(baseline) {
		h.usual[visit{process: at.process, point: at.point}]++
		report.Windows++
	}
	stages := (*hunt).standard
	if h.err = s.tellsNothing(baseline); h.engine {
		h.err, stages = provesSomething(baseline), (*hunt).standardWithEngine
	}
	if o.Strategy != "" {
		stages = strategies[o.Strategy]
	}
	if stages(h); o.Long {
		h.spend(deadline)
	}
	report.NotTried, report.Cut = h.notTried(), cmp.Or(report.Cut, h.missed)
	return h.err
}

func (h *hunt) over() bool { return h.err != nil || len(h.report.Failures) > 0 || h.report.Cut != "" }

func (h *hunt) with(all ...faults.Fault) search.Trial {
	return search.Trial{Plan: faults.Plan{Faults: all}, Seed: h.options.Seed}
}

// each tries the faults one at a time.
func (h *hunt) each(all []faults.Fault) search.Strategy[search.Trial] {
	return search.Strategy[search.Trial]{Count: len(all), Case: func(i int) search.Trial { return h.with(all[i]) }}
}

func (h *hunt) try(name string, count int, trial func(i int) search.Trial) {
	h.stage(name, search.Strategy[search.Trial]{Count: count, Case: trial}, h.shard)
}

// summary is what is kept of a run. Journals are too large.
type summary struct {
	plan     faults.Plan
	failures []explore.Failure
	injected []faults.Fault
	after    *aftermath // of a single fault
	features []digest.Sum
}

func (h *hunt) stage(name string, strategy search.Strategy[search.Trial], shard search.Shard) {
	count, report := shard.Share(strategy.Count), h.report
	if h.over() || count == 0 {
		return
	}
	budget := &search.Budget{Deadline: h.deadline, Failures: mostFailures, AfterFailure: time.Second}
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
	} else if ran < count && !h.over() {
		report.Cut = fmt.Sprintf("the budget of %v was spent after %s. World.Until ends runs earlier, "+
			"Options.Budget gives more time.", h.options.Budget, extent)
	}
	report.Stages = append(report.Stages, extent)
}

func (h *hunt) summarize(trial search.Trial, guided bool) (*summary, error) {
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
	outcome.Journal = nil // Shrink writes it again
	return run, nil
}

func (h *hunt) collect(_ int, run *summary) (novel bool) {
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

// features are the coverage of a run: each three results or faults in a row, per process.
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
