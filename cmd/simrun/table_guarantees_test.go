//go:build fencepost_integration

package main

// The rows and the three guarantees of a queue that does not follow the protocol.

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// keyedCharge is a handler whose repeats do no harm, so that only a guarantee can fail.
var keyedCharge = []string{"-silent", "-charge", "keyed"}

func TestACorrectQueuePassesEveryRowAndGuarantee(t *testing.T) {
	t.Parallel()
	out := wantJobsTable(t, exitHolds, keyedCharge)
	wantParts(t, out, "Convergence: holds.", "Fencing: holds.",
		"One next attempt: holds.",
		"crash-after-history-success: no such window", "dropped-notification: no such window", "7, no limit seen")
	for _, row := range []string{
		"crash-before-handler", "crash-during-handler", "crash-after-side-effect", "crash-after-history-error", "heartbeat-stall",
		"sigterm-in-handler", "sigterm-in-slow-handler", "crash-every-time", "lose-reply unanswered POST pay.example/charges, with one event",
	} {
		wantParts(t, out, row+": ok")
	}
}

var faultyQueues = []struct{ flaw, row, line string }{
	{"unfenced", "heartbeat-stall", "Fencing: BROKEN"},
	{"racy-takeover", "crash-during-handler", "One next attempt: BROKEN"},
	{"stops-polling", "database-error", "Convergence: BROKEN"},
}

func TestEachGuaranteeFindsItsFaultyQueue(t *testing.T) {
	t.Parallel()
	for _, c := range faultyQueues {
		t.Run(c.flaw, func(t *testing.T) {
			t.Parallel()
			out := wantJobsTable(t, exitViolated, append([]string{"-flaw", c.flaw}, keyedCharge...), "--only", c.row)
			wantParts(t, out, c.line+", in "+c.row, ": the queue", "✗ FAULT", "accept: --known")
			wantNone(t, out, "FAIL  doubled", "FAIL  lost")
		})
	}
}

func TestFencingCoversALockThatIsKeptApartFromItsJob(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		flaw, want string
		exit       int
	}{{"lock-unfenced", `has changed the job with "delete locks"`, exitViolated}, {"lock", "Fencing: holds", exitHolds}} {
		t.Run(c.flaw, func(t *testing.T) {
			long.MostCases(t, i)
			t.Parallel()
			flags := append([]string{"-flaw", c.flaw, "-lease", "1m"}, keyedCharge...)
			wantParts(t, wantJobsTable(t, c.exit, flags, "--only", "heartbeat-stall", "--parallel", "1"), c.want, `locks: ["locks"]`)
		})
	}
}

func TestAFaultyQueueBreaksOnlyItsOwnGuarantee(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, c := range faultyQueues {
		t.Run(c.flaw, func(t *testing.T) {
			out := wantJobsTable(t, exitViolated, append([]string{"-flaw", c.flaw}, keyedCharge...))
			if !strings.Contains(out, c.line) || strings.Count(out, ": BROKEN") != 1 || strings.Count(out, ": holds") != 2 {
				t.Errorf("want only %q:\n%s", c.line, out)
			}
		})
	}
}

func TestALimitOfAttemptsMustCoverCrashes(t *testing.T) {
	long.Only(t)
	t.Parallel()
	out := wantJobsTable(t, exitHolds, append([]string{"-flaw", "limited"}, keyedCharge...), "--only", "crash-every-time")
	wantParts(t, out, ", then none")
	out = wantJobsTable(t, exitViolated, append([]string{"-flaw", "limits-only-errors"}, keyedCharge...), "--only", "crash-every-time")
	wantParts(t, out, "FAIL  attempt limit", "given up after 3 attempts, but one that kills its worker got")
}

func TestAWorkerThatExitsAtSIGTERMRepeatsItsCharge(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := []string{"-silent", "-charge", "plain"}
	wantJobsTable(t, exitHolds, flags, "--only", "sigterm-in-handler")
	out := wantJobsTable(t, exitViolated, append(flags, "-abrupt"), "--only", "sigterm-in-handler")
	wantParts(t, out, "FAIL  doubled in POST pay.example/charges")
}

func TestAQueueMustNotRelyOnItsNotifications(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := append([]string{"-watches"}, keyedCharge...)
	wantParts(t, wantJobsTable(t, exitHolds, flags, "--only", "dropped-notification"), "FAULT: drop a notification")
	out := wantJobsTable(t, exitViolated, append(flags, "-flaw", "trusts-notifications"), "--only", "dropped-notification")
	wantParts(t, out, "FAIL  lost in POST pay.example/charges", "Convergence: BROKEN")
}

func TestTheExpiringLockOfAFinishedJobIsNoHarm(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := append([]string{"-flaw", "lock", "-lease", "1m"}, keyedCharge...)
	out := wantJobsTable(t, exitHolds, flags, "--only", "crash-after-history-success", "--parallel", "1")
	wantParts(t, out, `bookkeeping: ["locks"]`, "IT HOLDS: no check has failed")
}
