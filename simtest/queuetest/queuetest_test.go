//go:build fencepost_integration

package queuetest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

var tableOnly = simtest.Options{Runs: simtest.NoRuns}

func explore(t *testing.T, options simtest.Options, claims queuetest.Claims, open func(*simtest.World) queuetest.Queue) *simtest.Report {
	t.Helper()
	report, err := queuetest.Explore(options, claims, open)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func mustPass(t *testing.T, report *simtest.Report) {
	t.Helper()
	if len(report.Failures) > 0 {
		t.Fatal(report.CrashTable, "\n", simtest.Describe(&report.Failures[0]))
	}
}

// only leaves out the columns that a test does not look at.
func only(kinds ...faults.Kind) simtest.Options {
	options := tableOnly
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !slices.Contains(kinds, entry.Kind) {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	return options
}

func TestCorrectQueueBreaksNoClaim(t *testing.T) {
	report := explore(t, tableOnly, toyClaims, openToy(none, 4))
	mustPass(t, report)
	if report.Status != simtest.Passed {
		t.Errorf("%s: %q", report.Status, report.Reasons)
	}
	for _, c := range [][3]string{
		{"claimed", "no restart", "ok 6s"}, // the lease
		{"after the effect", "crash", "twice"},
		{"during enqueue", "no restart", "-"},
		{"claimed", "dropped notify", "-"},
		{"claimed", "failover", "off"},
	} {
		if label := report.CrashTable.Cell(c[0], c[1]).Label(); !strings.HasPrefix(label, c[2]) {
			t.Errorf("%s, %s: got %q, want %q", c[0], c[1], label, c[2])
		}
	}
}

func TestGeneralSearchGetsTheRestOfTheBudget(t *testing.T) {
	report := explore(t, simtest.Options{Budget: 6 * time.Second, Runs: 10}, toyClaims, openToy(none, 4))
	mustPass(t, report)
	if !strings.HasSuffix(report.Stages[0], "plans of the crash table") {
		t.Errorf("the table must come first: %q", report.Stages)
	}
	complete := !slices.ContainsFunc(report.CrashTable.Cells, func(c simtest.CrashCell) bool { return c.Runs < c.Plans })
	if complete && len(report.Stages) == 1 {
		t.Errorf("no search has followed the table: %q", report.Stages)
	}
}

func TestEachInvariantFindsItsBugInItsWindow(t *testing.T) {
	for _, c := range []struct {
		bug                              bug
		kind                             faults.Kind
		invariant, window, column, label string
	}{
		{marksFirst, faults.LoseReply, queuetest.JobsEnd, "during enqueue", "lost reply", "LOST"},
		{acknowledgesFirst, faults.Crash, queuetest.JobsEnd, "claimed", "crash", "LOST"},
		{dropsAtShutdown, faults.Terminate, queuetest.JobsEnd, "in the handler", "SIGTERM", "LOST"},
		{retriesInTwoSteps, faults.Crash, queuetest.JobsEnd, "after an error", "no restart", "LOST"},
		{slowAfterError, faults.LoseCall, queuetest.JobsEnd, "after an error", "lost request", "LATE 599s"},
		{needsItsWakeUp, faults.DropMessages, queuetest.JobsEnd, "during enqueue", "dropped notify", "LATE"},
		{keepsItsGate, faults.Crash, queuetest.LaterJobsRun, "after the effect", "crash", "HALTED"},
		{ignoresLostLease, faults.Partition, queuetest.NoOverlap, "in the handler", "partition", "OVERLAP"},
		{unfencedError, faults.Freeze, queuetest.Fencing, "after an error", "freeze", "UNFENCED"},
		{unfencedSuccess, faults.Freeze, queuetest.Fencing, "after the effect", "freeze", "UNFENCED"},
		{addsRetryFirst, faults.Crash, queuetest.OneNextAttempt, "after an error", "crash", "FORKED"},
		{forgetsAttempts, faults.Crash, queuetest.AttemptsAreBounded, "in the handler", "crash", "EXTRA"},
		{neverRetries, faults.Crash, queuetest.StartsOnce, "in the handler", "crash", "TWICE"},
		{panicsAtLostRequest, faults.LoseCall, "no process panics", "after the effect", "lost request", "FAILS"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			claims := toyClaims
			if c.invariant == queuetest.StartsOnce {
				claims = queuetest.Claims{Delivery: queuetest.AtMostOnce, Recovery: toyClaims.Recovery}
			}
			report := explore(t, only(c.kind), claims, openToy(c.bug, 4))
			if report.CrashTable == nil {
				mustPass(t, report)
			}
			cell := report.CrashTable.Cell(c.window, c.column)
			if cell.Invariant != c.invariant || !strings.HasPrefix(cell.Label(), c.label) {
				t.Fatalf("want %s, got %+v in the %s", c.label, cell, report.CrashTable)
			}
			replay := explore(t, simtest.Options{Plan: cell.Plan, KeepGoing: true}, claims, openToy(c.bug, 4))
			if len(replay.Failures) == 0 {
				t.Error("the cell's plan passes")
			}
			for _, failure := range replay.Failures {
				if failure.Violation.Property != c.invariant {
					t.Errorf("only %q may find it, but got %v", c.invariant, failure.Violation)
				}
			}
		})
	}
}

func TestUnclaimedHarmIsShownButPasses(t *testing.T) {
	claims := toyClaims
	claims.Fencing = false
	report := explore(t, only(faults.Freeze), claims, openToy(unfencedSuccess, 4))
	mustPass(t, report)
	if label := report.CrashTable.Cell("after the effect", "freeze").Label(); !strings.HasPrefix(label, "unfenced") {
		t.Errorf("got %q", label)
	}
}

func TestAcceptedFindingStaysInTheTable(t *testing.T) {
	options := only(faults.Terminate)
	options.Accept = []simtest.Finding{{Invariant: queuetest.JobsEnd, Fault: faults.Terminate, Reason: "known"}}
	report := explore(t, options, toyClaims, openToy(dropsAtShutdown, 4))
	mustPass(t, report)
	if label := report.CrashTable.Cell("in the handler", "SIGTERM").Label(); label != "lost*" {
		t.Errorf("got %q", label)
	}
}

func TestCellWithoutAllItsRunsIsNeverOK(t *testing.T) {
	options := tableOnly
	options.Shard = "0/8"
	table := explore(t, options, toyClaims, openToy(none, 4)).CrashTable
	labels := map[string]bool{}
	for _, cell := range table.Cells {
		if cell.Runs < cell.Plans {
			labels[cell.Label()] = true
		}
	}
	if len(labels) != 2 || !labels["not run"] || !labels["partial"] {
		t.Errorf("got %v in the %s", labels, table)
	}
}

func TestAdapterThatFailsWithoutFaultsIsToldSo(t *testing.T) {
	for b, invariant := range map[bug]string{neverStartsAWorker: queuetest.JobsEnd, changesTheID: queuetest.KnownJobs} {
		report := explore(t, tableOnly, toyClaims, openToy(b, 4))
		told := slices.ContainsFunc(report.Reasons, func(r string) bool { return strings.Contains(r, "fails without any fault") })
		if report.CrashTable != nil || !told || report.Failures[0].Violation.Property != invariant {
			t.Errorf("%s: %q, %v", b, report.Reasons, report.Failures)
		}
	}
}

func TestInvalidInputIsNamed(t *testing.T) {
	empty := func(*simtest.World) queuetest.Queue { return queuetest.Queue{} }
	for want, change := range map[string]func(*queuetest.Claims){
		"Claims.Delivery":        func(c *queuetest.Claims) { c.Delivery = 0 },
		"Claims.Recovery":        func(c *queuetest.Claims) { c.Recovery = 0 },
		"from 0 to 10":           func(c *queuetest.Claims) { c.MaxAttempts = 25 },
		"allows one attempt":     func(c *queuetest.Claims) { c.Delivery = queuetest.AtMostOnce },
		"Claims.LongestJob":      func(c *queuetest.Claims) { c.LongestJob = time.Millisecond },
		"Claims.Slots":           func(c *queuetest.Claims) { c.Slots = 100 },
		"Claims.Drain":           func(c *queuetest.Claims) { c.Drain = time.Minute },
		"needs Claims.KeepsJobs": func(c *queuetest.Claims) { c.Latency = time.Second },
		"Claims.CallTimeout":     func(c *queuetest.Claims) { c.CallTimeout = -1 },
		"both Enqueue and Work":  func(*queuetest.Claims) {},
	} {
		claims := toyClaims
		change(&claims)
		if _, err := queuetest.Explore(tableOnly, claims, empty); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestIsolateReachesTheAdapter(t *testing.T) {
	options := only(faults.Crash)
	options.Isolate = true
	report := explore(t, options, toyClaims, openToy(none, 4))
	mustPass(t, report)
	if report.CrashTable.Runs() == 0 {
		t.Error("no plan has run")
	}
}
