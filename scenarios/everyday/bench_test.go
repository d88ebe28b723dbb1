package everyday

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// BenchmarkRuns measures one plan on all cores. Pair it with a run under FENCEPOST_OVERLAY=off.
func BenchmarkRuns(b *testing.B) {
	options := simtest.Options{
		Plan: "fault crash process=a point=driver.update position=unanswered span=5s", Limit: time.Minute,
	}
	b.RunParallel(func(next *testing.PB) {
		for next.Next() {
			if report, err := simtest.Explore(options, skewWorld(skewByServerClock)); err != nil || len(report.Failures) > 0 {
				b.Error(report, err)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "runs/s")
}
