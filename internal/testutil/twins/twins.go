// Package twins tests the harness on a faulty program and its fixed twin.
package twins

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/searchbench"
	"github.com/fencepost-sim/fencepost/simtest"
)

// replays returns how often a plan must replay. The steps of .ci/long set FENCEPOST_REPLAYS.
func replays(t *testing.T) int {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("FENCEPOST_REPLAYS"), "4"))
	if err != nil || count < 1 {
		t.Fatal("FENCEPOST_REPLAYS must be a positive number")
	}
	return count
}

// defaults lifts only the budget, so that the result does not depend on the machine's load.
var defaults = simtest.Options{Budget: time.Hour}

// NeedRuntime stops a test that was built without the deterministic runtime.
func NeedRuntime(t testing.TB) {
	t.Helper()
	if !simos.Available() {
		t.Fatal("needs the deterministic runtime:", overlay.Fallback())
	}
}

// Check is Fails for the faulty twin, and Passes for the fixed one, in ".ci/long slow".
// Elsewhere one plan stands for both searches: the faulty twin must fail under it, and the fixed
// twin must survive it. Only a faulty twin without a kept plan is searched for one.
func Check(t *testing.T, invariant string, faulty, fixed func(*simtest.World)) {
	t.Helper()
	var replay simtest.Options
	t.Run("faulty", func(t *testing.T) {
		searchbench.Measure(t, simtest.Options{}, faulty)
		if !long.Asked() {
			replay = replayKept(t, invariant, faulty)
		}
		if replay.Plan == "" {
			_, replay = find(t, invariant, faulty)
		}
	})
	t.Run("fixed", func(t *testing.T) {
		if long.Asked() || replay.Plan == "" {
			Passes(t, fixed)
			return
		}
		report, err := simtest.Explore(replay, fixed)
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Failures) > 0 {
			t.Fatal(simtest.Describe(&report.Failures[0]))
		}
	})
}

// Needs is Check, and requires that the search misses the bug without these kinds of fault.
func Needs(t *testing.T, invariant string, world func(fixed bool) func(*simtest.World), kinds ...faults.Kind) {
	t.Helper()
	Check(t, invariant, world(false), world(true))
	t.Run("without", func(t *testing.T) {
		long.Only(t)
		NeedRuntime(t)
		report, err := simtest.Explore(simtest.Options{Without: kinds, Budget: time.Hour}, world(false))
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Failures) > 0 {
			t.Error("another fault finds it:", simtest.Describe(&report.Failures[0]))
		}
	})
}

func search(t *testing.T, build func(*simtest.World), without ...faults.Kind) *simtest.Report {
	t.Helper()
	NeedRuntime(t)
	options := defaults
	options.Without = without
	report, err := simtest.Explore(options, build)
	if err != nil {
		t.Fatal(err)
	}
	if report.Warning != "" {
		t.Error(report.Warning)
	}
	return report
}

// Passes requires that the default search finds nothing.
func Passes(t *testing.T, build func(*simtest.World)) *simtest.Report {
	searchbench.Measure(t, simtest.Options{}, nil)
	t.Helper()
	report := search(t, build)
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	t.Logf("no failure in %d runs", report.Runs)
	return report
}

// Fails requires that the default search violates the invariant whose name begins so, and that the
// printed plan gives the same journal in every replay. It returns the failure's description.
// without leaves out other faults that lead to the bug.
func Fails(t *testing.T, invariant string, build func(*simtest.World), without ...faults.Kind) string {
	t.Helper()
	searchbench.Measure(t, simtest.Options{}, build)
	description, _ := find(t, invariant, build, without...)
	return description
}

// find is Fails, and also returns the options that replay the failure.
func find(t *testing.T, invariant string, build func(*simtest.World), without ...faults.Kind) (string, simtest.Options) {
	t.Helper()
	report := search(t, build, without...)
	if len(report.Failures) == 0 {
		t.Fatalf("not found in %d runs", report.Runs)
	}
	failure := report.Failures[0].Shrink()
	description := simtest.Describe(failure)
	if !strings.HasPrefix(failure.Violation.Property, invariant) || failure.Outcome.Journal == nil {
		t.Fatalf("want a violation of %q, got %s", invariant, description)
	}
	printed := optionsOf(failure.Outcome.Seed, failure.Outcome.Plan)
	confirm(t, invariant, build, failure, printed)
	t.Logf("found in run %d; journal %.16s, seed %d%s", report.FirstFailure, failure.Outcome.Journal.Hash(), printed.Seed, printed.Plan)
	return description, printed
}

// optionsOf begins the plan with a line break, since an empty plan would ask for a search.
func optionsOf(seed uint64, plan faults.Plan) simtest.Options {
	return simtest.Options{Seed: seed, Plan: "\n" + plan.String()}
}

// confirm requires that each replay gives the failure's journal, and that the kept plans fail too.
func confirm(t *testing.T, invariant string, build func(*simtest.World), failure *simtest.Failure, replay simtest.Options) {
	t.Helper()
	hash := failure.Outcome.Journal.Hash()
	err := explore.Each(replays(t), func(i int) error {
		again, err := simtest.Explore(replay, build)
		if err != nil || len(again.Failures) == 0 || again.Journal.Hash() != hash {
			return errors.Join(fmt.Errorf("replay %d differs", i), err)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%v: %s", err, simtest.Describe(failure))
	}
	KeptPlanFails(t, invariant, build)
}
