package explore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// The coverage gate: every fault of the catalogue fires alone at every declared point, and no
// invariant is violated.
func TestEveryFaultFiresAtEveryDeclaredPoint(t *testing.T) {
	long.Only(t)
	x := explore.Places{Bases: slices.Concat(explore.Bases(), explore.GuardedBases()), Seed: 1}
	r, err := explore.Search(x.Rounds, scenarios.Bug{}, explore.Limits{})
	if err != nil || !r.Complete {
		t.Fatal(err)
	}
	if unreached := r.Covered.Unreached(); len(unreached) > 0 {
		t.Errorf("not reached: %v", unreached)
	}
	for i := range r.Failures {
		t.Error(r.Failures[i].String())
	}
	t.Logf("%d places, %d runs", len(explore.Declared()), r.Runs)
}

// The search runs in two shards, whose merged result must be complete.
func TestUnreachedPointsAreReported(t *testing.T) {
	unreached := merged(t, 2, func(shard explore.Shard) explore.Strategy {
		return explore.Places{Bases: explore.Bases()[:1], Seed: 1, Shard: shard}.Rounds
	}).Covered.Unreached()
	// One base, of one event and without a guard, cannot recover in every way.
	for place, want := range map[string]bool{
		"crash postgres.claim before": true, "crash event.publish before": false, "crash event.publish after": false,
		"drop-notifications": false, "recovery late-event": true, "recovery reap": false,
	} {
		if got := slices.Contains(unreached, place); got != want {
			t.Errorf("%s is listed as not reached: %t, want %t", place, got, want)
		}
	}
}

// A recovery branch that fault-free runs take would be meaningless as coverage.
func TestWithoutFaultsThereIsNothingToRecoverFrom(t *testing.T) {
	for _, base := range slices.Concat(explore.Bases(), explore.GuardedBases()) {
		if len(base.Plan.Faults) > 0 || base.Workload.Deploy { // that interrupts a handler
			continue
		}
		outcome, err := base.Case(1).Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		covered := explore.NewCovered()
		if covered.Add(outcome.Journal); len(covered.Branches) > 0 {
			t.Errorf("%s: %v", base.Name, covered.Branches)
		}
	}
}

// A step that is missing from the engine's table of points would get no faults, and no gate would
// notice.
func TestEveryVisitedPointIsDeclared(t *testing.T) {
	var known []string
	for _, step := range protocol.Steps() {
		known = append(known, string(step.Point))
	}
	known = slices.Concat(known, protocol.UserSteps, sim.RedisPoints, sim.PostgresPoints)
	for _, base := range slices.Concat(explore.Bases(), explore.GuardedBases()) {
		outcome, err := base.Case(1).Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		for _, window := range explore.Windows(outcome.Journal) {
			ofCaller := strings.HasPrefix(window.Point, "driver.") || // a transaction of the publisher
				protocol.IsOperatorStep(store.Point(window.Point))
			if !ofCaller && !slices.Contains(known, window.Point) {
				t.Errorf("base %q reaches undeclared point %s", base.Name, window.Point)
			}
		}
	}
}
