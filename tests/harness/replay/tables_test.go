//go:build fencepost_integration

package replay

// Release 0.8 kept these plans, at least one for each faulty twin that queuetest and locktest
// had then.

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

var tableOnly = simtest.Options{Runs: simtest.NoRuns, Budget: time.Hour}

func TestQueue(t *testing.T) {
	twins.SilenceRedis()
	atMostOnce := queuetest.Claims{Delivery: queuetest.AtMostOnce, Recovery: queueClaims.Recovery}
	for _, c := range []struct {
		name      string
		invariant string
		claims    queuetest.Claims
		open      func(*simtest.World) queuetest.Queue
	}{
		{"marks first", queuetest.JobsEnd, queueClaims, openQueue(marksFirst, 4)},
		{"acknowledges first", queuetest.JobsEnd, queueClaims, openQueue(acknowledgesFirst, 4)},
		{"drops at shutdown", queuetest.JobsEnd, queueClaims, openQueue(dropsAtShutdown, 4)},
		{"retries in two steps", queuetest.JobsEnd, queueClaims, openQueue(retriesInTwoSteps, 4)},
		{"slow after an error", queuetest.JobsEnd, queueClaims, openQueue(slowAfterError, 4)},
		{"needs its wake-up", queuetest.JobsEnd, queueClaims, openQueue(needsItsWakeUp, 4)},
		{"keeps its gate", queuetest.LaterJobsRun, queueClaims, openQueue(keepsItsGate, 4)},
		{"ignores a lost lease", queuetest.NoOverlap, queueClaims, openQueue(ignoresLostLease, 4)},
		{"unfenced error", queuetest.Fencing, queueClaims, openQueue(unfencedError, 4)},
		{"unfenced success", queuetest.Fencing, queueClaims, openQueue(unfencedSuccess, 4)},
		{"adds the retry first", queuetest.OneNextAttempt, queueClaims, openQueue(addsRetryFirst, 4)},
		{"forgets attempts", queuetest.AttemptsAreBounded, queueClaims, openQueue(forgetsAttempts, 4)},
		{"never retries", queuetest.StartsOnce, atMostOnce, openQueue(neverRetries, 4)},
		{"panics", "no process panics", queueClaims, openQueue(panicsAtLostRequest, 4)},
		{"never works", queuetest.JobsEnd, queueClaims, openQueue(neverStartsAWorker, 4)},
		{"changes the ID", queuetest.KnownJobs, queueClaims, openQueue(changesTheID, 4)},
		{"stops all workers", queuetest.LaterJobsRun, listClaims, list{stopsAll: true}.open},
		{"cancels its jobs", queuetest.JobsEnd, listClaims, list{timeout: 2 * time.Second}.open},
	} {
		t.Run(c.name, func(t *testing.T) {
			check := &recorder{TB: t}
			queuetest.Check(check, tableOnly, c.claims, c.open)
			check.wantKeptPlans(c.invariant)
		})
	}
}

func TestLock(t *testing.T) {
	twins.SilenceRedis()
	for _, c := range []struct {
		name      string
		invariant string
		claims    locktest.Claims
		bug       lockBug
	}{
		{"releases any lock", locktest.OneHolder, lockClaims, releasesAnyLock},
		{"waits for a renewal", locktest.Cancels, lockClaims, waitsForRenewal},
		{"counts at release", locktest.RisingTokens, lockClaims, countsAtRelease},
		{"expires later", locktest.BecomesFree, lockClaims, expiresLater},
		{"checks first", locktest.OneHolder, locktest.Claims{Recovery: lockClaims.Recovery}, checksFirst},
		{"does not lock", locktest.OneHolder, lockClaims, noLock},
	} {
		t.Run(c.name, func(t *testing.T) {
			check := &recorder{TB: t}
			locktest.Check(check, tableOnly, c.claims, openLock(c.bug))
			check.wantKeptPlans(c.invariant)
		})
	}
}

// wantKeptPlans requires that each of the test's plans violates the invariant in its first line
// again, and that the given one is among those.
func (r *recorder) wantKeptPlans(invariant string) {
	r.Helper()
	output := r.errors.String()
	for _, path := range twins.KeptPlans(r.TB) {
		text, err := os.ReadFile(path)
		if err != nil {
			r.Fatal(err)
		}
		violated, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), ", at step ")
		if !strings.Contains(output, path+" fails again: "+violated) {
			r.TB.Errorf("%s no longer violates %q:\n%s", path, violated, output)
			continue
		}
	}
	if !strings.Contains(output, " fails again: "+invariant) {
		r.TB.Errorf("no kept plan violates %q:\n%s", invariant, output)
	}
}
