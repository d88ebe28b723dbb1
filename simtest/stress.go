package simtest

// The two ways to search an ordinary test: Stress, and a test binary of simrun stress.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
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
	printStress(t, test, searchWholly(t, test, options))
}

// searchWholly runs slices until the budget is spent, and returns their results as one.
func searchWholly(t *testing.T, test func(*testing.T), options Options) stress.Result {
	t.Helper()
	request := stress.Request{ShrinkBudget: options.shrinkBudget(), Patience: options.Budget, Pages: *reportDir != ""}
	request.Seed = options.Seed
	request.Plan = options.Plan
	request.Replay = options.Plan != ""
	request.Keep = os.Getenv(keepVariable) != ""
	check := nextCheck(t)
	deadline := time.Now().Add(options.Budget)
	var all stress.Result
	for {
		request.Budget = time.Until(deadline)
		result, err := searchTest(t, check, test, request, nil)
		if err != nil {
			t.Fatal(err)
		}
		all.Add(result)
		request.State = result.State
		failsAlways := slices.ContainsFunc(result.Findings, func(f stress.Finding) bool { return f.Class == stress.AlwaysFails })
		isOver := result.Status != stress.Searched || result.State.Complete || request.Replay || failsAlways
		if isOver || time.Now().After(deadline) {
			return all
		}
	}
}

var noteKeys = map[stress.NoteKind]attribute.Key{
	stress.Incomplete:     attribute.Incomplete,
	stress.Obsolete:       attribute.Obsolete,
	stress.AcceptedMet:    attribute.Accepted,
	stress.AcceptedNotMet: attribute.Accepted,
}

func printStress(t *testing.T, test func(*testing.T), result stress.Result) {
	t.Helper()
	for _, note := range result.Notes {
		text := note.String()
		if note.Kind == stress.Incomplete {
			text = "not simulated: " + note.Subject
		}
		t.Log(inert.Text(text))
		if key, ok := noteKeys[note.Kind]; ok {
			notify(t, key, text)
		}
	}
	passesUnsimulated := sync.OnceValue(func() bool { return t.Run("unsimulated", test) })
	failsAlways := slices.IndexFunc(result.Findings, func(f stress.Finding) bool { return f.Class == stress.AlwaysFails })
	var doubt string
	switch {
	case failsAlways < 0:
	case result.Findings[failsAlways].Measures: // a real run's figures would include the search
		doubt = result.Unchecked + ", and fails in every simulated run: " + inert.Text(result.Findings[failsAlways].Reason(t.Name()))
		result.Findings = slices.DeleteFunc(result.Findings, func(f stress.Finding) bool {
			return f.Measures && f.Violation.Property != stress.NoRace
		})
	case passesUnsimulated():
		t.Skipf("%s: %s%s", stress.NotSimulated, stress.OnlyWhenSimulated, inert.Text(result.Findings[failsAlways].Reason(t.Name())))
	}
	for i, f := range result.Findings {
		reason := inert.Text(f.Reason(t.Name()))
		switch {
		case f.Replay.Lost:
			doubt = stress.DoesNotReplay + reason + "; " + strings.Join(strings.Fields(f.Replay.Difference), " ")
		case f.Class == stress.Doubtful && (result.Unchecked != "" || passesUnsimulated()):
			doubt = stress.InDoubt(f.Violation) + reason
		case f.Class == stress.Timing:
			t.Logf("%s (%s): %s", f.Class, f.Condition(), reason)
		default:
			f.Text = "violated: " + reason + "\n" + inert.Text(f.Details()) + "\n" + stressFooter(t, &f, i)
			failWith(t, f.Record)
		}
	}
	switch {
	case t.Failed():
	case doubt != "":
		t.Skipf("%s: %s", stress.NotSimulated, doubt)
	case result.Status != stress.Searched:
		t.Skipf("%s: %s", result.Status, inert.Text(result.Reason))
	case result.Unchecked != "":
		t.Skipf("%s: %s", stress.NotSimulated, result.Unchecked)
	case len(result.Findings) == 0:
		t.Logf("no failure in %d runs", result.Runs)
	}
}

// stressFooter writes the page of the test's finding with the given index. It returns the command
// that replays the failure, and the names of its files.
func stressFooter(t *testing.T, f *stress.Finding, index int) string {
	t.Helper()
	text := "reproduce " + f.Reproduce + "\n"
	if f.Page != "" {
		name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test") + "-" + t.Name()
		if index > 0 {
			name += fmt.Sprint("-", index+1)
		}
		path := runner.InPackage(filepath.Join(*reportDir, runner.FileName(name)+".html"))
		if err := writePage(path, f.Page); err != nil {
			t.Error(err)
		}
		f.PageFile = filepath.Base(path)
		text += "report    " + path + "\n"
	}
	if f.Kept != "" {
		attribute.Set(t, attribute.Kept, f.Kept)
		text += "kept      " + f.Kept + ": commit it, and it is tried first from now on\n"
	}
	return text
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
	path := os.Getenv(stress.Variable)
	if path == stress.Off || path == "" {
		return nil
	}
	_ = os.Unsetenv(stress.Variable) // the name is valid
	var request stress.Request
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &request)
	}
	served := false
	return func(t *testing.T) {
		switch {
		case err != nil:
			t.Fatalf("%s: %v", stress.Variable, err)
		case request.List:
			fmt.Println("\n" + stress.Listed + t.Name())
		case !served: // a package and its external tests may use one name, and a run has both
			served = true
			serveRequest(t, request, reachesChange)
		}
	}
}

// serveRequest searches the test that a binary of simrun stress was started for.
func serveRequest(t *testing.T, request stress.Request, reachesChange func() bool) {
	if _, err := worker.Join(); err != nil {
		t.Fatal(err)
	}
	if request.Debug {
		*breakStep = 1 // turns the watchdog off
	}
	write := func(result stress.Result) {
		result.ReachesChange = reachesChange()
		encoded, err := json.Marshal(result)
		if err == nil {
			err = os.WriteFile(request.Output, encoded, 0o600)
		}
		if err != nil {
			t.Error(err)
		}
	}
	result, err := searchTest(t, nextCheck(t), nil, request, write)
	if err != nil {
		result = stress.Result{Error: err.Error()}
	}
	write(result)
}
