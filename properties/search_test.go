package properties_test

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// What all tests of the engine share: how much they search, and how they report a failure.

var (
	whole = flag.Bool("whole", false, "run the whole search, which takes minutes, in place of the quick set")
	renew = flag.Bool("renew", false, "run the whole search, and choose the quick set anew")
	seeds = flag.Uint64("seeds", 0, "schedules for each row and variant of the crash table; by default 2, and 25 with -whole")
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	if os.Getenv("RAPID_SEED") == "" {
		_ = flag.Set("rapid.seed", "1") // the command line wins
	}
	flag.Parse()
	// A flag that changes a part of the whole search implies it, so that the part is not skipped.
	*whole = *whole || *renew || long.Asked() || huntsMutants() ||
		*everyOccurrence || *pairs || *sweepSeed != sweep.Usual || *callsSeed != 1
	goleak.VerifyTestMain(m)
}

// onlyInWholeSearch skips the test in the quick run, and otherwise runs it in parallel.
func onlyInWholeSearch(t *testing.T) {
	if !*whole {
		t.Skip("SKIP: part of the whole search; add -whole")
	}
	t.Parallel()
}

// schedules is how many seeds each row of the crash table gets in each variant.
func schedules() uint64 {
	switch {
	case *seeds > 0:
		return *seeds
	case *whole:
		return 25
	}
	return 2
}

// failer is a *testing.T or a *rapid.T.
type failer interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

// simulate runs a case on the real engine.
func simulate(t failer, c explore.Case) *scenarios.Run {
	t.Helper()
	run, err := runToFirstViolation(c, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// firstLook is when a run without an end of its own is first judged. Nearly all are over by then.
const firstLook = 10 * time.Minute

// runToFirstViolation runs a case. A broken engine would keep the run polling for twelve hours, for
// an event that it has lost. So the run first ends early, and is repeated whole only if it was cut
// short without a violation.
func runToFirstViolation(c explore.Case, watcher scenarios.Bug) (*scenarios.Run, error) {
	if c.Workload.CloseAt > 0 || c.Workload.RunUntil+c.Workload.StayFor > firstLook/2 {
		return c.Run(watcher)
	}
	short := c
	short.Workload.CloseAt = firstLook
	run, err := short.Run(watcher)
	if err != nil || run.Journal.Events[len(run.Journal.Events)-1].Time < firstLook {
		return run, err
	}
	// A handler or a transaction may be under way, so the early closing is not judged.
	if slices.ContainsFunc(properties.Violations(run.Journal), func(v properties.Violation) bool { return !strings.HasPrefix(v.Property, "I13 ") }) {
		return run, nil
	}
	return c.Run(watcher)
}

// requireInvariants ends the test with the shrunk run if an invariant is violated. Otherwise it
// recycles the run's journal.
func requireInvariants(t *testing.T, run *scenarios.Run) {
	t.Helper()
	outcome := explore.Judge(run)
	if len(outcome.Violations) == 0 {
		run.Journal.Recycle()
		return
	}
	failure := &explore.Failure{Subject: explore.Load{Workload: run.Workload}, Outcome: outcome, Violation: outcome.Violations[0]}
	if run.Workload.Size() < 100 { // shrinking takes hundreds of runs
		failure = failure.Shrink()
	}
	t.Fatal(report(failure.Outcome.Run, failure.Violation))
}

// report explains a violation, and says how to replay its run.
func report(run *scenarios.Run, violation properties.Violation) string {
	var saved strings.Builder
	_ = savedrun.NewRegression(run).Write(&saved) // a strings.Builder does not fail
	return explain(run.Journal, violation) + "\nsave this run in a file, and run \"go run ./cmd/simrun replay FILE\":\n" + saved.String()
}
