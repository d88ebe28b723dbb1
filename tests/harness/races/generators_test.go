//go:build fencepost_integration && race && linux

package races

import (
	"context"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/jitter"
)

// A generator from outside the run follows the seed, and does not touch its own state.
func TestAGeneratorInAPackageVariableNeedsALock(t *testing.T) {
	for name, draw := range map[string]func(){"v1": jitter.DrawV1, "v2": jitter.DrawV2} {
		for _, fixed := range []bool{false, true} {
			report, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
				w.Go("app", func(context.Context, *simtest.Process) error {
					guard := guarded(fixed)
					twice(func() { guard(draw) })
					return nil
				})
			})
			if err != nil {
				t.Fatal(err)
			}
			if races := len(report.Failures) > 0 && report.Failures[0].Violation.Property == noRace; races == fixed {
				t.Errorf("%s: locked is %t, and the failures are %v", name, fixed, report.Failures)
			}
		}
	}
}
