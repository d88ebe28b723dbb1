package stress_test

import (
	"runtime"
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

var sink []byte

func allocate() { sink = make([]byte, 64) }

func logAllocations(t *testing.T) { t.Log(testing.AllocsPerRun(1, allocate)) }

func depth(n int) int {
	if n == 1 {
		return 0
	}
	return 1 + depth(n/2)
}

func TestFalseFiguresEndTheSearchOnlyIfTheyChangeTheCourseOfARun(t *testing.T) {
	var runs atomic.Int64
	for _, c := range []struct {
		name       string
		test       func(*testing.T)
		isSearched bool
	}{
		{"recursion", func(t *testing.T) { runs.Add(1); t.Log(depth(int(testing.AllocsPerRun(1, allocate)))) }, false},
		{"check", func(t *testing.T) {
			if testing.AllocsPerRun(1, allocate) != 1 {
				t.Fatal("it does not allocate")
			}
			runs.Add(1)
		}, true},
		{"log", func(t *testing.T) { runs.Add(1); logAllocations(t) }, true},
	} {
		runs.Store(0)
		t.Run(c.name, func(t *testing.T) { simtest.Stress(t, c.test) })
		if n := runs.Load(); n == 0 || (n > 1) != c.isSearched {
			t.Errorf("%s has had %d runs", c.name, n)
		}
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
