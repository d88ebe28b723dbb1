package stress

// Tests that fail in every simulated run. Only a real run can tell whether the test or the
// simulation is to blame.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// settle starts to judge the tests of a package that always fail. The caller holds the mutex.
func (s *session) settle(ctx context.Context, p *Package) {
	var tests []*Test
	for _, t := range p.Tests {
		if len(t.unsettled) > 0 && !t.settling {
			t.settling = true
			tests = append(tests, t)
		}
	}
	if len(tests) == 0 {
		return
	}
	s.settling.Go(func() {
		p.realRuns.Lock()
		defer p.realRuns.Unlock()
		j := &stockJudge{session: s}
		defer j.close()
		for _, t := range tests {
			excuse := j.excuse(ctx, t)
			s.locked(func() { s.settleTest(ctx, t, excuse) })
		}
	})
}

// settleTest makes the failures of a test results, unless they have an excuse.
func (s *session) settleTest(ctx context.Context, t *Test, excuse string) {
	findings := t.unsettled
	t.unsettled = nil
	t.settling = false
	if excuse != "" {
		t.doubt(findings[0], excuse+findings[0].Reason())
		if excuse == core.OnlyWhenSimulated && t.plain.state.MayNotFailAlways {
			for _, f := range findings { // one real run may well miss it
				s.resolveDoubt(ctx, f)
			}
		}
		return
	}
	for _, f := range findings {
		f.Class = core.Fails
		f.FailsForReal = true
		t.addFinding(f)
	}
	t.plain.closed = t.Complete || len(t.Subtests) > 0
	s.report(ctx, t, findings)
}

// stockJudge has the stock binary of one package, which it builds when a test needs it.
type stockJudge struct {
	*session
	binary *confirm.Binary
	// race says that the binary has the race detector.
	race bool
	// deadlocks has those at whose line a real run was blocked.
	deadlocks []finding.Violation
}

func (j *stockJudge) close() {
	if j.binary != nil {
		j.binary.Close()
	}
}

// excuse returns why the simulated failure of a test does not count, as the start of a reason. It
// returns "" if the test fails in go test too.
func (j *stockJudge) excuse(ctx context.Context, t *Test) string {
	excuse := j.stockExcuse(ctx, t)
	// The run with all earlier tests is costly, so it comes second.
	if excuse != core.OnlyWhenSimulated && j.passesAfterEarlierTests(ctx, t) {
		return "it needs an earlier test, and alone it fails: "
	}
	return excuse
}

// stockExcuse is excuse for a real run of the test alone.
func (j *stockJudge) stockExcuse(ctx context.Context, t *Test) string {
	const notCompared = "it fails in every simulated run, and was not compared with go test"
	if j.NoRealRuns || ctx.Err() != nil {
		return notCompared + ": "
	}
	f := t.unsettled[0]
	if j.binary == nil || j.race != f.Race {
		binary, err := confirm.Build(ctx, j.realTest(t.Package, f.Race))
		if err != nil {
			return fmt.Sprintf("%s (%v): ", notCompared, err)
		}
		j.close()
		j.binary = binary
		j.race = f.Race
	}
	j.announceRealRun(f, "")
	outcome := j.run(ctx, f)
	if !f.Violation.Late {
		j.locked(func() { t.stock = &outcome })
	}
	mustMatch := f.Violation.Late || outcome.Ending == confirm.Blocked
	switch {
	case outcome.Ending == confirm.TooSlow:
		return notCompared + ", which takes longer than --timeout: "
	case strings.Contains(outcome.Output, overlay.NotRebuilt): // its simtest is of another release
		return "it needs the deterministic runtime, so run it with simrun test: "
	case outcome.Ending == confirm.Passed, mustMatch && !outcome.Shows(f.Violation):
		return core.OnlyWhenSimulated
	case outcome.Ending == confirm.Blocked: // a confirmation would wait for a passing run in vain
		test := j.binary.Test
		test.Flags = append(j.realSelection(f), test.Flags...)
		result := &confirm.Result{Failed: 1, Runs: 1, Command: test.Command("-count=1", "-v", "-timeout=30s")}
		j.locked(func() { f.Real = result })
	}
	return ""
}

