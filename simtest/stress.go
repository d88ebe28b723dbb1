package simtest

// The two ways to search an ordinary test: Stress, and a test binary of simrun stress.

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// Stress runs an ordinary test under many schedules and pauses, as "simrun stress" does:
//
//	func TestPool(t *testing.T) { simtest.Stress(t, testPool) }
//
// It fails t if the test fails under some schedule, or if a pause leads to a deadlock, a data race
// or a panic in the code under test. If a pause only outlasts the test's own timeout, it logs that
// margin. It skips t if the test cannot be simulated. FENCEPOST_BUDGET and FENCEPOST_SEED apply.
//
// Runs are concurrent. Each has fresh package variables, except those of test files. Without [Main]
// in TestMain, Stress builds the test binary again for this test.
//
// It does less than the command: it confirms nothing, and finds data races only under -race. A run
// that fails may end without its deferred calls, so use the command for a test that changes a
// variable of a test file. Use it too for a test that reads memory statistics: Stress skips t if
// the simulation's fixed figures may have changed the course of the test, or caused its failure.
func Stress(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	switch {
	case test == nil:
		t.Fatalf("%v: Stress: test is nil", ErrInvalid)
	case simos.InTest(): // simrun stress is searching already
		test(t)
		return
	case !simos.Available() && overlay.Fallback() == "":
		stressRebuilt(t)
		return
	}
	options, err := Options{}.withReplay().resolved()
	if err != nil {
		t.Fatal(err)
	}
	request := stress.Request{ShrinkBudget: options.shrinkBudget(), Patience: options.Budget, Pages: *reportDir != ""}
	request.Seed = options.Seed
	request.Plan = options.Plan
	request.Replay = options.Plan != ""
	request.Keep = os.Getenv(keepVariable) != ""
	stress.Check(t, stressHost(t), test, request)
}

// stressRebuilt runs one test in a binary that has the deterministic runtime.
func stressRebuilt(t *testing.T) {
	t.Helper()
	arguments := []string{"-count=1", "-v", "-run", shell.RunPattern(t.Name())}
	if *replaySeed != 0 {
		arguments = append(arguments, fmt.Sprint("-simtest.seed=", *replaySeed))
	}
	for line := range strings.Lines(replayPlan) {
		arguments = append(arguments, "-simtest.plan="+strings.TrimSpace(line))
	}
	command, err := overlay.Again(t.Context(), append(arguments, "-simtest.report="+*reportDir)...)
	if err != nil {
		t.Fatal(err)
	}
	switch out, err := command.CombinedOutput(); {
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP: "+t.Name()+" "):
		t.Skipf("%s", out)
	default:
		t.Logf("%s", out)
	}
}

// stressWrapper returns what a binary of simrun stress runs in place of each test, or nil. The
// overlay adds the call. reachesChange reports whether this process has run a changed function.
//
//lint:ignore U1000 see above
func stressWrapper(reachesChange func() bool) func(*testing.T) {
	return stress.Wrapper(reachesChange, func(t *testing.T, request stress.Request) stress.Host {
		if request.Debug {
			*breakStep = 1 // turns the watchdog off
		}
		return stressHost(t)
	})
}

// stressHost counts as a Check of t.
func stressHost(t *testing.T) stress.Host {
	check := nextCheck(t)
	return stress.Host{
		Ready: func() error {
			if err := needRewriter(); err != nil {
				return fmt.Errorf("%w: Stress: %w", ErrInvalid, err)
			}
			return nil
		},
		Subject:       testSubject,
		Fresh:         check.fresh,
		AnswerReplays: check.answerReplays,
		ReplayCommand: check.replayCommand,
		Timeline: func(failure *finding.Failure) (string, error) {
			var text strings.Builder
			err := writeFailureTimeline(&text, failure, maxLines)
			return text.String(), err
		},
		Page:       pageOf,
		PageFolder: *reportDir,
		WritePage:  writePage,
		Notify:     notify,
		Fail:       failWith,
	}
}
