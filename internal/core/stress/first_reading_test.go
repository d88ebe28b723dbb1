package stress_test

import (
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestARunThatReadsMemoryStatisticsStillCleansUp(t *testing.T) {
	var open atomic.Int64 // all runs share it
	var isSkipped bool
	t.Run("measures", func(t *testing.T) {
		defer func() { isSkipped = t.Skipped() }()
		simtest.Stress(t, func(t *testing.T) {
			open.Add(1)
			defer open.Add(-1)
			t.Log(testing.AllocsPerRun(1, func() {}))
		})
	})
	if !isSkipped || open.Load() != 0 {
		t.Errorf("skipped as not simulated: %t; runs that have not cleaned up: %d", isSkipped, open.Load())
	}
}
