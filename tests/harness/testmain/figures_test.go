//go:build linux || darwin

package testmain

// Stress on tests that read memory statistics, whose fixed figures must not harm the test binary.

import (
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

var sink []byte

func allocations() int {
	return int(testing.AllocsPerRun(1, func() { sink = make([]byte, 64) }))
}

// log2 does not return for the fixed figure, which is 0.
func log2(n int) int {
	if n == 1 {
		return 0
	}
	return 1 + log2(n/2)
}

func TestInnerRecursesOnAFigure(t *testing.T) {
	inner(func() {
		debug.SetMaxStack(1 << 20)
		simtest.Stress(t, func(t *testing.T) { t.Log(log2(allocations())) })
	})
}

func TestAFigureCausesNoFatalError(t *testing.T) {
	runInner(t, "RecursesOnAFigure").want(t, 0, once, "--- SKIP: TestInnerRecursesOnAFigure", "its course may depend")
}

func TestInnerChecksAFigureAfterABug(t *testing.T) {
	inner(func() {
		simtest.Stress(t, func(t *testing.T) {
			failsInOneOrder(t)
			if allocations() != 1 {
				t.Error("it does not allocate")
			}
		})
	})
}

func TestAFalseCheckOfAFigureExcusesNoOtherFailure(t *testing.T) {
	r := runInner(t, "ChecksAFigureAfterABug", "FENCEPOST_FRESH_REPLAY=off")
	r.want(t, 1, once, "a bug")
	if n := strings.Count(r.output, "violated: "); n != 1 {
		t.Errorf("%d failures:\n%s", n, r.output)
	}
}

func TestAFigureSkipsNoCleanup(t *testing.T) {
	var open atomic.Int64
	for _, test := range []func(*testing.T){
		func(t *testing.T) {
			n := allocations()
			open.Add(1)
			if n != 1 {
				t.Fatal("it does not allocate")
			}
			open.Add(-1)
		},
		func(t *testing.T) {
			n := allocations()
			t.Log(n)
			open.Add(1)
			defer open.Add(-1)
			log2(allocations())
		},
		func(t *testing.T) {
			n := allocations()
			t.Log(n)
			open.Add(1)
			t.Cleanup(func() { open.Add(-1) })
			t.Run("fatal", func(t *testing.T) {
				if allocations() != 1 {
					t.Fatal("it does not allocate")
				}
			})
		},
	} {
		t.Run("", func(t *testing.T) { simtest.Stress(t, test) })
		if n := open.Swap(0); n != 0 {
			t.Errorf("%d runs have not cleaned up", n)
		}
	}
}

func TestInnerAlwaysFailsAndLogs(t *testing.T) {
	inner(func() {
		simtest.Stress(t, func(t *testing.T) {
			t.Error("a bug")
			n := allocations()
			t.Log(n)
		})
	})
}

func TestInnerAlwaysFailsAndChecks(t *testing.T) {
	inner(func() {
		simtest.Stress(t, func(t *testing.T) {
			t.Error("a bug")
			if allocations() > 1 {
				t.Error("it allocates")
			}
		})
	})
}

func TestARealRunAfterTheSearchChecksNoFigure(t *testing.T) {
	runInner(t, "AlwaysFailsAndLogs", "FENCEPOST_FRESH_REPLAY=off").want(t, 1, once, "unsimulated", "a bug")
	runInner(t, "AlwaysFailsAndChecks", "FENCEPOST_FRESH_REPLAY=off").want(t, 0, once, "fails in every simulated run", "a bug")
}