// run does not wait for the timeout if the test is blocked at the line of a simulated deadlock,
// and a goroutine waits for a mutex. To see its stacks ends a run, so one that has not got there
// yet is repeated with more time.
func (j *stockJudge) run(ctx context.Context, f *Finding) confirm.Outcome {
	const forNewDeadlock, forKnownDeadlock, growth = 3 * time.Second, 200 * time.Millisecond, 4
	v := f.Violation
	flags := append(j.realSelection(f), "-v") // or else a test that hangs never prints its errors
	limit := j.timeout()
	var runsOnce bool
	j.locked(func() { runsOnce = whyNotRepeat(f.realTests()) != "" })
	switch {
	case runsOnce:
	case slices.ContainsFunc(j.deadlocks, v.SameFinding):
		limit = forKnownDeadlock
	case v.Property == core.NoDeadlock, v.Lock != "":
		limit = forNewDeadlock
	}
	for ; limit < j.timeout() && ctx.Err() == nil; limit *= growth {
		outcome := j.binary.Run(ctx, limit, flags...)
		if !timedOut(&outcome) {
			return outcome
		}
		if !outcome.Shows(v) {
			continue
		}
		j.deadlocks = append(j.deadlocks, v)
		if outcome.WaitsForMutex() {
			return outcome
		}
		// Any other wait may be for something that the simulation lacks, such as a finalizer. So
		// only Go's deadlock detector may end it early, which the timer of -timeout would prevent.
		outcome = j.binary.Run(ctx, j.timeout(), append(flags, "-timeout=0")...)
		if strings.Contains(outcome.Output, "fatal error: all goroutines are asleep") {
			outcome.Ending = confirm.Blocked
		}
		return outcome
	}
	return j.binary.Run(ctx, j.timeout(), flags...)
}

// passesAfterEarlierTests simulates a test once after those that go test would run before it. With
// -shuffle the user has asked for tests that depend on their order, so that is no excuse.
func (j *stockJudge) passesAfterEarlierTests(ctx context.Context, t *Test) bool {
	if t.Members != nil || j.Shuffle != 0 || j.Replay || strings.Contains(t.Name, "/") {
		return false
	}
	if t.unsettled[0].Race && !j.Race {
		return false // it has passed alone without the race detector
	}
	var earlier []*Test
	j.locked(func() {
		all := t.Package.Tests
		earlier = slices.DeleteFunc(slices.Clone(all[:slices.Index(all, t)]), func(other *Test) bool {
			passes := other.Class() == core.Passes || other.Class() == core.Timing
			return !passes || other.Parallel || other.Members != nil // parallel tests run last
		})
	})
	if len(earlier) == 0 {
		return false
	}
	findings, ok := j.simulateOnce(ctx, groupOf(togetherName, append(earlier, t)), nil)
	return ok && len(findings) == 0
}

// simulateOnce returns the failures of a test's first run that match the target, or all if that is
// nil. They are no results. It reports false if the run has not been simulated to its end.
func (s *session) simulateOnce(ctx context.Context, t *Test, target *core.Target) (findings []core.Finding, ok bool) {
	job := slice{test: t, patience: s.timeout() / 2, cores: 1}
	var request core.Request
	var limit time.Duration
	s.locked(func() {
		limit = max(s.budget.forConfirming(), leastShrinking)
		request = s.request(job)
	})
	request.Replay = true
	request.Plan = core.PlainPlan
	request.Pages = false
	request.Target = target
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	result, err := s.ask(ctx, job, request)
	return result.Findings, err == nil && result.Status == core.Searched
}

// realTest describes the tests of a package for the stock toolchain.
func (s *session) realTest(p *Package, race bool) confirm.Test {
	return confirm.Test{
		ImportPath: p.ImportPath,
		Dir:        p.Dir,
		BuildFlags: s.buildFlags(race),
		Flags:      s.testFlags(),
		Args:       s.Args,
		TempDir:    s.folder,
	}
}

// realSelection returns the flags that select the tests of a finding. A failure after the test has
// returned needs all selected tests, so that the process lives long enough.
func (s *session) realSelection(f *Finding) []string {
	switch {
	case f.Shuffle != 0:
		return []string{"-run=" + s.selecting(&Test{Members: f.Tests}), fmt.Sprint("-shuffle=", f.Shuffle)}
	case f.Violation.Late && s.Focus.Test == "":
		return []string{"-run=" + cmp.Or(s.Run, ".")}
	case len(f.Tests) > 0:
		return []string{"-run=" + s.selecting(&Test{Members: f.Tests})}
	}
	return []string{"-run=" + s.selecting(f.Test)}
}

func (s *session) announceRealRun(f *Finding, how string) {
	what := f.Test.Name
	if f.Violation.Late && s.Focus.Test == "" {
		what = "the tests of " + f.Test.Package.ImportPath
	}
	s.announce("running %s%s for real (--no-real-runs prevents that)", what, how)
}
