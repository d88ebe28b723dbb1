package simtest

// The two ways to search an ordinary test: Stress, and a test binary of simrun stress.

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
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
	request := stress.Request{
		Budget: options.Budget, Seed: options.Seed, Plan: options.Plan, Replay: options.Plan != "",
		Keep: os.Getenv(keepVariable) != "", Report: *reportDir,
	}
	result, err := searchTest(t, test, request)
	if err != nil {
		t.Fatal(err)
	}
	for _, note := range result.Incomplete {
		t.Log("not simulated: " + note)
		notify(t, attribute.Incomplete, "not simulated: "+note)
	}
	for _, note := range result.Obsolete {
		t.Log(note)
		notify(t, attribute.Obsolete, note)
	}
	for _, note := range result.Accepted {
		t.Log(note)
		notify(t, attribute.Accepted, note)
	}
	if result.Class == stress.AlwaysFails && t.Run("unsimulated", test) {
		result.Class, result.Reason = stress.NotSimulated, stress.OnlyWhenSimulated+result.Reason
	}
	switch result.Class {
	case stress.Fails, stress.AlwaysFails:
		if result.Kept != "" {
			attribute.Set(t, attribute.Kept, result.Kept)
		}
		t.Error("violated: " + result.Story + "\n" + result.Footer())
	case stress.NotSimulated, stress.Skipped:
		t.Skipf("%s: %s", result.Class, result.Reason)
	case stress.Timing:
		t.Logf("%s, with a margin of %v: %s", result.Class, result.Margin, result.Reason)
	default:
		t.Logf("no failure in %d runs", result.Runs)
	}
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
// overlay adds the call.
//
//lint:ignore U1000 see above
func stressWrapper() func(*testing.T) {
	text := os.Getenv(stress.Variable)
	if text == stress.Off || text == "" {
		return nil
	}
	_ = os.Unsetenv(stress.Variable) // the name is valid
	return func(t *testing.T) {
		var request stress.Request
		if err := json.Unmarshal([]byte(text), &request); err != nil {
			t.Fatalf("%s: %v", stress.Variable, err)
		}
		if request.List {
			fmt.Println("\n" + stress.Listed + t.Name())
			return
		}
		if _, err := worker.Join(); err != nil {
			t.Fatal(err)
		}
		if request.Debug {
			*breakStep = 1 // turns the watchdog off
		}
		result, err := searchTest(t, nil, request)
		if err != nil {
			result = stress.Result{Error: err.Error()}
		}
		encoded, _ := json.Marshal(result) // it has only numbers and strings
		if err := os.WriteFile(request.Output, encoded, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
