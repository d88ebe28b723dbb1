package properties_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The random search of "simrun explore", with rapid in place of its seed. A failure is shrunk by
// rapid first, and then as a plan.
func TestRandomPlansKeepEveryInvariant(t *testing.T) {
	onlyInWholeSearch(t)
	var last *scenarios.Run
	t.Cleanup(func() {
		if last != nil {
			requireInvariants(t, last)
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		workload := explore.DrawWorkload(rapidSource{t})
		plan := explore.DrawPlan(rapidSource{t}, workload, explore.Everything())
		seed := rapid.Uint64Range(1, 1<<32).Draw(t, "seed")
		workload.MongoDB = explore.DrawVersion(rapidSource{t})
		run := simulate(t, explore.Case{Workload: workload, Plan: plan, Seed: seed})
		if found := properties.Violations(run.Journal); len(found) > 0 {
			last = run
			t.Fatal(found[0])
		}
	})
}

// Few random cases have this many features, so the test above seldom meets one.
func TestCrowdedWorkloadsKeepEveryInvariant(t *testing.T) {
	onlyInWholeSearch(t)
	for number, left := 0, 60; left > 0; number++ {
		c := explore.Random{Seed: 1}.Case(number)
		w, topic := c.Workload, c.Workload.Topics[0]
		if w.ReplaceAt == 0 || w.Guard == scenarios.Unguarded || w.Codec == "" || topic.Delay == 0 || topic.Do.SnoozeUntil == 0 {
			continue
		}
		left--
		requireInvariants(t, simulate(t, c))
	}
}

func violates(run *scenarios.Run, property string) bool {
	return slices.ContainsFunc(properties.Violations(run.Journal), func(v properties.Violation) bool { return v.Property == property })
}

// rapidSource takes its choices from rapid, so that rapid can shrink them.
type rapidSource struct{ *rapid.T }

func (d rapidSource) Below(n int, name string) int { return rapid.IntRange(0, n-1).Draw(d.T, name) }
