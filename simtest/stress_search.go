package simtest

// Stress as a front end of package runner: it translates a request, and the records of the runner.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
)

// testSearch is one slice of the search of an ordinary test.
type testSearch struct {
	stress.Search
	t       *testing.T
	check   checkID
	subject subject
	// alone says that a fresh process can judge a failure before it is reported.
	alone bool
	// subtests lists those that can be searched one by one. Its first call takes a run.
	subtests func() []string
}

// searchTest returns an error only for bad input. Without a body it searches the test binary. found
// gets a first result for each failure, in case the process is ended while that is shrunk.
func searchTest(t *testing.T, check checkID, body func(*testing.T), request stress.Request, found func(stress.Result)) (stress.Result, error) {
	defer gcpolicy.Borrow()()
	request.SharesVariables = request.SharesVariables || body != nil
	s := &testSearch{Search: stress.Search{Request: request}, t: t, check: check}
	s.alone = body == nil || worker.RunsOnly(t.Name()) // simrun stress simulates TestMain
	test, err := newOrdinaryTest(t, body, request)
	if err != nil {
		return stress.Result{}, err
	}
	if request.State.Measured != "" {
		test.facts.measured.Store(new(request.State.Measured))
	}
	accepted, err := s.readAccepted()
	if err != nil {
		return stress.Result{}, err
	}
	s.subject = test.subject(Options{Seed: request.Seed, Budget: request.Patience, Accept: accepted})
	s.Subject = s.subject
	s.subtests = sync.OnceValue(func() []string { return s.subject.subtests(t.Name()) })
	if worker.Replaying() {
		s.check.answerReplays(t, func() (runner.Replayable, error) { return s.subject, nil })
		if body == nil {
			t.SkipNow() // the file of the result belongs to the process that asks
		}
		return stress.Result{Status: stress.SkippedItself}, nil
	}
	if found != nil {
		s.Found = func(f *finding.Failure) { found(s.provisional(f)) }
	}
	s.subject.budget.Length = request.Budget
	s.subject.budget.Enter(budget.Searching)
	s.Fatal = s.subject.fatalFailure()
	s.noteReadingOfFatal()
	ran, err := s.runner().Run()
	if broken, ok := errors.AsType[*runner.PlanError](err); ok {
		return stress.Result{}, broken
	}
	return s.result(request.State, ran, err)
}

// noteReadingOfFatal is for a run that has measured memory in an earlier process, and then ended
// it. That makes its failure doubtful, unless a plan was kept for it.
func (s *testSearch) noteReadingOfFatal() {
	if s.Fatal == nil || s.Fatal.Violation.Measured == "" {
		return
	}
	plans, _ := s.plans().Read() // then it stays doubtful
	if slices.ContainsFunc(plans, func(p runner.Plan) bool { return p.IsFor(s.Fatal.Violation) }) {
		s.Fatal.Violation.Measured = ""
		return
	}
	s.subject.test.facts.measured.Store(new(s.Fatal.Violation.Measured))
}

// name is that of the test or subtest that is searched.
func (s *testSearch) name() string { return cmp.Or(s.Subtest, s.t.Name()) }

func (s *testSearch) plans() runner.Folder {
	if s.SharesPlans {
		return runner.FolderOf(s.t.Name())
	}
	return runner.FolderOf(s.name())
}

func (s *testSearch) runner() *runner.Runner {
	isFirstSlice := s.State.Runs == 0
	fresh := s.check.fresh(s.t)
	fresh.Alone = s.alone
	fresh.Limit = func(runs int) time.Duration { return max(s.ShrinkBudget, s.subject.replayLimit(runs)) }
	fresh.Passing = func() (runner.Replayable, *runner.Samples) {
		if !isFirstSlice {
			return nil, nil
		}
		return s.subject, &s.subject.seen.samples
	}
	r := &runner.Runner{
		Search:       &s.Search,
		Given:        s.Replay,
		Plans:        s.plans(),
		SkipKept:     !isFirstSlice || len(s.Together) > 0 || s.Fatal != nil,
		ShrinkBudget: func() time.Duration { return s.ShrinkBudget },
		Shrink:       s.Shrink,
		Fresh:        fresh,
		Counts: func(f *finding.Failure) bool {
			return s.Line(f.Violation).Class == stress.Fails && !s.isAcceptedBySubtest(f.Violation) && !s.isLeftToParent()
		},
	}
	if s.Keep && !s.Replay && len(s.Together) == 0 {
		r.Keep = r.Plans
	}
	return r
}

