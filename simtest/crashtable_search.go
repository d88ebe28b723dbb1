package simtest

// Filling a crash table. Its runs come before the general search.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// tableSearch is the state of one table.
type tableSearch struct {
	*searcher
	planner *crashtable.Planner
	// results has an entry for the key of each trial before that runs, so concurrent runs only read
	// the map.
	results map[string]*tableResult
	news    tableNews
}

// tableResult is what came of one trial. It is zero if the trial has not run, or was abandoned.
type tableResult struct {
	verdict *crashtable.Verdict
	harms   []crashtable.Harm
	missed  bool // a fault has not fired
	// reach is set for a generated workload without faults that gets to its checkup.
	reach *crashtable.Reach
}

// tableOutcome is a run of a table's world.
type tableOutcome struct {
	run       *crashtable.Run
	journal   *journal.Journal
	failures  []finding.Failure // those that the options do not accept
	abandoned bool
}

func (o tableOutcome) violated() (invariants []string) {
	for _, failure := range o.failures {
		invariants = append(invariants, failure.Violation.PlainName())
	}
	return invariants
}

// failsInWorkload reports whether a violation has ended the run before its checkup, or would have
// without Options.KeepGoing.
func (o tableOutcome) failsInWorkload() bool {
	checkup := o.run.FirstCheckup
	return !checkup.IsSet() || slices.ContainsFunc(o.failures, func(f finding.Failure) bool { return f.Violation.Time < checkup.Time })
}

// fillTable runs the table's plans. As with the crashes of an engine, the default budget does not
// cut them short.
func (h *searcher) fillTable() *tableSearch {
	defer h.suspendDefaultBudget()()
	h.reserveTimeToPrint()
	h.endBeforeTimeout()
	if h.isOfApplication() {
		h.waitForSlowRuns()
	}
	h.announceReference()
	h.Failed = len(h.report.failures) > 0
	t := &tableSearch{searcher: h, results: map[string]*tableResult{}}
	t.news.began = time.Now()
	h.Err = cmp.Or(h.Err, t.plan())
	if h.Err != nil {
		return t
	}
	table, plans := t.planner.Table, slices.Clone(t.planner.Plans)
	h.report.CrashTable = table
	single := slices.DeleteFunc(slices.Clone(plans), table.IsLarge)
	t.runAll("plans of the crash table", h.Shard, single)
	shorter := t.followUps(table, single)
	t.runAll("shorter faults", search.Shard{}, shorter)
	h.report.timedOut = t.hasTimedOut(slices.Concat(single, shorter))
	if t.isFull() || h.subject.options.Runs >= defaultRuns {
		plans = slices.Concat(plans, t.runFurther(table), shorter)
	} else {
		t.planner.ExcludeFurther()
		plans = slices.Concat(single, shorter)
	}
	if t.isFull() {
		h.report.timedOut = t.hasTimedOut(plans)
	}
	h.Err = cmp.Or(h.Err, t.fill(table, plans))
	t.warnOfMissed(plans)
	h.report.failedInTable = h.Failed
	if !h.KeepGoing { // which keeps its own order
		plainestFirst(h.report.failures, table.Endings)
	}
	return t
}

func (t *tableSearch) plan() error {
	baselines, err := t.runBaselines()
	if err != nil {
		return err
	}
	permits := func(fault faults.Fault, site search.Site) bool {
		site.Time = 0 // a scene may last longer than the faults of the search's workload
		return t.Permits(fault, site)
	}
	scope := crashtable.Scope{Permits: permits, Applies: t.Applies, ClockSkew: t.ClockSkew}
	recovery := crashtable.FirstCrash(t.table, scope, baselines)
	if err := t.runRecovery(&recovery); err != nil {
		return err
	}
	t.planner = crashtable.NewPlanner(t.table, scope, baselines, recovery)
	t.planner.Table.Claims = slices.Concat(recovery.Unchecked(), t.planner.Unreached())
	return nil
}

