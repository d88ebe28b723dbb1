//go:build fencepost_integration

package programs

import (
	"context"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
)

func TestAFailureThatVanishesInIsolationSaysSo(t *testing.T) {
	check := &twins.Recorder{TB: t}
	simtest.Check(check, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		wrong := w.Never("a name is registered once")
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(_ context.Context, p *simtest.Process) error {
				if state.Count() > 1 {
					wrong.Saw(p, "another's name")
				}
				return nil
			})
		}
	})
	if !strings.Contains(check.Errors.String(), "passes with Options{Isolate: true}") {
		t.Error(&check.Errors)
	}
}