// provisional describes a failure that is neither shrunk nor explained.
func (s *testSearch) provisional(f *finding.Failure) stress.Result {
	record := runner.Record{Violation: f.Violation, Seed: f.Outcome.Seed, Plan: f.Outcome.Plan.String(), Unfinished: true}
	found := stress.Finding{Record: record, Class: stress.Fails}
	found.Story.Random = true
	found.Cause.Place = finding.InTest
	s.addTests(&found, f)
	found.Reproduce = s.ReplayCommand(&found)
	return stress.Result{Status: stress.Searched, Findings: []stress.Finding{found}, State: stress.State{Complete: true}}
}

// result translates what the runner has returned. before is the state at the start of the slice.
func (s *testSearch) result(before stress.State, ran runner.Result, refusal error) (stress.Result, error) {
	result := stress.Result{
		State:    s.State,
		Runs:     s.State.Runs - before.Runs,
		Charged:  ran.Searching - s.FirstRun,
		Parallel: s.subject.test.facts.parallel.Load(),
		Notes:    s.notes(ran),
	}
	for name := range s.subject.test.facts.skippedNames.Range {
		result.Skipped = append(result.Skipped, name.(string))
	}
	for name := range s.subject.test.facts.rows.Range {
		result.Rows = append(result.Rows, name.(string))
	}
	if function := s.subject.test.facts.measured.Load(); function != nil {
		result.Unchecked = stress.Measures(*function)
		result.State.Measured = *function
	} else if s.State.MetReading { // the budget may end before that run is repeated
		result.Unchecked = "one of its runs reads memory statistics, which measure the real machine"
	}
	result.HasRacePlan = slices.ContainsFunc(ran.Plans, func(p runner.KeptResult) bool { return p.NeedsRace })
	for _, record := range ran.Records {
		if s.isAcceptedBySubtest(record.Violation) || !s.isOwn(record) {
			continue
		}
		found, err := s.findingOf(record)
		if err != nil {
			return result, err
		}
		result.Findings = append(result.Findings, found)
	}
	result.Status, result.Reason = s.status(result.Findings, refusal, before.Runs == 0)
	if refusal == nil && len(result.Findings) == 0 && s.isLeftToParent() {
		result.Status, result.Reason = stress.Refused, result.Unchecked
	}
	if result.Status == stress.Refused {
		result.Findings = nil
		result.Unfinished = errors.Is(refusal, stress.ErrUnfinished)
	}
	isSlow := !s.State.Complete && s.FirstRun > slowRun
	if s.maySplit() && before.Runs == 0 && (result.Status == stress.Refused || result.Unchecked != "" || isSlow) {
		result.Subtests = s.subtests()
	}
	return result, nil
}

func (s *testSearch) status(findings []stress.Finding, refusal error, isFirstSlice bool) (_ stress.Status, reason string) {
	facts := s.subject.test.facts
	failsAlways := slices.ContainsFunc(findings, func(f stress.Finding) bool { return f.Class == stress.AlwaysFails })
	unknownHosts := s.subject.seen.unknownHosts.list()
	switch {
	case refusal != nil:
		return stress.Refused, causeOfRefusal(refusal)
	case failsAlways && len(unknownHosts) > 0:
		return stress.Refused, "it needs a real server at " + strings.Join(unknownHosts, ", ")
	case len(findings)+len(s.State.Others) > 0, s.subject.seen.accepted.any():
		return stress.Searched, ""
	case !isFirstSlice:
		return stress.Searched, "" // an earlier slice has seen the test run
	case !facts.ran.Load() && facts.skipped.Load() != nil:
		return stress.SkippedItself, cmp.Or(*facts.skipped.Load(), "it calls SkipNow")
	case !facts.ran.Load():
		return stress.NeverRan, "TestMain does not run it"
	case !facts.matched.Load():
		return stress.NoMatch, "it has no subtest that the pattern selects"
	case s.Unreached != "":
		return stress.NotReplayed, "the run passes, but shows nothing, since it has not reached " + s.Unreached + " of its plan"
	}
	return stress.Searched, ""
}

// causeOfRefusal returns the cause in the error of a run as one line, without the advice for the
// users of Check.
func causeOfRefusal(err error) string {
	const maxLines = 2
	cause := err.Error()
	if refusal, ok := errors.AsType[*refusalError](err); ok {
		cause = refusal.cause
	}
	lines := strings.Split(cause, "\n")
	return strings.Join(strings.Fields(strings.Join(lines[:min(maxLines, len(lines))], " ")), " ")
}

