package crashtable

// Filling a crash table. Its runs come before the general search.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Filler runs the plans of one table. Set the fields up to Focus, and call Fill.
type Filler struct {
	// Searcher has begun. It runs the plans in parallel, and keeps the totals.
	*search.Searcher
	Subject  *Subject
	Simulate Simulate
	Usuals   *Usuals
	Budget   *budget.Budget
	// FailuresOf takes the journal out of an outcome, and returns the failures that the options do
	// not accept. Record adds those to the report, and says whether they are news.
	FailuresOf func(*finding.Outcome) (*journal.Journal, []finding.Failure, error)
	Record     func([]finding.Failure) bool
	// Print shows a line while the table runs.
	Print func(string)
	// The next four are only for an application. Status replaces its line of progress. Found, if
	// set, gets each bug at the first run that shows it.
	Status        func(string)
	Found         func(lines ...string)
	IsInterrupted func() bool
	Focus         Focus

	Filled
	planner *Planner
	// results has an entry for the key of each trial before that runs, so concurrent runs only read
	// the map.
	results   map[string]*tableResult
	news      tableNews
	selection selection
	progress  progress
	// omitted has the races that are left out, wholly or in part.
	omitted  []Omission
	deferred deferred
	// confirmed has the outcomes that a run without any jump has had.
	confirmed sync.Map
}

// Filled is what came of a table.
type Filled struct {
	// Table is nil if it could not be planned.
	Table *Table
	// Baselines counts the runs that Searcher.Runs leaves out.
	Baselines int
	// FailedInTable says that a plan has failed, which stops none of the others.
	FailedInTable bool
	// TimedOut says that runs which a pass needs are missing, since the test's -timeout was near.
	TimedOut bool
	// Lacks says which plans the budget or the Focus has left out.
	Lacks  string
	Answer Answer
	// Warnings say what a pass does not vouch for.
	Warnings []string
}

// Simulate runs the world of a subject.
type Simulate func(runner.Request) (Result, error)

// Result is what a run has seen. Run is nil unless its world is that of a table.
type Result struct {
	*finding.Outcome
	Run *Run
}

// tableResult is what came of one trial. It has no verdict if the trial has not run, or was
// abandoned.
type tableResult struct {
	// isListed says that a stage has taken the trial, perhaps for another shard.
	isListed bool
	verdict  *Verdict
	harms    []Harm
	missed   bool // a fault has not fired
	omitted  Omission
	// uncompared is Run.Uncompared.
	uncompared map[string][]string
	// reach is set for a generated workload without faults that gets to its checkup.
	reach *Reach
}

