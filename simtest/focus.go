package simtest

// Running a part of an application's table from the command line, and following it while it runs.

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/live"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

var (
	focusFinding = flag.String("simtest.finding", "", "say whether the finding of an application with this `name` is fixed")
	focusStep    = flag.String("simtest.step", "", "inject only the faults of the application's step with this `route`")
	focusOnly    = flag.String("simtest.only", "", "make only the runs of an application with this `scene and column`, as in 'in-order, crash'")
)

const failFastFlag = "test.failfast"

// focusCommand returns the command that says whether a finding is fixed.
func (c checkID) focusCommand(focus crashtable.Focus, seed uint64) string {
	run := []string{"-simtest.finding", focus.Finding}
	if focus.Step != "" {
		run = append(run, "-simtest.step", focus.Step)
	}
	if focus.Only != "" {
		run = append(run, "-simtest.only", focus.Only)
	}
	if seed != 1 {
		run = append(run, fmt.Sprint("-simtest.seed=", seed))
	}
	if c.number != 1 {
		run = append(run, fmt.Sprint("-simtest.check=", c.number))
	}
	command, _ := c.command(run)
	return command
}

// watcher is the person who waits for a Check.
type watcher struct {
	t    testing.TB
	test string
	// log is Options.log, which last got a status at logged.
	log           func(line string)
	logged        time.Time
	isInterrupted atomic.Bool
	// unprinted is set for the table of an application.
	unprinted atomic.Pointer[unprinted]
	// began is when the Check did. nextHint is how long after that it next says where its time
	// goes.
	began    time.Time
	nextHint time.Duration
}

// attach lets the watcher follow and end the table of an application. Explore has no watcher.
func (w *watcher) attach(filler *crashtable.Filler, seen *observations) (detach func()) {
	filler.IsInterrupted = w.hasInterrupted
	if w == nil {
		filler.Status = func(string) {}
		return func() {}
	}
	failFast := flag.Lookup(failFastFlag)
	filler.Focus.FailsFast = failFast != nil && failFast.Value.String() == "true"
	filler.Focus.Finding = *focusFinding
	filler.Focus.Step = *focusStep
	filler.Focus.Only = *focusOnly
	filler.Print = w.print
	filler.Status = w.status
	u := printBeforeTimeout(w.test, filler.Budget.TestEnds)
	w.unprinted.Store(u)
	filler.Found = u.add
	return w.follow(func() string {
		return strings.TrimSpace(seen.profile.Busiest() + "\n" + filler.Subject.Spent(seen.start.Costliest()))
	})
}

func (w *watcher) hasInterrupted() bool { return w != nil && w.isInterrupted.Load() }

func (w *watcher) print(text string) {
	if (testing.Testing() && testing.Verbose()) || !live.Print(w.test+": "+text) {
		w.log(text)
	}
}

// rescue prints a text that go test must not drop, although it was interrupted.
func (w *watcher) rescue(text string) {
	if !live.Rescue(w.test + ": " + text) {
		w.log(text)
	}
}

func (w *watcher) status(line string) {
	if line == "" {
		live.Status("")
	} else if !live.Status(w.test+": "+line) && time.Since(w.logged) >= live.LogInterval {
		w.logged = time.Now()
		w.log(line)
	}
}

var (
	errInterrupted = errors.New("interrupted before any fault was injected")
	errNoTimeLeft  = errors.New("the test's -timeout is near, and no fault has been injected yet; raise it")
)

// learn plays the runs without faults that a table needs. Those of an application take long enough
// to be followed, and to be ended.
func (s subject) learn(need *crashtable.NeedsUsual) error {
	w := s.options.watcher
	if need.Learn == nil || w == nil {
		return s.seen.usual.Learn(need, s.run, s.options.Lease, leases)
	}
	s.seen.isLearning.Store(true)
	defer s.seen.isLearning.Store(false)
	defer w.follow(s.seen.profile.Busiest)()
	defer w.status("")
	s.budget.ReserveForReport()
	runs := 0
	var ended error
	run := func(request runner.Request) (result, error) {
		runs++
		w.status(fmt.Sprintf("run %d without faults", runs))
		if s.budget.IsAboutToTimeOut() {
			ended = errNoTimeLeft
		} else if !w.hasInterrupted() {
			ran, err := s.run(request)
			if !w.hasInterrupted() { // which may have ended the run
				return ran, err
			}
		}
		if w.hasInterrupted() {
			startNoOtherTest()
			ended = errInterrupted
		}
		return result{}, ended
	}
	began := time.Now()
	err := s.seen.usual.Learn(need, run, s.options.Lease, leases)
	s.seen.learning = time.Since(began)
	return cmp.Or(ended, err) // the subject may have added advice for an error of its own
}

func startNoOtherTest() {
	_ = flag.Set(failFastFlag, "true") // without that flag, none would start
}

// printAnswer is the whole output of a finding's command. The finding follows if it is still there.
func (s *worldSearch) printAnswer(records []runner.Explained) {
	s.t.Helper()
	answer, watcher := s.report.answer, s.report.searched.options.watcher
	switch {
	case watcher.hasInterrupted():
		watcher.rescue(answer.Text)
	case answer.IsGone:
		watcher.print(answer.Text)
	default:
		s.t.Error(answer.Text)
	}
	s.printFindings(records)
}

// failIfInterrupted ends the output of a Check.
func (s *worldSearch) failIfInterrupted() {
	s.t.Helper()
	if s.report.searched.options.watcher.hasInterrupted() {
		startNoOtherTest()
		s.t.Fatal("interrupted")
	}
}

// doubtPlan says why the pass of a plan does not show that an application is fixed, or returns "".
// A test that pins a plan on a correct program must go on passing whole.
func (s subject) doubtPlan(plan faults.Plan) string {
	const advice = " To check a fix, use the finding's command with -simtest.finding."
	isOfFlags := *replaySeed != 0 || replayPlan != ""
	if isOfFlags && len(plan.Faults) == 0 {
		return "this was one run without faults, which also passes with a known bug."
	}
	if isOfFlags {
		return "a plan counts calls, so after an edit its fault may hit another call. It also passes with a known bug." + advice
	}
	if len(plan.Faults) != 1 {
		return ""
	}
	for _, shift := range runner.Shifts {
		moved := plan
		moved.Faults = slices.Clone(plan.Faults)
		moved.Faults[0].Occurrence += shift
		if moved.Faults[0].Occurrence < 1 {
			continue
		}
		result, err := s.run(runner.Aside(moved, s.options.Seed))
		if err == nil && len(result.Violations) > 0 {
			return fmt.Sprintf("the plan's fault may have moved to another call, since this one fails: %s.%s", moved.Faults[0], advice)
		}
	}
	return ""
}