func (s *testSearch) notes(ran runner.Result) []stress.Note {
	var notes []stress.Note
	add := func(kind stress.NoteKind, subject string) {
		notes = append(notes, stress.Note{Kind: kind, Subject: subject})
	}
	for _, limit := range s.subject.seen.limits.list() {
		add(stress.Incomplete, limit)
	}
	if note, ok := s.State.CostlyNote(); ok && s.subject.test.facts.ran.Load() {
		notes = append(notes, note)
	}
	if facts := s.subject.test.facts; facts.ran.Load() && facts.skipped.Load() != nil && len(s.Together) == 0 {
		add(stress.Incomplete, "the test skips itself in some runs")
	}
	if s.State.CloseCall != "" {
		add(stress.NotCounted, s.State.CloseCall)
	}
	if ran.Differs != nil {
		add(stress.Incomplete, ran.Differs.String())
	}
	// A test that cannot be checked alone has been searched alone all the same.
	if ran.NotReplayed != nil && len(ran.Records) > 0 {
		add(stress.Incomplete, ran.NotReplayed.Error())
	}
	for i, f := range s.subject.options.Accept {
		kind := stress.AcceptedNotMet
		if s.subject.seen.accepted.runs[i] > 0 {
			kind = stress.AcceptedMet
		}
		add(kind, fmt.Sprintf("%q: %s", f.Message, f.Reason))
	}
	for _, plan := range ran.Plans {
		if plan.Unreached != "" && !plan.NeedsRace {
			add(stress.Obsolete, plan.Path)
		}
	}
	return notes
}

func (s *testSearch) findingOf(record runner.Explained) (found stress.Finding, err error) {
	line := s.Line(record.Violation)
	found = stress.Finding{
		Record:   record.Record,
		Class:    line.Class,
		Margin:   line.Margin,
		Run:      line.FirstRun,
		Exact:    line.Exact,
		Measures: record.Failure.Outcome.Measures,
		Isolated: isIsolated(record.Failure.Outcome),
	}
	if record.From != nil && s.Keep {
		found.Kept = record.From.Path
	}
	if !stress.Pauses(record.Failure.Outcome.Plan) {
		found.Margin = 0 // that of its line only ranks a failure at a certain time of day
	}
	if line.Class == stress.Fails && line.Margin > 0 {
		found.BelowMargin = s.Margin
	}
	if !s.alone && line.Class == stress.Fails && record.From == nil && s.LeavesStateBehind(record.Violation) {
		found.Replay = runner.Replay{Lost: true, Difference: "the first run has passed, and fails if it is repeated"}
	}
	s.addTests(&found, record.Failure)
	found.Reproduce = s.ReplayCommand(&found)
	if s.Command == "" {
		found.Reproduce, found.Flags = s.check.replayCommand(record.Failure, record.Portable)
	}
	found.Timeline, err = testTimeline(record.Failure)
	if err == nil && s.Pages && (found.Class != stress.Timing || s.Target != nil) {
		found.Page, err = pageOf(s.name(), record.Failure, record.Story, found.Reproduce)
	}
	return found, cmp.Or(err, record.KeepError)
}

// addTests names the test of a failure, and in a process with several tests all of those, in the
// order in which they ran.
func (s *testSearch) addTests(found *stress.Finding, f *finding.Failure) {
	found.TestName = cmp.Or(f.Violation.Test, s.name())
	found.Tests = runner.TestsOf(f.Subject)
	if len(found.Tests) == 0 || s.Shuffle == 0 {
		return
	}
	found.Shuffle = s.subject.test.order(found.Seed)
	// A test that was reported to fail has run after those that it needs.
	failing, _, _ := strings.Cut(f.Violation.Test, "/")
	if i := slices.Index(found.Tests, failing); i >= 0 {
		found.Tests = append(slices.Delete(slices.Clone(found.Tests), i, i+1), failing)
	}
}

// isIsolated reports whether a run has neither listened on a fixed address nor changed a file.
func isIsolated(outcome *finding.Outcome) bool {
	return !outcome.Journal.Goroutines.BoundFixedAddress && len(search.Calls(outcome.Journal)) == 0
}

// testTimeline leaves out the timeline of a run that has neither printed nor made a call.
func testTimeline(failure *finding.Failure) (string, error) {
	j := failure.Outcome.Journal
	if len(j.Output) == 0 && len(search.Calls(j)) == 0 {
		return "", nil
	}
	var text strings.Builder
	err := writeFailureTimeline(&text, failure, maxLines)
	return text.String(), err
}