// runBaselines plays each scene without a fault.
func (t *tableSearch) runBaselines() ([]crashtable.Baseline, error) {
	scenes := t.table.Scenes
	surveys := make([]search.Survey, len(scenes))
	outcomes := make([]tableOutcome, len(scenes))
	for _, scene := range scenes {
		t.results[crashtable.Trial{Scene: scene.Name}.Key()] = &tableResult{}
	}
	err := search.Each(len(scenes), func(i int) (err error) {
		outcomes[i], err = t.runOne(crashtable.Trial{Scene: scenes[i].Name}, search.Hooks{Issuing: surveys[i].Issuing})
		return err
	})
	if err != nil {
		return nil, err
	}
	var baselines []crashtable.Baseline
	for i, outcome := range outcomes {
		t.report.Runs++
		t.Failed = t.announcing(crashtable.Trial{Scene: scenes[i].Name}, outcome.failures)() || t.Failed
		t.subject.seen.usual.unfair.Store(sceneRun{scenes[i].Name, t.Seed}, outcome.run.Learned(nil).Unfair)
		baseline := crashtable.Baseline{Scene: scenes[i], Journal: outcome.journal}
		baseline.Failed = outcome.failsInWorkload() && (len(outcome.failures) > 0 || !outcome.run.Finished)
		if !baseline.Failed {
			baseline.Sites = t.AddScene(scenes[i].Name, outcome.journal, &surveys[i])
			baseline.Spans = outcome.run.Subject.Spans()
			baseline.Situations = outcome.run.Situations()
		}
		baselines = append(baselines, baseline)
	}
	return baselines, nil
}

// runRecovery only looks for the calls that follow a crash. That crash is judged in its own cell.
func (t *tableSearch) runRecovery(recovery *crashtable.Recovery) error {
	if recovery.Crash.Kind == "" {
		return nil
	}
	var survey search.Survey
	var run *crashtable.Run
	s := t.subject
	s.uncounted = true
	s.judged = func(r *crashtable.Run) { run = r }
	plan := faults.Plan{Scene: recovery.Name, Faults: []faults.Fault{recovery.Crash}}
	outcome, err := s.Run(plan, t.Seed, search.Hooks{Issuing: survey.Issuing})
	if err != nil {
		return err
	}
	usual := t.usual(crashtable.TrialOf(plan))
	isNew := func(v finding.Violation) bool { return !run.Repeats(usual, v.PlainName()) }
	recovery.Journal = outcome.Journal
	recovery.Sites = survey.Sites(outcome.Journal)
	recovery.Until = run.FirstCheckup
	recovery.Failed = slices.ContainsFunc(outcome.Violations, isNew) || (!run.Finished && !run.FirstCheckup.IsSet())
	return nil
}

// usual returns the harm of a trial's workload without its faults.
func (t *tableSearch) usual(trial crashtable.Trial) []crashtable.Harm {
	if len(trial.Faults) == 0 {
		return nil
	}
	return t.results[trial.WithoutFaults().Key()].harms
}

// runAll runs the trials that are new.
func (t *tableSearch) runAll(name string, shard search.Shard, plans []crashtable.Plan) {
	var all []faults.Plan
	for _, plan := range plans {
		if t.results[plan.Key()] == nil {
			t.results[plan.Key()] = &tableResult{}
			all = append(all, plan.Plan())
		}
	}
	t.Run = func(trial search.Trial, hooks search.Hooks) (*journal.Journal, func() bool, error) {
		run := t.runOne
		if len(trial.Plan.Faults) == 0 {
			run = t.runWorkload
		}
		own := crashtable.TrialOf(trial.Plan)
		outcome, err := run(own, hooks)
		return outcome.journal, t.announcing(own, outcome.failures), err
	}
	t.Every(name, shard, all)
}

func (t *tableSearch) play(trial search.Trial, hooks search.Hooks) (o tableOutcome, err error) {
	s := t.subject
	s.judged = func(r *crashtable.Run) { o.run = r }
	outcome, err := s.Run(trial.Plan, trial.Seed, hooks)
	if err != nil {
		return o, err
	}
	o.abandoned = outcome.Abandoned != "" || o.run.Unjudged
	o.journal, o.failures, err = t.failuresOf(outcome)
	for _, failure := range o.failures {
		o.run.AddForeign(failure.Violation.PlainName(), failure.Violation.Headline()) // a spin is known only now
	}
	return o, err
}

