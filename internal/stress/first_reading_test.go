//go:build fencepost_integration

package stress_test

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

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

func TestAFatalAssertionEndsARunThatMeasures(t *testing.T) {
	var wentOn, gaveUp atomic.Int64
	passes := t.Run("measures", func(t *testing.T) {
		simtest.Stress(t, func(t *testing.T) {
			allocations := testing.AllocsPerRun(1, func() {
				reply := make(chan int, 1)
				go func() { reply <- 1 }()
				select {
				case <-reply:
				case <-time.After(5 * time.Second):
					gaveUp.Add(1)
					t.Fatal("no reply")
					wentOn.Add(1)
				}
			})
			t.Log(allocations)
		})
	})
	if !passes || gaveUp.Load() == 0 || wentOn.Load() > 0 {
		t.Errorf("it passes: %t; %d of %d runs have gone on after t.Fatal", passes, wentOn.Load(), gaveUp.Load())
	}
}

func TestStateThatAMisledRunLeavesBehindAccusesNoLaterRun(t *testing.T) {
	var isOpen atomic.Bool
	passes := t.Run("correct", func(t *testing.T) {
		simtest.Stress(t, func(t *testing.T) {
			if isOpen.Swap(true) {
				t.Fatal("it is open already")
			}
			procs := 0
			testing.AllocsPerRun(1, func() { procs = runtime.GOMAXPROCS(0) })
			isOpen.Store(procs != 1) // real Go has one processor in there
		})
	})
	if !passes || !isOpen.Load() {
		t.Errorf("it passes: %t; a run has left state behind: %t", passes, isOpen.Load())
	}
}
