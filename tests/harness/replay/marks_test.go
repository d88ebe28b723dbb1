//go:build fencepost_integration

package replay

// Release 0.10 kept these plans, whose comments select the rules of their runs.

import (
	"context"
	"net/http"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

// Unlike those of TestQueue, these plans ask for a checkup and for TCP's timers.
func TestQueueWithCheckup(t *testing.T) {
	twins.SilenceRedis()
	for _, c := range []struct {
		name      string
		invariant string
		bug       queueBug
	}{
		{"acknowledges first", queuetest.JobsEnd, acknowledgesFirst},
		{"keeps its gate", queuetest.LaterJobsRun, keepsItsGate},
		{"unfenced error", queuetest.Fencing, unfencedError},
	} {
		t.Run(c.name, func(t *testing.T) {
			check := &recorder{TB: t}
			queuetest.Check(check, tableOnly, queueClaims, openQueue(c.bug, 4))
			check.wantKeptPlans(c.invariant)
		})
	}
}

func TestLockWithCheckup(t *testing.T) {
	twins.SilenceRedis()
	check := &recorder{TB: t}
	locktest.Check(check, tableOnly, lockClaims, openLock(releasesAnyLock))
	check.wantKeptPlans(locktest.OneHolder)
}

// The sender does not retry, so the run waits in vain for a letter whose request is lost.
func TestMissingJobIsAwaited(t *testing.T) {
	failsAgain(t, "each letter is posted", func(w *simtest.World) {
		letters := w.AtLeastOnce("each letter is posted", "letter")
		w.Serve("post", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		w.Go("sender", func(_ context.Context, p *simtest.Process) error {
			if post("post") == nil {
				letters.Did(p, "letter")
			}
			return nil
		})
	})
}
