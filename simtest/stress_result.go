package simtest

// The search of an ordinary test, and its result.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// testSearch is the search of one ordinary test.
type testSearch struct {
	subject
	stress.Request
	t     *testing.T
	check checkID
	test  *ordinaryTest
}

// searchTest returns an error only for bad input.
func searchTest(t *testing.T, body func(*testing.T), request stress.Request) (result stress.Result, err error) {
	defer gcpolicy.Borrow()()
	s := testSearch{Request: request, t: t, check: nextCheck(t)}
	if s.test, err = newOrdinaryTest(t, body, request); err != nil {
		return result, err
	}
	s.subject = newSubject(Options{Seed: request.Seed, Budget: request.Budget, Limit: testLimit}, s.test.build)
	s.rerun, s.start, s.ofTest, s.shrinkFor = true, testStart, true, stress.ShrinkBudget(request.Budget)
	s.check.alone = body == nil || worker.RunsOnly(t.Name()) // simrun stress simulates TestMain
	if worker.Replaying() {
		s.check.answerReplays(t, func() (subject, error) { return s.subject, nil })
		if body == nil {
			t.SkipNow() // the file of the result belongs to the process that asks
		}
		return stress.Result{Class: stress.Skipped}, nil
	}
	for _, test := range append([]string{t.Name()}, request.Together[min(1, len(request.Together)):]...) {
		accepted, err := readAccepted(test)
		if s.options.Accept = append(s.options.Accept, accepted...); err != nil {
			return result, err
		}
	}
	trials, paths, err := s.firstTrials()
	if err != nil {
		return result, err
	}
	began := time.Now()
	s.seen.deadline.Store(new(began.Add(request.Budget)))
	verdict := stress.Verdict{Class: stress.Fails, Failure: s.fatalFailure()}
	if verdict.Failure == nil {
		accepts := func(f finding.Failure) bool {
			rest, err := s.unaccepted([]finding.Failure{f})
			return err == nil && len(rest) == 0
		}
		verdict, err = (&stress.Search{Request: request, Subject: s.subject, Accepts: accepts}).Run(trials)
	}
	result = stress.Result{Class: verdict.Class, Extent: verdict.Extent, Margin: verdict.Margin, Parallel: s.test.parallel.Load()}
	result.Incomplete, result.Accepted = s.seen.limits.list(), s.acceptedNotes()
	for _, i := range verdict.Obsolete {
		if !s.Replay {
			result.Obsolete = append(result.Obsolete, paths[i]+" is obsolete: the test does not reach its switch or fault, as after a fix. Delete the plan")
		}
	}
	switch unknown := s.seen.unknownHosts.list(); {
	case err != nil:
		result.Reason = refusalOf(err)
	case verdict.Class == stress.AlwaysFails && len(unknown) > 0:
		result.Class, result.Reason = stress.NotSimulated, "it needs a real server at "+strings.Join(unknown, ", ")
	case verdict.Failure != nil:
		return result, s.describe(&result, verdict.Failure)
	case s.test.skipped.Load() != nil && len(s.Together) == 0:
		result.Class, result.Reason = stress.Skipped, cmp.Or(*s.test.skipped.Load(), "it calls SkipNow")
	case s.FirstRound == 0 && !s.Replay:
		// A test that cannot be checked alone has been searched alone all the same.
		if warning, _ := s.check.checkSamples(t, s.subject); warning != "" {
			result.Incomplete = append(result.Incomplete, warning)
		}
	}
	if body == nil && !s.Replay && len(s.Together) == 0 && (result.Class == stress.NotSimulated || !result.Complete && time.Since(began) > time.Duration(result.Runs)*slowRun) {
		result.Subtests = s.test.subtests(s.subject, t.Name())
	}
	return result, nil
}

// slowRun is the length of a run from which a test's subtests are better searched one by one.
const slowRun = 500 * time.Millisecond

// refusalOf returns the cause in the error of a run, without the advice for simtest's users.
func refusalOf(err error) string {
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), ErrInvalid.Error()+": "), "not simulated: ")
	text, _, _ = strings.Cut(text, ". The run cannot be judged")
	text, _, _ = strings.Cut(text, "; write less")
	lines := strings.Split(strings.TrimSuffix(text, "\n"+misuseAdvice), "\n")
	return strings.Join(strings.Fields(strings.Join(lines[:min(2, len(lines))], " ")), " ")
}

// name is that of the test or subtest that is searched.
func (s *testSearch) name() string { return cmp.Or(s.Subtest, s.t.Name()) }

// firstTrials returns the plan to replay, or else the kept ones with their files.
func (s *testSearch) firstTrials() (trials []stress.Trial, paths []string, err error) {
	if s.Replay {
		plan, err := faults.Parse(s.Plan)
		return []stress.Trial{{Plan: plan, Seed: s.Seed}}, nil, err
	} else if s.FirstRound > 0 || len(s.Together) > 0 {
		return nil, nil, nil
	}
	paths, err = keptPlans(s.name())
	for _, path := range paths {
		var kept Options
		if err := kept.readPlan(path); err != nil {
			return nil, nil, err
		}
		plan, err := faults.Parse(kept.Plan)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		trials = append(trials, stress.Trial{Plan: plan, Seed: kept.Seed})
	}
	return trials, paths, err
}

