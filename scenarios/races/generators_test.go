//go:build race && linux

package races

import (
	"context"
	oldrand "math/rand"
	"math/rand/v2"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// A generator from outside the run follows the seed, and does not touch its own state.
var (
	jitterV1 = oldrand.New(oldrand.NewSource(1))
	jitterV2 = rand.New(rand.NewPCG(1, 2))
)

func TestAGeneratorInAPackageVariableNeedsALock(t *testing.T) {
	for name, draw := range map[string]func(){"v1": func() { jitterV1.Int63() }, "v2": func() { jitterV2.Int64() }} {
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
