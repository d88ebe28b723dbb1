package simtest

// Check as a front end of package runner: it translates its options, and prints the records.

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// keepVariable is the environment variable that, if set, enables saving failing plans.
const keepVariable = "FENCEPOST_KEEP"

// errReplaying keeps a fresh process from repeating searches.
var errReplaying = errors.New("simtest: this process only replays the runs of a later Check")

// worldSearch is the search of one Check. It implements runner.Search.
type worldSearch struct {
	t       testing.TB
	check   checkID
	options Options
	build   func(*World)
	// report is that of Find.
	report *Report
}

func (s *worldSearch) runner() *runner.Runner {
	fresh := s.check.fresh(s.t)
	resolved, _ := s.options.resolved() // Find reports an error
	// A fresh process would read the file that this test has changed, or repeat the references that
	// are most of a command's time.
	if resolved.records != "" || *focusFinding != "" {
		fresh = nil
	}
	if fresh != nil {
		fresh.Limit = func(runs int) time.Duration { return s.report.searched.replayLimit(runs) }
		fresh.OutOfTime = func() bool {
			searched := s.report.searched
			return searched.budget.IsCutOff() || searched.options.watcher.hasInterrupted()
		}
		fresh.Passing = s.passing
		fresh.Preparation = func() time.Duration { return s.report.searched.seen.learning }
	}
	// A kept plan that fails would end the test before a finding is checked, or its file rewritten.
	_, lines, _ := runner.FolderOf(s.t.Name()).ReadBeside(runner.ApprovedFile) // servicetest reports an error
	rewrites := resolved.records != "" && lines != ""
	r := &runner.Runner{
		Search:       s,
		Given:        s.options.Plan != "",
		SkipKept:     *focusFinding != "" || rewrites,
		Plans:        runner.FolderOf(s.t.Name()),
		ShrinkBudget: s.shrinkBudget,
		Shrinking:    s.announceShrinking,
		Fresh:        fresh,
	}
	if os.Getenv(keepVariable) != "" {
		r.Keep = r.Plans
	}
	return r
}

// Try implements runner.Search.
func (s *worldSearch) Try(trial search.Trial) (runner.Attempt, error) {
	options := s.options
	options.Seed = trial.Seed
	options.Plan = "\n" + trial.Plan.String() // an empty plan is a plan too
	options.kept = true
	report, err := Explore(options, s.build)
	if gone, ok := errors.AsType[*unknownScene](err); ok && gone.isOfApplication {
		return runner.Attempt{Journal: &journal.Journal{}, Unreached: "scene " + gone.name}, nil
	}
	if err != nil {
		return runner.Attempt{}, err
	}
	attempt := runner.Attempt{Journal: report.Journal, Ineffective: report.Ineffective}
	if len(report.failures) == 0 && !report.searched.seen.accepted.any() {
		attempt.Unreached = report.unreached()
	}
	failures, err := report.searched.unaccepted(report.failures)
	attempt.Failures = perInvariant(failures)
	return attempt, err
}

// Find implements runner.Search. It returns the findings of a crash table, and then the first
// failure of each other invariant. With KeepGoing it returns one of each finding.
func (s *worldSearch) Find() (_ []finding.Failure, err error) {
	hasSearched.Store(true)
	s.report, err = Explore(s.options.logging(s.t), s.build)
	if err != nil {
		return nil, err
	}
	switch options := s.report.searched.options; {
	case s.report.answer.Text != "":
		return s.report.CrashTable.TraceAsked(s.report.failures, s.report.searched.budget), nil
	case options.Plan != "":
		return distinctFindings(s.report.failures), nil
	case options.KeepGoing:
		return s.report.failures, nil
	}
	s.noteUnprinted()
	ofTable := s.report.CrashTable.Trace(s.report.failures, s.report.searched.budget)
	told := func(f finding.Failure) bool { return s.report.CrashTable.Tells(f.Violation.PlainName()) }
	others := slices.DeleteFunc(slowLast(s.report.failures), told)
	return append(ofTable, distinctFindings(perInvariant(others))...), nil
}

