package explore_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// BenchmarkExhaustive injects a crash at every window of the first base.
func BenchmarkExhaustive(b *testing.B) {
	runs := 0
	for b.Loop() {
		e, err := explore.Search(explore.Crashes{Bases: explore.Bases()[:1], Seed: 1}.Rounds, scenarios.Bug{}, explore.Limits{})
		if err != nil || len(e.Failures) > 0 {
			b.Fatal(err, e.Failures)
		}
		runs += e.Runs
	}
	b.ReportMetric(float64(runs)/b.Elapsed().Seconds(), "runs/s")
}
