package simtest

// Filling a crash table. Its runs come before the general search.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// tableSearch is the state of one table.
type tableSearch struct {
	*searcher
	// results has an entry for each trial before that runs, so concurrent runs only read the map.
	results map[crashtable.Trial]*tableResult
	// usual has the harm of each scene without a fault.
	usual map[string][]crashtable.Harm
}

// tableResult is what came of one trial. It is zero if the trial has not run, or was abandoned.
type tableResult struct {
	verdict *crashtable.Verdict
	missed  bool // the fault has not fired
}

// tableOutcome is a run of a scene.
type tableOutcome struct {
	run      *crashtable.Run
	journal  *journal.Journal
	failures []finding.Failure // those that the options do not accept
}

// fillTable runs the table's plans. As with the crashes of an engine, only a budget that the user
// has set cuts them short.
func (h *searcher) fillTable() {
	defer h.suspendDefaultBudget()()
	h.Failed = len(h.report.failures) > 0
	t := &tableSearch{searcher: h, results: map[crashtable.Trial]*tableResult{}, usual: map[string][]crashtable.Harm{}}
	baselines, err := t.runBaselines()
	h.Err = cmp.Or(h.Err, err)
	if h.Err != nil {
		return
	}
	scope := crashtable.Scope{Permits: h.Permits, ClockSkew: h.ClockSkew}
	recovery := crashtable.FirstCrash(h.table, scope, baselines)
	if h.Err = t.runRecovery(&recovery); h.Err != nil {
		return
	}
	table, plans := crashtable.Plans(h.table, scope, baselines, recovery)
	h.report.CrashTable = table
	t.runAll("plans of the crash table", h.Shard, plans)
	followUps := t.followUps(table, plans)
	t.runAll("shorter faults", search.Shard{}, followUps) // each shard follows up its own runs
	plans = append(plans, followUps...)
	h.Err = cmp.Or(h.Err, t.fill(table, plans))
	table.Claims = append(table.Claims, recovery.Unchecked()...)
	t.warnOfMissed(plans)
	h.report.failedInTable = h.Failed
}

// runBaselines plays each scene without a fault.
func (t *tableSearch) runBaselines() ([]crashtable.Baseline, error) {
	scenes := t.table.Scenes
	surveys := make([]search.Survey, len(scenes))
	outcomes := make([]tableOutcome, len(scenes))
	for _, scene := range scenes {
		t.results[crashtable.Trial{Scene: scene.Name}] = &tableResult{}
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
		t.Failed = t.recorder(outcome.failures)() || t.Failed
		t.usual[scenes[i].Name] = outcome.run.Harms
		t.subject.seen.unfair.Store(sceneRun{scenes[i].Name, t.Seed}, outcome.run.FoundUnfair)
		baseline := crashtable.Baseline{Scene: scenes[i], Journal: outcome.journal}
		baseline.Failed = len(outcome.failures) > 0 || !outcome.run.Finished
		if !baseline.Failed {
			baseline.Sites = t.AddScene(scenes[i].Name, outcome.journal, &surveys[i])
			baseline.Spans = outcome.run.Spans()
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
	trial := crashtable.Trial{Scene: recovery.Name, Fault: recovery.Crash}
	outcome, err := s.Run(trial.Plan(), t.Seed, search.Hooks{Issuing: survey.Issuing})
	if err != nil {
		return err
	}
	recovery.Journal = outcome.Journal
	recovery.Sites = survey.Sites(outcome.Journal)
	recovery.Until = run.Checkup
	recovery.Failed = len(outcome.Violations) > 0 || !run.Finished
	return nil
}

// runAll runs the trials that are new.
func (t *tableSearch) runAll(name string, shard search.Shard, plans []crashtable.Plan) {
	var all []faults.Plan
	for _, plan := range plans {
		if t.results[plan.Trial] == nil {
			t.results[plan.Trial] = &tableResult{}
			all = append(all, plan.Plan())
		}
	}
	defer func() { t.Run = t.run }()
	t.Run = func(trial search.Trial, hooks search.Hooks) (*journal.Journal, func() bool, error) {
		outcome, err := t.runOne(crashtable.TrialOf(trial.Plan), hooks)
		return outcome.journal, t.recorder(outcome.failures), err
	}
	t.Every(name, shard, all)
}

// runOne stores the result of a trial.
func (t *tableSearch) runOne(trial crashtable.Trial, hooks search.Hooks) (o tableOutcome, err error) {
	s := t.subject
	s.judged = func(r *crashtable.Run) { o.run = r }
	outcome, err := s.Run(trial.Plan(), t.Seed, hooks)
	if err != nil {
		return o, err
	}
	o.journal, o.failures, err = t.failuresOf(outcome)
	var violated []string
	for _, failure := range o.failures {
		violated = append(violated, failure.Violation.PlainName())
		o.run.AddForeign(failure.Violation.PlainName(), failure.Violation.Headline()) // a spin is known only now
	}
	switch {
	case outcome.Abandoned != "": // the result names it
	case len(search.Injected(o.journal)) < len(outcome.Plan.Faults):
		t.results[trial].missed = true
	default:
		t.results[trial].verdict = new(o.run.Verdict(trial, violated, t.usual[trial.Scene]))
	}
	return o, err
}

func (t *tableSearch) followUps(table *CrashTable, plans []crashtable.Plan) []crashtable.Plan {
	var followUps []crashtable.Plan
	for _, plan := range plans {
		verdict := t.results[plan.Trial].verdict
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
	byCell := make([][]crashtable.Verdict, len(table.Cells))
	for _, plan := range plans {
		if verdict := t.results[plan.Trial].verdict; verdict != nil {
			byCell[plan.Cell] = append(byCell[plan.Cell], *verdict)
		}
	}
	table.Claims = t.table.Claims(slices.Concat(byCell...))
	return search.Each(len(byCell), func(cell int) error {
		err := t.tellLateFromLost(byCell[cell])
		crashtable.Fill(&table.Cells[cell], byCell[cell])
		return err
	})
}

func (t *tableSearch) warnOfMissed(plans []crashtable.Plan) {
	var missed []crashtable.Trial
	for _, plan := range plans {
		if t.results[plan.Trial].missed && !slices.Contains(missed, plan.Trial) {
			missed = append(missed, plan.Trial)
		}
	}
	if len(missed) > 0 {
		t.report.warn(fmt.Sprintf("%d plans of the crash table never reached their injection point, "+
			"so their cells are incomplete; the first is: %s, in the scene %s", len(missed), missed[0].Fault, missed[0].Scene))
	}
}

// tellLateFromLost repeats the overdue runs of a cell with more patience. It stops at the first
// that stays overdue, since that decides the cell and long runs are costly.
func (t *tableSearch) tellLateFromLost(verdicts []crashtable.Verdict) error {
	for i := range verdicts {
		verdict := &verdicts[i]
		if !verdict.Harm.Overdue() {
			continue
		}
		run, err := t.subject.runPatiently(verdict.Plan(), t.Seed)
		if err != nil || run == nil || slices.ContainsFunc(run.Harms, crashtable.Harm.Overdue) {
			return err
		}
		verdict.Harm.Outcome = crashtable.Late
		verdict.Recovery = run.Recovered
	}
	return nil
}
