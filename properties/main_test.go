package properties_test

import (
	"flag"
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// What all tests of the engine share: their flags, and the run of a single case.

var seeds = flag.Uint64("seeds", 0, "schedules for each row and variant of the crash table; by default 2, and 25 with -whole")

func TestMain(m *testing.M) {
	// The command line wins over these.
	if os.Getenv("RAPID_SEED") == "" {
		_ = flag.Set("rapid.seed", "1")
	}
	if os.Getenv("RAPID_CHECKS") == "" {
		_ = flag.Set("rapid.checks", "300")
	}
	_ = flag.Set("rapid.shrinktime", "5s")
	_ = flag.Set("rapid.nofailfile", "true") // the test prints the run as a file
	searchtest.Main(m, func() bool { return *everyOccurrence || *sweepSeed != sweep.Usual || *callsSeed != 1 })
}

// schedules is how many seeds each row of the crash table gets in each variant.
func schedules() uint64 {
	switch {
	case *seeds > 0:
		return *seeds
	case *searchtest.Whole:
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
	return judge(t, c).Run
}

// judge is simulate, with what the run has violated.
func judge(t failer, c explore.Case) *explore.Outcome {
	t.Helper()
	outcome, err := c.Judge(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	return outcome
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
	t.Fatal(searchtest.Report(failure.Outcome.Run, failure.Violation))
}
