package explore_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

// BenchmarkExhaustive injects a crash at every window of the first base.
func BenchmarkExhaustive(b *testing.B) {
	runs := 0
	for b.Loop() {
		e, err := explore.Exhaustive{Bases: explore.Bases()[:1], Seed: 1}.Run()
		if err != nil || len(e.Failures) > 0 {
			b.Fatal(err, e.Failures)
		}
		runs += e.Runs
	}
	b.ReportMetric(float64(runs)/b.Elapsed().Seconds(), "runs/s")
}