// describe adds a failure to the result, and writes the files that the request asks for.
func (s *testSearch) describe(result *stress.Result, failure *finding.Failure) (err error) {
	v, outcome := failure.Violation, failure.Outcome
	result.Reason, result.Violation, result.Seed, result.Plan = headline(v), v, outcome.Seed, outcome.Plan.String()
	if v.Test != "" && v.Test != s.name() {
		result.Reason = v.Test + ": " + result.Reason
	}
	if v.Late {
		result.Reason += " (after the test has returned)"
	}
	if result.Class == stress.Timing && result.Margin < s.Margin {
		result.Class = stress.Fails
		result.Reason += fmt.Sprintf(" (its margin of %v is below %v)", result.Margin, s.Margin)
	}
	e := explained{Failure: failure}
	if result.Class == stress.Fails && !s.Replay {
		all, unchecked := s.check.explain(s.t, []*finding.Failure{failure})
		if e = all[0]; unchecked != nil {
			result.Incomplete = append(result.Incomplete, unchecked.Error())
		}
	} else {
		e.story = finding.StoryOf(failure)
		e.cause = finding.CauseOf(failure, e.story)
	}
	if e.replay.lost {
		result.Class, result.Reason = stress.NotSimulated, stress.DoesNotReplay+result.Reason+"; "+strings.Join(strings.Fields(e.replay.difference), " ")
		return nil
	}
	_, rest, _ := strings.Cut(v.What, "\n")
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n\n%s", strings.TrimSpace(result.Reason+"\n"+rest), scheduleOf(e))
	if err := writeTestTimeline(&text, failure); err != nil {
		return err
	}
	result.Story, result.Race, result.Cause, result.Reproduce = text.String()+e.replay.note(), e.story, e.cause, s.replayLine(failure)
	if result.Class != stress.Fails {
		return nil
	}
	if result.Cause.Place = stress.PlaceOf(failure, e.cause); s.Report != "" {
		tests := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test")
		result.Page = filepath.Join(s.Report, fileName(tests+"-"+s.name()+strings.Repeat("-together", min(1, len(s.Together))))+".html")
		err = writePage(result.Page, s.name(), failure, e.story, result.Reproduce)
	}
	if s.Keep && !s.Replay && len(s.Together) == 0 && err == nil {
		result.Kept, err = writeKept(s.name(), failure)
	}
	return err
}

// scheduleOf says what the plan has done to the run.
func scheduleOf(e explained) string {
	text := e.story.Text(e.Violation)
	for _, f := range e.Outcome.Plan.Faults {
		if stress.InjectsErrors(faults.Plan{Faults: []faults.Fault{f}}) {
			text += fmt.Sprintf("error     %s at %s\n", f.Kind, f.Point)
		}
	}
	if plan := e.Outcome.Plan; e.story.Random && (plan.Goroutines != nil || stress.Preempts(plan)) {
		text += "schedule  random switches, which the seed selects\n"
	}
	return cmp.Or(text, "schedule  no goroutine is interrupted: each runs until it blocks, in the order in which they became ready\n")
}

// writeTestTimeline leaves out a timeline that has nothing but the start and the end of the test.
func writeTestTimeline(text *strings.Builder, failure *finding.Failure) error {
	const trivial = 3
	var timeline strings.Builder
	err := writeFailureTimeline(&timeline, failure)
	if len(failure.Outcome.Journal.Output) > 0 || strings.Count(timeline.String(), "\n") > trivial+1 {
		text.WriteString("\n" + timeline.String())
	}
	return err
}

// replayLine adds a failure's run to the command of simrun stress, if there is one.
func (s *testSearch) replayLine(failure *finding.Failure) string {
	if s.Command == "" {
		return strings.TrimPrefix(strings.TrimSpace(s.check.replayLine(failure)), "reproduce ")
	}
	words := []string{"--replay", fmt.Sprint(failure.Outcome.Seed)}
	for line := range strings.Lines(failure.Outcome.Plan.String()) {
		words = append(words, "--plan", strings.TrimSpace(line))
	}
	return s.Command + " " + shell.Join(words...)
}

// acceptedFile lists a test's known findings, beside its kept plans. Each line has a part of the
// failure's message, such as a source line, and then the reason.
const acceptedFile = "accepted"

// readAccepted returns findings without an Invariant, which stands for any.
func readAccepted(test string) (accepted []Finding, err error) {
	path := filepath.Join(keptFolderOf(test), acceptedFile)
	text, err := textfile.Read(path, textfile.Plan)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for number, line := range textfile.Lines(text) {
		words, err := textfile.Words(line)
		if err != nil || len(words) < 2 || words[0] == "" {
			return nil, fmt.Errorf(`%s: line %d must have a part of the message, and then a reason: "pool.go:88" fixed upstream`, path, number)
		}
		accepted = append(accepted, Finding{Message: words[0], Reason: strings.Join(words[1:], " ")})
	}
	return accepted, err
}

func (s *testSearch) acceptedNotes() (notes []string) {
	for i, f := range s.options.Accept {
		note := "accepted finding"
		if s.seen.accepted.runs[i] == 0 {
			note += stress.NotMet
		}
		notes = append(notes, fmt.Sprintf("%s: %q: %s", note, f.Message, f.Reason))
	}
	return notes
}