// passing implements runner.Fresh.Passing. A search with a warning may be known to differ already.
func (s *worldSearch) passing() (runner.Replayable, *runner.Samples) {
	if s.report.Status == Failed || s.report.Warning != "" {
		return nil, nil
	}
	return s.report.searched, &s.report.searched.seen.samples
}

// announceShrinking also prints the plans if a timeout may end the test while they are shrunk.
func (s *worldSearch) announceShrinking(failures []finding.Failure) {
	o := s.report.searched.options
	end := time.Now().Add(2 * s.report.searched.ShrinkRules().Budget)
	for _, failure := range failures {
		if failure.Shrunk && !failure.Unfinished {
			continue
		}
		o.progress(clip.ToTerminal("shrinking a failure: " + clip.FirstLine(failure.Violation.String())))
		if !o.testEnds.IsZero() && o.testEnds.Before(end) {
			o.progress(fmt.Sprintf("-timeout is near; unshrunk, it replays with Seed: %d, Plan: %q",
				failure.Outcome.Seed, cmp.Or(failure.Outcome.Plan.String(), "\n")))
		}
	}
}

// print reports the result of the runner to the test.
func (s *worldSearch) print(result runner.Result, err error) {
	t := s.t
	t.Helper()
	stale := s.printKept(result)
	if broken, ok := errors.AsType[*runner.PlanError](err); ok {
		err = fmt.Errorf("%w: %w", ErrInvalid, broken)
	}
	if err != nil {
		t.Fatal(err)
	}
	if !result.Searched {
		return
	}
	defer s.failIfInterrupted()
	defer s.notePrinted()
	report, options := s.report, s.report.searched.options
	if report.answer.Text != "" {
		s.printAnswer(result.Records)
		return
	}
	if slices.ContainsFunc(result.Records, func(r runner.Explained) bool { return r.Unfinished }) {
		options.progress("shrinking stopped early, so the plan may not be minimal; Options.Budget gives more time")
	}
	omitted, isOnlyOmitted := result.NotReplayed.(runner.OmittedReplays)
	if result.NotReplayed != nil && !(isOnlyOmitted && report.isBrief()) {
		t.Log(result.NotReplayed)
	}
	s.linkTable()
	causes := s.printCauses(s.printFindings(result.Records))
	s.printGivenPlan()
	report.doubt(stale...)
	if result.Differs != nil {
		report.doubt(result.Differs.String())
	}
	if options.Plan == "" && report.Status != Failed {
		report.searched.logOmissions(t)
	}
	report.log(t, options) // last, so that failures are printed first
	if causes != "" {
		t.Log(causes)
	}
	s.printTable(omitted.Count)
}

// printGivenPlan fails the test if Options.Plan has not done what it says.
func (s *worldSearch) printGivenPlan() {
	t, report := s.t, s.report
	t.Helper()
	for _, fault := range report.NotTriggered {
		if names := report.Journal.Processes; fault.Process != faults.AnyProcess && !slices.Contains(names, fault.Process) {
			t.Errorf("this fault of Options.Plan names an unknown process: %s; the world has %q", fault, names)
			continue
		}
		t.Errorf("the run never reached the injection point of this fault of Options.Plan: %s", fault)
	}
	if len(report.NotTriggered) == 0 && report.unreached() != "" {
		t.Error("the run never reached a switch of Options.Plan")
	}
	for _, fault := range report.Ineffective {
		t.Errorf("this fault of Options.Plan has no effect: %s", fault)
	}
	j := report.Journal
	printed := j != nil && slices.ContainsFunc(j.Output, func(o journal.Output) bool { return !o.Note })
	if len(report.failures) == 0 && (printed || (j != nil && report.searched.seen.isTable.Load())) {
		var text strings.Builder
		_ = timeline.Write(&text, j, timeline.User(j, engineView(j), nil)) // a strings.Builder does not fail
		t.Log("the timeline, with the programs' output:\n" + text.String())
	}
}
