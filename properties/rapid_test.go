package properties_test

// How rapid draws and shrinks the generator's runs.

import (
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// evenSource draws bit by bit. Rapid's integers favour small values, which would starve the last
// values of each choice.
type evenSource struct{ *rapid.T }

var bit = rapid.Bool()

func (s evenSource) Below(n int, name string) int {
	drawn := 0
	for span := 1; span < 8*n; span *= 2 {
		if bit.Draw(s.T, name) {
			drawn += span
		}
	}
	return drawn % n
}

// check runs drawn cases, each of which must keep every invariant. A guarantee that was not at
// stake proves nothing, so at least a quarter of the runs must show what exercises it.
func check(t *testing.T, aim swarm.Aim, guarantee, exercise string, shows func(*scenarios.Run) bool) {
	t.Parallel()
	cases := rapid.Custom(func(t *rapid.T) drawnCase { return drawnCase{aim.Draw(evenSource{t})} })
	var failed *explore.Outcome
	defer func() { // rapid removes whole parts, and this also single events and options
		if failed != nil {
			smallest := (&explore.Failure{Subject: explore.Load{Workload: failed.Workload}, Outcome: failed, Violation: failed.Violations[0]}).Shrink()
			t.Error(searchtest.Report(smallest.Outcome.Run, smallest.Violation))
		}
	}()
	runs, exercised := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		c := cases.Draw(t, "case")
		outcome := failed // most of rapid's steps of shrinking change nothing
		if failed == nil || !c.isThatOf(failed.Run) {
			outcome = judge(t, c.Case)
		}
		if len(outcome.Violations) > 0 {
			failed = outcome
			t.Fatalf("%s is violated", outcome.Violations[0].Property)
		}
		runs++
		if outcome.Exercised()[guarantee].Exercised > 0 && shows(outcome.Run) {
			exercised++
		}
		outcome.Journal.Recycle()
	})
	t.Logf("in %d of %d runs, %s", exercised, runs, exercise)
	if 4*exercised < runs {
		t.Errorf("%s was hardly exercised", guarantee)
	}
}

// drawnCase prints briefly in rapid's log. The test's report has the whole run.
type drawnCase struct{ explore.Case }

func (c drawnCase) GoString() string {
	return fmt.Sprintf("%d processes, %d events and %d faults", len(c.Workload.Fleet), c.Workload.Size(), len(c.Plan.Faults))
}

func (c drawnCase) isThatOf(run *scenarios.Run) bool {
	return c.Seed == run.Seed && reflect.DeepEqual(c.Plan, run.Plan) && reflect.DeepEqual(c.Workload, run.Workload)
}