// tableOutcome is a run of a table's world.
type tableOutcome struct {
	run       *Run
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

// Fill runs the table's plans, and leaves an error in Err. The default budget does not cut them
// short.
func (t *Filler) Fill() {
	t.Budget.ReserveForReport()
	t.Deadline = t.Budget.Enter(t.stage())
	if t.Focus.Finding == "" { // whose answer comes first
		t.announceReference()
	}
	t.results = map[string]*tableResult{}
	t.news.began = time.Now()
	if t.Subject.compares() {
		t.selection.Focus = t.Focus
	}
	t.Err = cmp.Or(t.Err, t.Subject.Vacuous, t.selection.parse(t.Subject))
	if t.Err == nil {
		t.Err = t.plan()
	}
	if t.Err != nil {
		return
	}
	table := t.planner.Table
	t.Table = table
	plans, slow := t.withoutSlow(t.planner.Plans)
	single := slices.DeleteFunc(slices.Clone(plans), table.IsLarge)
	planThorough := sync.OnceValue(t.planner.Thorough)
	runDeferred := sync.OnceFunc(func() { t.runDeferred(false) })
	if t.Subject.compares() {
		planThorough()
		t.Err = t.beginApplication()
		t.runLikely()
	}
	if t.selection.isOfRace() {
		runDeferred()
	}
	t.runAll("plans of the crash table", t.Shard, single)
	shorter := t.followUps(table, single)
	t.runAll("shorter faults", search.Shard{}, shorter)
	t.TimedOut = t.hasTimedOut(slices.Concat(single, shorter))
	if t.isFull() {
		plans = slices.Concat(plans, t.runFurther(table, plans), shorter)
	} else {
		t.planner.ExcludeFurther()
		t.Lacks = "Options.Quick has left out the large faults and the generated workloads."
		plans = slices.Concat(single, shorter)
	}
	if t.isFull() {
		t.TimedOut = t.hasTimedOut(plans)
		// These come last, so that a test which they push past its -timeout passes in part.
		thorough, slowToo := t.withoutSlow(planThorough())
		t.runAll("further calls and races", t.Shard, thorough)
		runDeferred()
		plans = slices.Concat(plans, thorough)
		plans = append(plans, t.runSlow(slices.Concat(slow, slowToo))...)
	}
	plans = append(plans, t.deferred.plans...)
	table.Claims = append(table.Claims, t.planner.Unreached()...)
	t.Err = cmp.Or(t.Err, t.fill(table, plans))
	t.noteMissed(table, plans)
	t.FailedInTable = t.Failed
	if t.Subject.compares() {
		t.endApplication(plans)
	}
}

// stage lifts any budget for an application, or a slow machine would list fewer outcomes.
func (t *Filler) stage() budget.Stage {
	if t.Subject.compares() {
		return budget.Exhausting
	}
	return budget.Enumerating
}

func (t *Filler) plan() error {
	scenes := t.selection.scenesOf(t.Subject)
	for _, scene := range scenes {
		if t.Usuals.SceneOf(scene.Name).HasOwnReferences {
			if _, err := t.Subject.Prepare(scene.Name, t.Simulate.play); err != nil {
				return err
			}
		}
	}
	baselines, err := t.runBaselines(scenes)
	if err != nil {
		return err
	}
	permits := func(fault faults.Fault, site search.Site) bool {
		site.Time = 0 // a scene may last longer than the faults of the search's workload
		return t.Permits(fault, site)
	}
	scope := Scope{Permits: permits, Applies: t.Applies, ClockSkew: t.ClockSkew}
	recovery := FirstCrash(t.Subject, scope, baselines)
	if err := t.runRecovery(&recovery); err != nil {
		return err
	}
	t.planner = NewPlanner(t.Subject, scope, baselines, recovery)
	t.planner.Table.Claims = recovery.Unchecked()
	return nil
}

// runBaselines plays each scene without a fault. It keeps no run, which has its programs' memory.
func (t *Filler) runBaselines(scenes []Scene) ([]Baseline, error) {
	surveys := make([]search.Survey, len(scenes))
	baselines := make([]Baseline, len(scenes))
	announce := make([]func() bool, len(scenes))
	for i, scene := range scenes {
		t.results[Trial{Scene: scene.Name}.Key()] = &tableResult{isListed: true}
		baselines[i] = Baseline{Scene: scene, Journal: &journal.Journal{}, Failed: true} // if it is not played, its rows lack their runs
	}
	err := search.Each(len(scenes), func(i int) error {
		if i > 0 && t.Subject.compares() && (t.IsInterrupted() || t.Budget.IsAboutToTimeOut()) {
			return nil
		}
		trial := Trial{Scene: scenes[i].Name}
		outcome, err := t.runOne(trial, search.Hooks{Issuing: surveys[i].Issuing})
		if err != nil || outcome.run == nil {
			return err
		}
		failures := outcome.failures
		announce[i] = func() bool { return t.announcing(trial, failures)() }
		baseline := &baselines[i]
		baseline.Journal = outcome.journal
		baseline.Failed = outcome.failsInWorkload() && (len(outcome.failures) > 0 || !outcome.run.Finished)
		if !baseline.Failed {
			baseline.Spans = outcome.run.Subject.Spans()
			if turns := outcome.run.Subject.Turns; turns != nil {
				baseline.Turns = turns()
			}
			baseline.Situations = outcome.run.Situations()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range baselines {
		if announce[i] == nil {
			continue
		}
		t.Baselines++
		t.Failed = announce[i]() || t.Failed
		if !baselines[i].Failed {
			baselines[i].Sites = t.AddScene(scenes[i].Name, baselines[i].Journal, &surveys[i])
		}
	}
	return baselines, nil
}

// runRecovery only looks for the calls that follow a crash. That crash is judged in its own cell.
func (t *Filler) runRecovery(recovery *Recovery) error {
	if recovery.Crash.Kind == "" {
		return nil
	}
	var survey search.Survey
	plan := faults.Plan{Scene: recovery.Name, Faults: []faults.Fault{recovery.Crash}}
	outcome, err := t.Simulate(runner.Request{
		Trial:     search.Trial{Plan: plan, Seed: t.Seed},
		Hooks:     search.Hooks{Issuing: survey.Issuing},
		Uncounted: true,
	})
	if err != nil {
		return err
	}
	run := outcome.Run
	usual := t.usual(TrialOf(plan))
	isNew := func(v finding.Violation) bool { return !run.Repeats(usual, v.PlainName()) }
	recovery.Journal = outcome.Journal
	recovery.Sites = survey.Sites(outcome.Journal)
	recovery.Until = run.FirstCheckup
	recovery.Failed = slices.ContainsFunc(outcome.Violations, isNew) || (!run.Finished && !run.FirstCheckup.IsSet())
	return nil
}

// usual returns the harm of a trial's workload without its faults.
func (t *Filler) usual(trial Trial) []Harm {
	if len(trial.Faults) == 0 {
		return nil
	}
	return t.results[trial.WithoutFaults().Key()].harms
}

// runAll runs the trials that are new.
func (t *Filler) runAll(name string, shard search.Shard, plans []Plan) {
	var all []faults.Plan
	for _, plan := range plans {
		if t.results[plan.Key()] == nil {
			t.results[plan.Key()] = &tableResult{}
		}
		if result := t.results[plan.Key()]; !result.isListed && t.selection.selects(plan) {
			result.isListed = true
			all = append(all, plan.Plan())
		}
	}
	t.Run = func(trial search.Trial, hooks search.Hooks) (*journal.Journal, func() bool, error) {
		run := t.runOne
		if len(trial.Plan.Faults) == 0 {
			run = t.runWorkload
		}
		own := TrialOf(trial.Plan)
		outcome, err := run(own, hooks)
		return outcome.journal, t.announcing(own, outcome.failures), err
	}
	t.Every(name, shard, all)
}

func (t *Filler) play(trial search.Trial, hooks search.Hooks) (o tableOutcome, err error) {
	outcome, err := t.simulate(runner.Request{Trial: trial, Hooks: hooks})
	if err != nil {
		return o, err
	}
	o.run = outcome.Run
	o.abandoned = outcome.Abandoned != "" || o.run.Unjudged
	o.journal, o.failures, err = t.FailuresOf(outcome.Outcome)
	for _, failure := range o.failures {
		o.run.AddForeign(failure.Violation.PlainName(), failure.Violation.Headline()) // a spin is known only now
	}
	return o, err
}

// runOne stores the result of a trial. A failure that its checkup has without the fault too is
// reported without the fault.
func (t *Filler) runOne(trial Trial, hooks search.Hooks) (tableOutcome, error) {
	o, err := t.play(search.Trial{Plan: trial.Plan(), Seed: t.Seed}, hooks)
	if err != nil {
		return o, err
	}
	if err := t.confirm(trial, &o); err != nil {
		return o, err
	}
	if len(trial.Faults) == 0 {
		t.Usuals.note(trial, t.Seed, o.run)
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
		result.omitted = o.run.Omitted
		result.uncompared = o.run.Uncompared
		result.verdict = new(o.run.Verdict(trial, o.violated(), usual))
	}
	return o, nil
}

// runWorkload is runOne for a generated workload without faults.
func (t *Filler) runWorkload(trial Trial, hooks search.Hooks) (tableOutcome, error) {
	var survey search.Survey
	hooks.Issuing = survey.Issuing
	o, err := t.runOne(trial, hooks)
	if err == nil && !o.abandoned && !o.failsInWorkload() {
		t.results[trial.Key()].reach = new(t.planner.ReachOf(trial, o.run, o.journal, survey.Sites(o.journal)))
	}
	return o, err
}

func (t *Filler) reaches(workloads []Plan) (reaches []Reach) {
	for _, plan := range workloads {
		if reach := t.results[plan.Key()].reach; reach != nil {
			reaches = append(reaches, *reach)
		}
	}
	return reaches
}

func (t *Filler) followUps(table *Table, plans []Plan) []Plan {
	var followUps []Plan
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
func (t *Filler) fill(table *Table, plans []Plan) error {
	var faultFree []*Verdict
	for _, plan := range plans {
		if verdict := t.results[plan.Key()].verdict; verdict != nil && len(plan.Faults) == 0 {
			faultFree = append(faultFree, verdict)
		}
	}
	BlameOnce(faultFree)
	byCell := make([][]Verdict, len(table.Cells))
	for _, plan := range plans {
		if verdict := t.results[plan.Key()].verdict; verdict != nil {
			verdict.call = plan.call
			byCell[plan.Cell] = append(byCell[plan.Cell], *verdict)
		}
	}
	table.AddEndings(byCell)
	for _, plan := range plans {
		named := t.results[plan.Key()].uncompared
		for _, reason := range slices.Sorted(maps.Keys(named)) {
			table.addUncompared(reason, named[reason], t.Subject.Approvals)
		}
	}
	tolerated := toleratedIn(slices.Concat(byCell...))
	table.addUncompared(outcome.Uncompared, tolerated[outcome.Uncompared], t.Subject.Approvals) // those without a reason of their own
	t.reviewApprovals(byCell)
	table.listManners(slices.Concat(byCell...), t.Seed)
	table.listTolerated(tolerated)
	t.Warnings = append(t.Warnings, table.unchecked.warnings()...)
	table.Claims = append(t.Subject.Claims(slices.Concat(byCell...)), table.Claims...)
	return search.Each(len(byCell), func(cell int) error {
		err := t.tellLateFromLost(byCell[cell])
		Fill(&table.Cells[cell], byCell[cell])
		return err
	})
}

// noteMissed leaves a pass whole. The table has chosen those plans, and a call that a run never
// makes cannot fail.
func (t *Filler) noteMissed(table *Table, plans []Plan) {
	var missed []string
	for _, plan := range plans {
		if t.results[plan.Key()].missed && !slices.Contains(missed, plan.Key()) {
			missed = append(missed, plan.Key())
		}
	}
	if len(missed) > 0 {
		table.note(fmt.Sprintf("%d plans of the crash table never reached their injection point; the first is: %q", len(missed), missed[0]))
	}
}

// tellLateFromLost repeats the overdue runs of a cell with more patience. It stops at the first
// that stays overdue, since that decides the cell and long runs are costly.
func (t *Filler) tellLateFromLost(verdicts []Verdict) error {
	for i := range verdicts {
		verdict := &verdicts[i]
		if !verdict.Harm.Overdue() || t.Budget.IsCutOff() {
			continue
		}
		run, err := t.Simulate.Patiently(verdict.Plan(), t.Seed)
		if err != nil || run == nil || slices.ContainsFunc(run.Harms, Harm.Overdue) {
			return err
		}
		verdict.Harm.Outcome = history.Late
		verdict.Recovery = run.Recovered()
	}
	return nil
}

// Patiently repeats a run with longer deadlines. It returns nil if that run shows neither an
// overdue job nor a recovery, because something else has ended it.
func (simulate Simulate) Patiently(plan faults.Plan, seed uint64) (*Run, error) {
	request := runner.Aside(plan, seed)
	request.Patient = true
	result, err := simulate(request)
	if err != nil || result.Abandoned != "" {
		return nil, err
	}
	if !result.Run.Finished && !slices.ContainsFunc(result.Run.Harms, Harm.Overdue) {
		return nil, nil
	}
	return result.Run, nil
}
