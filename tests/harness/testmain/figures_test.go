//go:build linux || darwin

package testmain

// Stress on tests that read memory statistics, whose fixed figures may end the test binary.

import (
	"fmt"
	"runtime/debug"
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

func TestInnerPrintsAFigureAfterABug(t *testing.T) {
	inner(func() {
		simtest.Stress(t, func(t *testing.T) {
			failsInOneOrder(t)
			fmt.Println(allocations())
		})
	})
}

func TestAFatalErrorFromAFigureFailsNoTest(t *testing.T) {
	const skipped = "--- SKIP: TestInnerRecursesOnAFigure"
	runInner(t, "RecursesOnAFigure").want(t, 0, "setup setup "+once, skipped, "stack overflow")
	runInner(t, "RecursesOnAFigure", "INNER_NO_SETUP=1").want(t, 0, "setup setup "+once, skipped, "stack overflow")
	runInner(t, "RecursesOnAFigure", "FENCEPOST_SUPERVISOR=off").want(t, 0, once, skipped, "no supervisor")
}

func TestAPrintedFigureExcusesNoEarlierFailure(t *testing.T) {
	runInner(t, "PrintsAFigureAfterABug", "FENCEPOST_FRESH_REPLAY=off").want(t, 1, once, "a bug")
	runInner(t, "PrintsAFigureAfterABug", "FENCEPOST_FRESH_REPLAY=off", "INNER_NO_SETUP=1").want(t, 1, once, "a bug")
}
