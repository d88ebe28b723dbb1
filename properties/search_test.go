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

var (
	renew = flag.Bool("renew", false, "run the whole search, and choose the quick set anew")
	seeds = flag.Uint64("seeds", 0, "schedules for each row and variant of the crash table; by default 2, and 25 with -whole")
)

func TestMain(m *testing.M) {
	if os.Getenv("RAPID_SEED") == "" {
		_ = flag.Set("rapid.seed", "1") // the command line wins
	}
	searchtest.Main(m, func() bool {
		return *renew || huntsMutants() || *everyOccurrence || *sweepSeed != sweep.Usual || *callsSeed != 1
	})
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
	outcome, err := c.Judge(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	return outcome.Run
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
