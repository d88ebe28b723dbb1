//go:build fencepost_integration && (linux || darwin)

package testmain

// Stress on tests that read memory statistics, whose fixed figures must not harm the test binary.

import (
	"math/rand/v2"
	"os"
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
			t.Log(log2(allocations()))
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

func TestInnerAlwaysFailsAndMeasures(t *testing.T) {
	inner(func() {
		simtest.Stress(t, func(t *testing.T) {
			t.Error("too fast")
			if allocations() > 1 {
				t.Error("it allocates")
			}
		})
	})
}

func TestNoRealRunChecksAFigureAfterTheSearch(t *testing.T) {
	runInner(t, "AlwaysFailsAndMeasures", "FENCEPOST_FRESH_REPLAY=off").want(t, 0, once, "fails in every simulated run", "too fast")
}

func TestInnerMeasuresAfterABug(t *testing.T) {
	inner(func() {
		measures := os.Getenv("FENCEPOST_KEEP") == ""
		simtest.Stress(t, func(t *testing.T) {
			if rand.IntN(100) == 9 { // at no seed that tells whether the next check always fails
				t.Fatal("a bug")
			}
			if measures {
				n := allocations()
				t.Fatal("too fast, with", n)
			}
		})
	})
}

func TestAFailureOfEveryRunThatMeasuresHidesNoKeptPlan(t *testing.T) {
	plans := t.TempDir()
	for _, keep := range []string{"FENCEPOST_KEEP=1", "FENCEPOST_KEEP="} {
		command := innerCommand(t, t.TempDir(), "MeasuresAfterABug", keep, "FENCEPOST_FRESH_REPLAY=off")
		command.Dir = plans
		output, err := command.CombinedOutput()
		if text := string(output); err == nil || !strings.Contains(text, "a bug") || strings.Contains(text, "too fast") {
			t.Fatalf("with %s: %v\n%s", keep, err, text)
		}
	}
}
