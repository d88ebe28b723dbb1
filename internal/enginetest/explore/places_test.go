package explore_test

import (
	"maps"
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
	r, err := explore.Places{Seed: 1}.Run()
	if err != nil || !r.Complete {
		t.Fatal(err)
	}
	if !r.Holds() || r.Reached != r.Declared || r.Declared != len(explore.Declared()) {
		t.Errorf("%d of %d reached; not: %v; stale: %v", r.Reached, r.Declared, r.Unreached, r.Stale)
	}
	for i := range r.Failures {
		t.Error(r.Failures[i].String())
	}
	t.Logf("%d places, %d runs", r.Declared, r.Runs)
}

// The search runs in two shards, whose merged result must be complete.
func TestUnreachedPointsAndStaleReasonsAreReported(t *testing.T) {
	x := explore.Places{Seed: 1, Bases: explore.Bases()[:1], Reasons: []explore.Reason{
		{Places: "* redis.* *", Why: "no guard here"}, {Places: "* event.publish *", Why: "stale: the base publishes"},
	}}
	found := explore.Units{}
	for number := range 2 {
		x.Shard = explore.Shard{Number: number, Of: 2}
		part, err := x.Run()
		if err != nil || len(part.Units) < len(explore.Declared())/2 {
			t.Fatal(len(part.Units), err)
		}
		maps.Copy(found, part.Units)
	}
	x.Shard, x.Found = explore.Shard{}, found
	r, err := x.Run()
	if err != nil {
		t.Fatal(err)
	}
	if r.Holds() || r.Excused == 0 || !slices.Contains(r.Unreached, "crash postgres.claim before") ||
		slices.Contains(r.Unreached, "crash redis.claim before") {
		t.Errorf("excused: %d, not reached: %v", r.Excused, r.Unreached)
	}
	if len(r.Stale) != 1 || r.Stale[0].Places != "* event.publish *" {
		t.Errorf("stale: %v", r.Stale)
	}
	branches := 0
	for _, name := range r.Unreached {
		if strings.HasPrefix(name, "recovery ") {
			branches++
		}
	}
	if r.Reached+r.Excused+len(r.Unreached)-branches != r.Declared {
		t.Errorf("%d, %d and %d are not %d", r.Reached, r.Excused, len(r.Unreached)-branches, r.Declared)
	}
	// One base, of one event, cannot recover in every way.
	if !slices.Contains(r.Unreached, "recovery late-event") || slices.Contains(r.Unreached, "recovery reap") || !r.Branches["reap"] {
		t.Errorf("branches: %v, not reached: %v", r.Branches, r.Unreached)
	}
}

// A recovery branch that fault-free runs take would be meaningless as coverage.
func TestWithoutFaultsThereIsNothingToRecoverFrom(t *testing.T) {
	for _, base := range slices.Concat(explore.Bases(), explore.GuardedBases()) {
		if len(base.Plan.Faults) > 0 || base.Workload.Deploy { // that interrupts a handler
			continue
		}
		outcome, err := base.Subject(scenarios.Bug{}).Run(base.Plan, 1)
		if err != nil {
			t.Fatal(err)
		}
		covered := explore.NewCovered()
		if covered.Add(outcome.Journal); len(covered.Branches) > 0 {
			t.Errorf("%s: %v", base.Name, covered.Branches)
		}
	}
}

func TestThePlacesFindAPlantedBug(t *testing.T) {
	r, err := explore.Places{Seed: 1, Bases: explore.Bases()[:1], Bug: bug(t, "reap-takes-live"), Limits: explore.Limits{Failures: 1}}.Run()
	if err != nil || len(r.Failures) == 0 || r.Complete {
		t.Errorf("%+v, %v", r, err)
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
		outcome, err := base.Subject(scenarios.Bug{}).Run(base.Plan, 1)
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
