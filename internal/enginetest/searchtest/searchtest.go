// Package searchtest has what the tests of package properties and its folders share: how much they
// search, and how they report a failure.
package searchtest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Whole is the flag -whole.
var Whole = flag.Bool("whole", false, "also run the searches that take minutes")

// Main is the TestMain of such a package. isImplied reports whether the package's other flags imply
// the whole search: one that changes a part of it must not leave that part skipped.
func Main(m *testing.M, isImplied func() bool) {
	gcpolicy.CollectSeldom()
	flag.Parse()
	*Whole = *Whole || long.Asked() || isImplied()
	goleak.VerifyTestMain(m)
}

// OnlyInWhole skips the test in the quick run, and otherwise runs it in parallel.
func OnlyInWhole(t *testing.T) {
	if !*Whole {
		t.Skip("SKIP: part of the whole search; add -whole")
	}
	t.Parallel()
}

// VerdictOf returns the verdict of one invariant on a run.
func VerdictOf(j *journal.Journal, id string) properties.Verdict {
	verdicts := properties.Check(j)
	return verdicts[slices.IndexFunc(verdicts, func(v properties.Verdict) bool { return v.Property.ID == id })]
}

// Require runs a strategy on the real engine. It ends the test at the first run that violates an
// invariant, since a broken engine makes every run last long, or if an aimed fault does not fire.
func Require(t *testing.T, strategy explore.Strategy, observers ...func(*explore.Outcome)) *explore.Result {
	t.Helper()
	var mutex sync.Mutex
	observe := func(o *explore.Outcome) {
		mutex.Lock()
		defer mutex.Unlock()
		for _, observer := range observers {
			observer(o)
		}
	}
	result, err := explore.Search(strategy, scenarios.Bug{}, explore.Limits{Failures: 1, Observe: observe})
	if err != nil {
		t.Fatal(err)
	}
	for _, smallest := range explore.ShrinkEach(result.Failures) {
		t.Error(Report(smallest.Outcome.Run, smallest.Violation))
	}
	if len(result.Unstruck) > 0 {
		t.Errorf("not triggered: %v", result.Unstruck)
	}
	if !result.Complete || len(result.Unstruck) > 0 {
		t.FailNow()
	}
	return result
}

// Report explains a violation, and says how to replay its run.
func Report(run *scenarios.Run, violation properties.Violation) string {
	var saved strings.Builder
	_ = savedrun.NewRegression(run).Write(&saved) // a strings.Builder does not fail
	return fmt.Sprintf("%s\nthis is the simplest run that was found to fail, so it may lack events or faults of the test's own.\n"+
		"--at %d shows its documents at the violation. Save it in a file, and run \"go run ./cmd/simrun replay FILE\":\n%s",
		Explain(run.Journal, violation), violation.Step, &saved)
}
