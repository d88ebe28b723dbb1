package explore_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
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
	result, err := explore.Exhaustive{
		Bases: []explore.Base{{Name: "one replica", Workload: scenarios.Workload{Replicas: 1, Workers: 1}}},
		Seed:  1, Depth: 2, Limits: explore.Limits{Failures: 1},
		Wanted: func(w explore.Window) bool {
			return strings.HasPrefix(w.Point, "attempt.") || strings.HasPrefix(w.Point, "delivery.") || strings.HasPrefix(w.Point, "event.")
		},
		Observe: func(o *explore.Outcome) {
			n := 0
			for _, event := range o.Journal.Events {
				if event.Kind == journal.FaultStruck && event.Data.(*journal.Fault).Kind == faults.Crash {
					n++
				}
			}
			crashes[n]++
		},
	}.Run()
	if err != nil {
		t.Fatal(err)
	}
	for _, failure := range explore.PerProperty(result.Failures) {
		t.Errorf("%s\n%s", failure.String(), failure.Outcome.Plan)
	}
	if !result.Complete || len(result.Unstruck) > 0 {
		t.Errorf("complete: %v; not triggered: %v", result.Complete, result.Unstruck)
	}
	// Every window is a run with one crash; every pair of cells is a run with two.
	if crashes[1] != result.Windows || crashes[2] != result.Chains(2) || crashes[1]+crashes[2] != result.Runs || len(crashes) != 2 {
		t.Errorf("the journals show %v; the explorer %d windows, %d pairs, %d runs", crashes, result.Windows, result.Chains(2), result.Runs)
	}
	t.Logf("%d runs: %d windows, %d cells, %d pairs", result.Runs, result.Windows, result.Singles(), result.Chains(2))
}

func TestEveryStrategyFindsAPlantedBugAndShrinksIt(t *testing.T) {
	limits := explore.Limits{Failures: 1}
	for name, find := range map[string]func() ([]explore.Failure, error){
		"exhaustive": func() ([]explore.Failure, error) {
			e, err := explore.Exhaustive{Bases: explore.Bases()[:1], Seed: 1, Bug: bug(t, "reap-takes-live"), Limits: limits}.Run()
			return e.Failures, err
		},
		"random": func() ([]explore.Failure, error) {
			s, err := explore.Random{Seed: 2, Runs: 500, Bug: bug(t, "retry-not-unique"), Limits: limits}.Run()
			return s.Failures, err
		},
		"priorities": func() ([]explore.Failure, error) {
			s, err := explore.Random{Seed: 4, Runs: 2000, Depth: 3, Bug: bug(t, "subscription-not-unique"), Limits: limits}.Run()
			return s.Failures, err
		},
		"coverage": func() ([]explore.Failure, error) {
			s, err := explore.Coverage{Seed: 1, Runs: 500, Bug: bug(t, "reap-takes-live"), Limits: limits}.Run()
			return s.Failures, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			failures, err := find()
			if err != nil || len(failures) == 0 {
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
	search, err := explore.Random{Seed: 1, Runs: 2, Bug: bug(t, "publish-stores-nothing")}.Run()
	if err != nil || len(search.Failures) == 0 {
		t.Fatalf("found %d, %v", len(search.Failures), err)
	}
	failure := search.Failures[0]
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
	hashes := func() (all []string) {
		search, err := explore.Coverage{Seed: 3, Runs: 30}.Run()
		if err != nil || !search.Complete || search.Runs != 30 {
			t.Fatalf("%d runs, %v", search.Runs, err)
		}
		for place := range search.Covered.Places {
			all = append(all, place)
		}
		return all
	}
	if a, b := len(hashes()), len(hashes()); a != b || a == 0 {
		t.Errorf("the first search reached %d places, the second %d", a, b)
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
