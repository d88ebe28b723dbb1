package stress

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

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// slice is a Search with what it needs from the test binary.
type slice struct {
	Search
	t        *testing.T
	host     Host
	test     *Test
	subject  Subject
	accepted []runner.Known
	// alone says that a fresh process can judge a failure before it is reported.
	alone bool
	// subtests lists those that can be searched one by one. Its first call takes a run.
	subtests func() []string
}

// searchSlice returns an error only for bad input. Without a body it searches the test binary.
// found gets a first result for each failure, in case the process is ended while that is shrunk.
func searchSlice(t *testing.T, host Host, body func(*testing.T), request Request, found func(Result)) (Result, error) {
	defer gcpolicy.Borrow()()
	request.SharesVariables = request.SharesVariables || body != nil
	if err := host.Ready(); err != nil {
		return Result{}, err
	}
	s := &slice{Search: Search{Request: request}, t: t, host: host}
	s.alone = body == nil || worker.RunsOnly(t.Name()) // simrun stress simulates TestMain
	test, err := newTest(t, body, request)
	if err != nil {
		return Result{}, err
	}
	if request.State.Measured != "" {
		test.facts.measured.Store(new(request.State.Measured))
	}
	s.test = test
	s.accepted, err = s.readAccepted()
	if err != nil {
		return Result{}, err
	}
	s.subject = host.Subject(test, request, s.accepted)
	s.Subject = s.subject
	s.subtests = sync.OnceValue(s.listSubtests)
	if worker.Replaying() {
		host.AnswerReplays(t, func() (runner.Replayable, error) { return s.subject, nil })
		if body == nil {
			t.SkipNow() // the file of the result belongs to the process that asks
		}
		return Result{Status: SkippedItself}, nil
	}
	if found != nil {
		s.Found = func(f *finding.Failure) { found(s.provisional(f)) }
	}
	s.Fatal = s.subject.Begin(request.Budget)
	s.noteReadingOfFatal()
	ran, err := s.runner().Run()
	if broken, ok := errors.AsType[*runner.PlanError](err); ok {
		return Result{}, broken
	}
	return s.result(request.State, ran, err)
}

// noteReadingOfFatal is for a run that has measured memory in an earlier process, and then ended
// it. That makes its failure doubtful, unless a plan was kept for it.
func (s *slice) noteReadingOfFatal() {
	if s.Fatal == nil || s.Fatal.Violation.Measured == "" {
		return
	}
	plans, _ := s.plans().Read() // then it stays doubtful
	if slices.ContainsFunc(plans, func(p runner.Plan) bool { return p.IsFor(s.Fatal.Violation) }) {
		s.Fatal.Violation.Measured = ""
		return
	}
	s.test.facts.measured.Store(new(s.Fatal.Violation.Measured))
}

// name is that of the test or subtest that is searched.
func (s *slice) name() string { return cmp.Or(s.Subtest, s.t.Name()) }

func (s *slice) plans() runner.Folder {
	if s.SharesPlans {
		return runner.FolderOf(s.t.Name())
	}
	return runner.FolderOf(s.name())
}

func (s *slice) runner() *runner.Runner {
	isFirstSlice := s.State.Runs == 0
	fresh := s.host.Fresh(s.t)
	fresh.Alone = s.alone
	fresh.Limit = func(runs int) time.Duration { return max(s.ShrinkBudget, s.subject.ReplayLimit(runs)) }
	fresh.Passing = func() (runner.Replayable, *runner.Samples) {
		if !isFirstSlice {
			return nil, nil
		}
		return s.subject, s.subject.Seen().Samples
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
			return s.Line(f.Violation).Class == Fails && !s.isAcceptedBySubtest(f.Violation) && !s.isLeftToParent()
		},
	}
	if s.Keep && !s.Replay && len(s.Together) == 0 {
		r.Keep = r.Plans
	}
	return r
}

// provisional describes a failure that is neither shrunk nor explained.
func (s *slice) provisional(f *finding.Failure) Result {
	record := runner.Record{Violation: f.Violation, Seed: f.Outcome.Seed, Plan: f.Outcome.Plan.String(), Unfinished: true}
	found := Finding{Record: record, Class: Fails}
	found.Story.Random = true
	found.Cause.Place = finding.InTest
	s.addTests(&found, f)
	found.Reproduce = s.ReplayCommand(&found)
	return Result{Status: Searched, Findings: []Finding{found}, State: State{Complete: true}, WroteOutside: s.test.wroteOutside()}
}

// result translates what the runner has returned. before is the state at the start of the slice.
func (s *slice) result(before State, ran runner.Result, refusal error) (Result, error) {
	result := Result{
		State:    s.State,
		Runs:     s.State.Runs - before.Runs,
		Charged:  ran.Searching - s.FirstRun,
		Parallel: s.test.facts.parallel.Load(),
		Notes:    s.notes(ran),
	}
	for name := range s.test.facts.skippedNames.Range {
		result.Skipped = append(result.Skipped, name.(string))
	}
	for name := range s.test.facts.rows.Range {
		result.Rows = append(result.Rows, name.(string))
	}
	if function := s.test.facts.measured.Load(); function != nil {
		result.Unchecked = Measures(*function)
		result.State.Measured = *function
	} else if s.State.MetReading { // the budget may end before that run is repeated
		result.Unchecked = "one of its runs reads memory statistics, which measure the real machine"
	}
	result.WroteOutside = s.test.wroteOutside()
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
		result.Status, result.Reason = Refused, result.Unchecked
	}
	if result.Status == Refused {
		result.Findings = nil
		result.Unfinished = errors.Is(refusal, ErrUnfinished)
	}
	isSlow := !s.State.Complete && s.FirstRun > slowRun
	if s.maySplit() && before.Runs == 0 && (result.Status == Refused || result.Unchecked != "" || isSlow) {
		result.Subtests = s.subtests()
	}
	return result, nil
}

