package explore_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	goleak.VerifyTestMain(m)
}

// bug returns a planted bug.
func bug(t *testing.T, name string) scenarios.Bug {
	t.Helper()
	for i := range mutants.All {
		if mutants.All[i].Name == name {
			return mutants.All[i].Bug()
		}
	}
	t.Fatalf("no mutant is named %s", name)
	return scenarios.Bug{}
}

// The test recounts the explorer's figures from the journals alone.
func TestCrashPairCountsMatchTheJournals(t *testing.T) {
	crashes := map[int]int{} // runs, by the number of crashes that fired
	var mutex sync.Mutex
	result, err := explore.Search(explore.Crashes{
		Bases: []explore.Base{{Name: "one replica", Workload: scenarios.Workload{Replicas: 1, Workers: 1}}},
		Seed:  1, Depth: 2, Equivalents: true,
		Wanted: func(w explore.Window) bool {
			return strings.HasPrefix(w.Point, "attempt.") || strings.HasPrefix(w.Point, "delivery.") || strings.HasPrefix(w.Point, "event.")
		},
	}.Rounds, scenarios.Bug{}, explore.Limits{Failures: 1, Observe: func(o *explore.Outcome) {
		n := 0
		for _, event := range o.Journal.Events {
			if event.Kind == journal.FaultStruck && event.Data.(*journal.Fault).Kind == faults.Crash {
				n++
			}
		}
		mutex.Lock()
		defer mutex.Unlock()
		crashes[n]++
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, failure := range explore.PerProperty(result.Failures) {
		t.Errorf("%s\n%s", failure.String(), failure.Outcome.Plan)
	}
	if !result.Complete || len(result.Unstruck) > 0 {
		t.Errorf("complete: %v; not triggered: %v", result.Complete, result.Unstruck)
	}
	// Besides the base, every window is a run with one crash, and every pair of cells one with two.
	_, windows := result.Chains(1)
	pairs, _ := result.Chains(2)
	if want := map[int]int{0: 1, 1: windows, 2: pairs}; !maps.Equal(crashes, want) || 1+windows+pairs != result.Runs {
		t.Errorf("the journals show %v; the explorer %v, in %d runs", crashes, want, result.Runs)
	}
}

func TestEveryStrategyFindsAPlantedBugAndShrinksIt(t *testing.T) {
	priorities, guided := swarm.Random(4, 2000), swarm.Random(1, 500)
	priorities.Depth, guided.Guided = 3, true
	for name, c := range map[string]struct {
		strategy explore.Strategy
		mutant   string
	}{
		"crashes":    {explore.Crashes{Bases: explore.Bases()[:1], Seed: 1, Equivalents: true}.Rounds, "reap-takes-live"},
		"places":     {explore.Places{Bases: explore.Bases()[:1], Seed: 1}.Rounds, "reap-takes-live"},
		"random":     {swarm.Random(1, 500).Rounds, "retry-not-unique"},
		"priorities": {priorities.Rounds, "subscription-not-unique"},
		"coverage":   {guided.Rounds, "reap-takes-live"},
	} {
		t.Run(name, func(t *testing.T) {
			result, err := explore.Search(c.strategy, bug(t, c.mutant), explore.Limits{Failures: 1})
			failures := result.Failures
			if err != nil || len(failures) == 0 || result.Complete {
				t.Fatalf("found %d, %v", len(failures), err)
			}
			smallest := failures[0].Shrink()
			if plan := smallest.Outcome.Plan; !smallest.Outcome.Violates(failures[0].Violation.Property) ||
				len(plan.Faults) > 3 || len(plan.Choices) > 12 {
				t.Errorf("%s\n%s", smallest, plan)
			}
		})
	}
}

func TestShrinkEachShrinksOneFailureOfEachInvariant(t *testing.T) {
	search, err := explore.Search(swarm.Random(1, 2).Rounds, bug(t, "publish-stores-nothing"), explore.Limits{})
	if err != nil || len(search.Failures) == 0 {
		t.Fatalf("found %d, %v", len(search.Failures), err)
	}
	failure := search.Failures[len(search.Failures)-1] // it has the most faults
	smallest := explore.ShrinkEach([]explore.Failure{failure, failure})
	if len(smallest) != 1 || smallest[0].Violation.Property != failure.Violation.Property {
		t.Fatalf("got %v, want one failure of %s", smallest, failure.Violation.Property)
	}
	if before, after := len(failure.Outcome.Plan.Faults), len(smallest[0].Outcome.Plan.Faults); before == 0 || after > 0 {
		t.Errorf("%d faults have become %d; the bug needs none", before, after)
	}
}

// A search must visit the same runs every time, on any number of cores.
func TestASearchIsRepeatable(t *testing.T) {
	search := func() *explore.Result {
		guided := swarm.Random(3, 80) // more than one round
		guided.Guided = true
		result, err := explore.Search(guided.Rounds, scenarios.Bug{}, explore.Limits{})
		if err != nil || !result.Complete || result.Runs != 80 || len(result.Covered.Places) == 0 {
			t.Fatalf("%+v, %v", result, err)
		}
		return result
	}
	if a, b := search(), search(); !reflect.DeepEqual(a, b) {
		t.Errorf("the first search has %+v, the second %+v", a, b)
	}
}

// pcg is a seeded Source.
type pcg struct{ generator *rand.PCG }

func (p pcg) Below(n int, _ string) int { return int(p.generator.Uint64() % uint64(n)) }

// A user's invariant "every event is handled" must not fail because a fault deleted the event.
func TestStrictTerrainExcludesLossyFaults(t *testing.T) {
	w := scenarios.Workload{Guard: scenarios.Postgres}
	run, err := w.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	generated := func(terrain explore.Terrain) (kinds []faults.Kind) {
		source := pcg{rand.NewPCG(1, 0)}
		for range 2000 {
			for _, fault := range explore.DrawPlanIn(source, terrain, explore.DrawSwarm(source)).Faults {
				if !slices.Contains(kinds, fault.Kind) {
					kinds = append(kinds, fault.Kind)
				}
			}
		}
		return kinds
	}
	own := explore.TerrainOf(run.Journal)
	strict, all := generated(own), generated(explore.Terrain{
		Processes: own.Processes, Points: own.Points, Lock: own.Lock, Poll: own.Poll, Store: scenarios.Postgres,
	})
	for _, kind := range []faults.Kind{faults.Delete, faults.DeleteSubscriptions, faults.PostgresFailover, faults.RedisFailover, faults.ClockBack} {
		if slices.Contains(strict, kind) {
			t.Errorf("%s was generated", kind)
		}
	}
	if !slices.Contains(all, faults.Delete) || !slices.Contains(all, faults.PostgresFailover) || len(strict) != len(all)-4 {
		t.Errorf("%d kinds in the strict terrain, %d otherwise: %v", len(strict), len(all), all)
	}
}
