package properties_test

import (
	"flag"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// What all tests of the engine share: how much they search, and how they report a failure.

var (
	wholeFlag = flag.Bool("whole", false, "run the whole search, which takes minutes, in place of the quick set")
	seeds     = flag.Uint64("seeds", 0, "schedules for each row and variant of the crash table; by default 2, and 25 with -whole")
)

// schedules is how many seeds each row of the crash table gets in each variant.
func schedules() uint64 {
	switch {
	case *seeds > 0:
		return *seeds
	case *wholeFlag:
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
	run, err := c.Run(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	return run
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
	if run.Workload.CrowdSize() == 0 { // shrinking takes hundreds of runs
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
