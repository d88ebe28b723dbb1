package simtest

// A test as a subject of package search.

import (
	"cmp"
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// searcher is the state of one search.
type searcher struct {
	search.Searcher
	subject subject
	report  *Report
	causes  []finding.Cause // of the first failures, which have been shrunk
	// table is nil unless the world is that of a crash table.
	table *crashtable.Subject
	// failsInWorkload says that its run without a fault does not get as far as the checkup.
	failsInWorkload bool
	spins           diagnose.Spins
	// room is nil unless faults have to end before Options.Limit.
	room *search.Room
}

func (h *searcher) search(baseline *journal.Journal) error {
	s, report := h.subject, h.report
	o := s.options
	shard, _ := o.shard()
	report.engine, report.concurrent = hasEngine(baseline), s.seen.concurrent.Load()
	if h.table != nil {
		o.Lease = cmp.Or(o.Lease, h.table.Rules.Recovery)
	}
	h.Searcher = search.Searcher{
		Run: h.run, Baseline: baseline, Survey: h.Survey, Seed: o.Seed, Shard: shard, Deadline: s.budget.Enter(budget.Searching),
		KeepGoing: o.KeepGoing, Long: o.Long, Progress: func(extent string) { o.progress(clip.ToTerminal("searching: " + extent)) },
		Setting: injection.Setting{
			Allows: h.allows, LeaseSpans: faultSpans(baseline, o.Lease), ClockSkew: o.ClockSkew,
			KnowPID: *s.seen.pidHosts.Load(), UseAtomics: *s.seen.atomicHosts.Load(), Concurrent: report.concurrent,
			KeepDeadSessions: *s.seen.sessionKeepers.Load(),
		},
	}
	if o.KeepGoing {
		h.Causes = h.countCauses
	}
	if err := h.applyScope(); err != nil {
		return err
	}
	if o.Limit > 0 && h.table == nil {
		h.room = search.NewRoom(baseline, o.Limit)
	}
	h.Begin()
	report.Windows = len(search.Calls(baseline))
	if h.Err = s.checkBaseline(baseline); report.engine {
		h.Err = checkEngineBaseline(baseline)
	}
	named := search.ByName(o.strategy)
	afterSearch := func() {}
	if h.table != nil {
		afterSearch = h.fillTable()
	} else if report.engine && named.Stages == nil {
		h.everyCrash()
	}
	h.Deadline = s.budget.Enter(budget.Searching)
	switch {
	case h.table != nil && o.Runs == 0:
	case named.Stages != nil:
		named.Stages(&h.Searcher, o.Runs)
	default:
		h.Standard(o.Runs)
	}
	afterSearch()
	if h.Cut != "" {
		report.Cut = h.budgetText()
	}
	if report.timedOut || (h.Cut != "" && s.budget.IsCutOff()) {
		report.Cut = h.timeoutText()
	}
	if h.FirstFailure > 0 {
		report.FirstFailure = report.Runs + h.FirstFailure
	}
	report.Runs, report.Stages, report.Tried, report.NotTried = report.Runs+h.Runs, h.Stages, h.Tried, h.notTried()
	report.shortened = h.room.Note()
	report.Costly = h.spins.Worst()
	if h.table != nil && h.table.Spent != nil {
		report.spent = h.table.Spent(s.seen.start.Costliest())
	}
	report.InWorkload = h.Covered.Faults
	report.CallSitesHit, report.CallSites = h.Covered.CallSites()
	if err := cmp.Or(h.Err, h.checkReached()); err != nil {
		return err
	}
	if len(h.Drivers) > 0 && report.CallSites == 0 && len(h.Tried) > 0 && h.Tried[faults.Pause] == 0 && !h.Failed {
		report.warn("only clients and drivers make calls, and they get no faults; add the code under test with World.Go or World.Exec")
	}
	return nil
}

// fillTable returns what to call after the search that follows the table.
func (h *searcher) fillTable() (afterSearch func()) {
	s, report := h.subject, h.report
	h.Failed = len(report.failures) > 0
	filler := &crashtable.Filler{
		Searcher: &h.Searcher, Subject: h.table, Simulate: s.run, Usuals: &s.seen.usual, Budget: s.budget,
		FailuresOf: h.failuresOf,
		Record:     func(failures []finding.Failure) bool { return h.recorder(failures)() },
		Print:      s.options.progress,
		Focus:      crashtable.Focus{IsQuick: s.options.Quick},
	}
	detach := func() {}
	if h.table.Learn != nil {
		detach = s.options.watcher.attach(filler, s.seen)
	}
	filler.Fill()
	report.answer = filler.Answer
	report.CrashTable = filler.Table
	report.Runs += filler.Baselines
	report.Cut = filler.Lacks
	report.failedInTable = filler.FailedInTable
	report.timedOut = filler.TimedOut
	report.warn(filler.Warnings...)
	if filler.Table != nil && !h.KeepGoing { // which keeps its own order
		crashtable.PlainestFirst(report.failures, filler.Table.Endings)
	}
	restore := filler.PrepareSearch(h.failsInWorkload)
	return func() {
		detach()
		restore()
		filler.AnnounceIfCutOff()
	}
}

// budgetText says where the budget has ended the search, after what the table lacks.
func (h *searcher) budgetText() string {
	shorter := "World.Until ends runs earlier"
	if h.table != nil {
		shorter = "Options{Runs: NoRuns} runs only the crash table"
	}
	text := fmt.Sprintf("the budget of %v was spent after %s. %s, Options.Budget gives more time.", h.subject.options.Budget, h.Cut, shorter)
	if h.table != nil && h.report.Cut != "" {
		return h.report.Cut + " Then " + text
	}
	return text
}

func (h *searcher) allows(kind faults.Kind) bool {
	d, _ := injection.Lookup(kind)
	return h.subject.options.allows(kind) && (!d.OptIn || h.subject.seen.optedIn(kind))
}

func (h *searcher) run(trial search.Trial, hooks search.Hooks) (j *journal.Journal, record func() bool, err error) {
	outcome, err := h.subject.runInRoom(h.room, trial, hooks)
	if err != nil {
		return nil, nil, err
	}
	j, failures, err := h.failuresOf(outcome)
	return j, h.recorder(failures), err
}

// failuresOf takes the journal out of an outcome, and returns the failures that are not accepted.
func (h *searcher) failuresOf(outcome *finding.Outcome) (*journal.Journal, []finding.Failure, error) {
	j := outcome.Journal
	h.spins.Add(h.Baseline, j, outcome.Plan)
	outcome.Journal = nil // Shrink recreates it
	failures, err := h.subject.unaccepted(h.subject.failures(fmt.Sprintf("seed %d", outcome.Seed), outcome))
	return j, failures, err
}

// recorder returns the function that adds the failures of a run to the report.
func (h *searcher) recorder(failures []finding.Failure) func() bool {
	return func() (news bool) {
		if !h.KeepGoing {
			h.report.failures = append(h.report.failures, failures...)
			return len(failures) > 0
		}
		for _, failure := range failures {
			known, grown, err := h.subject.filter().AddNews(h.report.failures, failure)
			h.report.failures = known
			h.Err = cmp.Or(h.Err, err)
			news = news || grown
		}
		return news
	}
}

// countCauses shrinks the failures that are new, since only a shrunk plan shows its cause.
func (h *searcher) countCauses() int {
	first := len(h.causes)
	for i, f := range runner.ShrinkAll(h.report.failures[first:], h.subject.ShrinkRules().Budget, nil) {
		h.report.failures[first+i] = *f
		h.causes = append(h.causes, finding.CauseOf(f, finding.StoryOf(f)))
	}
	count := len(finding.ByCause(h.causes, func(c finding.Cause) finding.Cause { return c }))
	h.report.atLimit = count >= search.MaxFailures
	return count
}

// maxEnumeration bounds the steps of all runs of everyCrash, to a few minutes.
const maxEnumeration = 100_000_000

// everyCrash crashes an engine in every window, since it promises to survive each. That is bounded
// only by a budget that the user has set. A run with hours of retries has too many windows, nearly
// all in idle polls, and leaves its crashes to the search.
func (h *searcher) everyCrash() {
	windows := len(search.Windows(h.Baseline))
	if int64(windows)*int64(h.Baseline.Events[len(h.Baseline.Events)-1].Step) > maxEnumeration {
		return
	}
	h.Deadline = h.subject.budget.Enter(budget.Enumerating)
	h.report.Windows = windows
	if missed := h.EveryCrash(); missed > 0 {
		h.report.Cut = fmt.Sprintf("%d crashes never reached their injection point, since runs differ", missed)
	}
}

// timeoutText counts the runs of every stage, since the stage that was cut may have had none.
func (h *searcher) timeoutText() string {
	extent := "all but the last runs"
	if h.Cut != "" {
		extent = fmt.Sprintf("%d runs, at %s", h.report.Runs+h.Runs, h.Cut)
	}
	return fmt.Sprintf("the test's -timeout was near after %s. Raise it, or split the test by Options.Shard.", extent)
}
