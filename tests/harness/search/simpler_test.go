//go:build fencepost_integration

package search

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// shrunkFaults returns what is left of a plan that fails in a world.
func shrunkFaults(t *testing.T, plan string, build func(*simtest.World)) []faults.Fault {
	t.Helper()
	report := explore(t, simtest.Options{Plan: plan}, build)
	if len(report.Failures) == 0 {
		t.Fatalf("the plan has %s", report.Status)
	}
	return report.Failures[0].Shrink().Outcome.Plan.Faults
}

func TestTwoOutagesShrinkToOneThatOutlastsTheLease(t *testing.T) {
	const lease = 10 * time.Second
	got := shrunkFaults(t, "freeze process=a point=time.500ms span=6s\nfreeze process=a point=time.7s span=6s", func(w *simtest.World) {
		expired := w.Never("the work outlasts its lease")
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			began := time.Now()
			for range 3 {
				time.Sleep(time.Second)
			}
			if time.Since(began) > lease {
				expired.Saw(p, "lease")
			}
			return nil
		})
	})
	if len(got) != 1 || got[0].Span <= 6*time.Second || got[0].Span > 12*time.Second {
		t.Errorf("got %v", got)
	}
}

func TestReusedPIDShrinksToACrashUnlessThePIDMatters(t *testing.T) {
	for _, want := range []faults.Kind{faults.Crash, faults.ReusePID} {
		got := shrunkFaults(t, "reuse-pid process=a point=time.1s span=5s", func(w *simtest.World) {
			refused := w.Never("a stale PID file stops the start")
			var pidFile int
			w.Go("a", func(_ context.Context, p *simtest.Process) error {
				if pidFile == os.Getpid() || (pidFile != 0 && want == faults.Crash) {
					refused.Saw(p, "start")
				}
				pidFile = os.Getpid()
				time.Sleep(2 * time.Second)
				return nil
			})
		})
		if len(got) != 1 || got[0].Kind != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}