// runOne stores the result of a trial. A failure that its checkup has without the fault too is
// reported without the fault.
func (t *tableSearch) runOne(trial crashtable.Trial, hooks search.Hooks) (tableOutcome, error) {
	o, err := t.play(search.Trial{Plan: trial.Plan(), Seed: t.Seed}, hooks)
	if err != nil {
		return o, err
	}
	result, usual := t.results[trial.Key()], t.usual(trial)
	if base := t.results[trial.WithoutFaults().Key()].verdict; base != nil && !base.Accepted {
		o.failures = slices.DeleteFunc(o.failures, func(f finding.Failure) bool { return o.run.Repeats(usual, f.Violation.PlainName()) })
	}
	switch {
	case o.abandoned: // the result names it
	case len(search.Injected(o.journal)) < len(trial.Faults):
		result.missed = true
	default:
		result.harms = o.run.Harms
		result.verdict = new(o.run.Verdict(trial, o.violated(), usual))
	}
	return o, nil
}

// runWorkload is runOne for a generated workload without faults.
func (t *tableSearch) runWorkload(trial crashtable.Trial, hooks search.Hooks) (tableOutcome, error) {
	var survey search.Survey
	hooks.Issuing = survey.Issuing
	o, err := t.runOne(trial, hooks)
	if err == nil && !o.abandoned && !o.failsInWorkload() {
		t.results[trial.Key()].reach = new(t.planner.ReachOf(trial, o.run, o.journal, survey.Sites(o.journal)))
	}
	return o, err
}

func (t *tableSearch) reaches(workloads []crashtable.Plan) (reaches []crashtable.Reach) {
	for _, plan := range workloads {
		if reach := t.results[plan.Key()].reach; reach != nil {
			reaches = append(reaches, *reach)
		}
	}
	return reaches
}

func (t *tableSearch) followUps(table *CrashTable, plans []crashtable.Plan) []crashtable.Plan {
	var followUps []crashtable.Plan
	for _, plan := range plans {
		verdict := t.results[plan.Key()].verdict
		if verdict == nil {
			continue
		}
		if followUp, ok := table.FollowUp(plan, *verdict); ok {
			followUps = append(followUps, followUp)
		}
	}
	return followUps
}

// fill sums up the runs of each cell, and of each claim.
func (t *tableSearch) fill(table *CrashTable, plans []crashtable.Plan) error {
	var faultFree []*crashtable.Verdict
	for _, plan := range plans {
		if verdict := t.results[plan.Key()].verdict; verdict != nil && len(plan.Faults) == 0 {
			faultFree = append(faultFree, verdict)
		}
	}
	crashtable.BlameOnce(faultFree)
	byCell := make([][]crashtable.Verdict, len(table.Cells))
	for _, plan := range plans {
		if verdict := t.results[plan.Key()].verdict; verdict != nil {
			byCell[plan.Cell] = append(byCell[plan.Cell], *verdict)
		}
	}
	table.AddEndings(byCell)
	table.Claims = append(t.table.Claims(slices.Concat(byCell...)), table.Claims...)
	return search.Each(len(byCell), func(cell int) error {
		err := t.tellLateFromLost(byCell[cell])
		crashtable.Fill(&table.Cells[cell], byCell[cell])
		return err
	})
}

func (t *tableSearch) warnOfMissed(plans []crashtable.Plan) {
	var missed []string
	for _, plan := range plans {
		if t.results[plan.Key()].missed && !slices.Contains(missed, plan.Key()) {
			missed = append(missed, plan.Key())
		}
	}
	if len(missed) > 0 {
		t.report.warn(fmt.Sprintf("%d plans of the crash table never reached their injection point, "+
			"so their cells are incomplete; the first is: %q", len(missed), missed[0]))
	}
}

// tellLateFromLost repeats the overdue runs of a cell with more patience. It stops at the first
// that stays overdue, since that decides the cell and long runs are costly.
func (t *tableSearch) tellLateFromLost(verdicts []crashtable.Verdict) error {
	for i := range verdicts {
		verdict := &verdicts[i]
		if !verdict.Harm.Overdue() || t.subject.seen.isCutOff() {
			continue
		}
		run, err := t.subject.runPatiently(verdict.Plan(), t.Seed)
		if err != nil || run == nil || slices.ContainsFunc(run.Harms, crashtable.Harm.Overdue) {
			return err
		}
		verdict.Harm.Outcome = history.Late
		verdict.Recovery = run.Recovered()
	}
	return nil
}