func (s *slice) status(findings []Finding, refusal error, isFirstSlice bool) (_ Status, reason string) {
	facts := s.test.facts
	failsAlways := slices.ContainsFunc(findings, func(f Finding) bool { return f.Class == AlwaysFails })
	seen := s.subject.Seen()
	switch {
	case refusal != nil:
		return Refused, causeOfRefusal(refusal)
	case failsAlways && len(seen.UnknownHosts) > 0:
		return Refused, "it needs a real server at " + strings.Join(seen.UnknownHosts, ", ")
	case len(findings)+len(s.State.Others) > 0, len(seen.AcceptedRuns) > 0:
		return Searched, ""
	case !isFirstSlice:
		return Searched, "" // an earlier slice has seen the test run
	case !facts.ran.Load() && facts.skipped.Load() != nil:
		return SkippedItself, cmp.Or(*facts.skipped.Load(), "it calls SkipNow")
	case !facts.ran.Load():
		return NeverRan, "TestMain does not run it"
	case !facts.matched.Load():
		return NoMatch, "it has no subtest that the pattern selects"
	case s.Unreached != "":
		return NotReplayed, "the run passes, but shows nothing, since it has not reached " + s.Unreached + " of its plan"
	}
	return Searched, ""
}

// causeOfRefusal returns the cause in the error of a run as one line, without the advice for the
// users of Check.
func causeOfRefusal(err error) string {
	const maxLines = 2
	cause := err.Error()
	if refusal, ok := errors.AsType[Refusal](err); ok {
		cause = refusal.Cause()
	}
	lines := strings.Split(cause, "\n")
	return strings.Join(strings.Fields(strings.Join(lines[:min(maxLines, len(lines))], " ")), " ")
}

func (s *slice) notes(ran runner.Result) []Note {
	var notes []Note
	add := func(kind NoteKind, subject string) {
		notes = append(notes, Note{Kind: kind, Subject: subject})
	}
	seen := s.subject.Seen()
	for _, limit := range seen.Limits {
		add(Incomplete, limit)
	}
	if note, ok := s.State.CostlyNote(); ok && s.test.facts.ran.Load() {
		notes = append(notes, note)
	}
	if facts := s.test.facts; facts.ran.Load() && facts.skipped.Load() != nil && len(s.Together) == 0 {
		add(Incomplete, "the test skips itself in some runs")
	}
	if s.State.CloseCall != "" {
		add(NotCounted, s.State.CloseCall)
	}
	if ran.Differs != nil {
		add(Incomplete, ran.Differs.String())
	}
	// A test that cannot be checked alone has been searched alone all the same.
	if ran.NotReplayed != nil && len(ran.Records) > 0 {
		add(Incomplete, ran.NotReplayed.Error())
	}
	for i, f := range s.accepted {
		kind := AcceptedNotMet
		if seen.AcceptedRuns[i] > 0 {
			kind = AcceptedMet
		}
		add(kind, fmt.Sprintf("%q: %s", f.Message, f.Reason))
	}
	for _, plan := range ran.Plans {
		if plan.Unreached != "" && !plan.NeedsRace {
			add(Obsolete, plan.Path)
		}
	}
	return notes
}

func (s *slice) findingOf(record runner.Explained) (found Finding, err error) {
	line := s.Line(record.Violation)
	found = Finding{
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
	if !Pauses(record.Failure.Outcome.Plan) {
		found.Margin = 0 // that of its line only ranks a failure at a certain time of day
	}
	if line.Class == Fails && line.Margin > 0 {
		found.BelowMargin = s.Margin
	}
	if !s.alone && line.Class == Fails && record.From == nil && s.LeavesStateBehind(record.Violation) {
		found.Replay = runner.Replay{Lost: true, Difference: "the first run has passed, and fails if it is repeated"}
	}
	s.addTests(&found, record.Failure)
	found.Reproduce = s.ReplayCommand(&found)
	if s.Command == "" {
		found.Reproduce, found.Flags = s.host.ReplayCommand(record.Failure, record.Portable)
	}
	found.Timeline, err = s.timeline(record.Failure)
	if err == nil && s.Pages && (found.Class != Timing || s.Target != nil) {
		found.Page, err = s.host.Page(s.name(), record.Failure, record.Story, found.Reproduce)
	}
	return found, cmp.Or(err, record.KeepError)
}

// addTests names the test of a failure, and in a process with several tests all of those, in the
// order in which they ran.
func (s *slice) addTests(found *Finding, f *finding.Failure) {
	found.TestName = cmp.Or(f.Violation.Test, s.name())
	found.Tests = runner.TestsOf(f.Subject)
	if len(found.Tests) == 0 || s.Shuffle == 0 {
		return
	}
	found.Shuffle = s.test.order(found.Seed)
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

// timeline leaves out the timeline of a run that has neither printed nor made a call.
func (s *slice) timeline(failure *finding.Failure) (string, error) {
	j := failure.Outcome.Journal
	if len(j.Output) == 0 && len(search.Calls(j)) == 0 {
		return "", nil
	}
	return s.host.Timeline(failure)
}
