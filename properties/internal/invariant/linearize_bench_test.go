package invariant

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// BenchmarkCheckedHistories measures the cost of I15: a run with it, without it, and I15 alone. All
// include the cost of recording requests and replies, which the benchmarks of package sim measure.
func BenchmarkCheckedHistories(b *testing.B) {
	without := slices.DeleteFunc(slices.Clone(All), func(p Property) bool { return p.ID == linear.ID })
	for _, name := range []string{"no-faults", "crash-after-side-effect", "failover-rollback", "slow-clocks"} {
		scenario, err := scenarios.Lookup(name)
		if err != nil {
			b.Fatal(err)
		}
		run := func(b *testing.B) *journal.Journal {
			run, err := scenario.Run(scenarios.Options{Seed: 1})
			if err != nil {
				b.Fatal(err)
			}
			return run.Journal
		}
		b.Run(name+"/with", func(b *testing.B) {
			for b.Loop() {
				check(run(b), All, true)
			}
		})
		b.Run(name+"/without", func(b *testing.B) {
			for b.Loop() {
				check(run(b), without, true)
			}
		})
		b.Run(name+"/alone", func(b *testing.B) {
			j := run(b)
			for b.Loop() {
				check(j, []Property{linear}, true)
			}
		})
		b.Run(name+"/fold", func(b *testing.B) { // the baseline to subtract from "alone"
			j := run(b)
			for b.Loop() {
				check(j, nil, true)
			}
		})
	}
}
