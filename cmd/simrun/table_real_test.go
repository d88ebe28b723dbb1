//go:build fencepost_integration

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/reports"
)

// service returns the command of the service in worker_test.go.
func service(t *testing.T, flags ...string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return shell.Join(append([]string{self, serviceArgument}, flags...)...)
}

// wantTable runs "simrun table" on a service, checks its exit status and returns its output.
func wantTable(t *testing.T, wantExit int, worker string, flags ...string) string {
	t.Helper()
	line := append([]string{"table", "--worker", worker, "--workers", "2", "-v"}, flags...)
	if !slices.Contains(flags, "--publisher") {
		line = append(line, "--publish", "order.created={}")
	}
	exit, out, stderr := simrun(line...)
	if exit != wantExit {
		t.Errorf("%q: want exit %d, got %d:\n%s%s", flags, wantExit, exit, out, stderr)
	}
	return out + stderr
}

func tableOf(t *testing.T, args ...string) (table reports.CrashTable) {
	t.Helper()
	exit, out, stderr := simrun(append([]string{"table", "--json"}, args...)...)
	if err := json.Unmarshal([]byte(out), &table); exit != exitHolds || err != nil {
		t.Fatalf("%q: want a table that holds, got exit %d, %v:\n%s", args, exit, err, stderr)
	}
	return table
}

func TestRealWorkersGetTheSimulationsTable(t *testing.T) {
	t.Parallel()
	worker := func(flags ...string) []string {
		return []string{"--worker", service(t, flags...), "--workers", "2", "--publish", "order.created={}"}
	}
	builtIn := func(variant string) []string { return []string{"--mongodb", "model", "--variant", variant} }
	for i, c := range []struct {
		variant string
		flags   []string
	}{
		{"at-least-once,unordered,3", worker()},
		{"at-least-once,ordered,3", worker("-ordered", "-stubborn")},
		{"at-most-once,unordered,3", worker("-at-most-once")},
		{"at-most-once,ordered,3", builtIn("at-most-once,ordered,3")},
		{"at-least-once,unordered,1", builtIn("at-least-once,unordered,1")},
	} {
		t.Run(c.variant, func(t *testing.T) {
			if i > 0 {
				long.Only(t)
			}
			t.Parallel()
			want := tableOf(t, "--variant", c.variant)
			got := tableOf(t, c.flags...)
			const furtherRows = 4
			if len(got.Rows()) != len(want.Rows())+furtherRows {
				t.Fatalf("want\n%s\ngot\n%s", &want, &got)
			}
			for i, cell := range got.Cells[:len(want.Cells)] {
				simulated := want.Cells[i]
				isSame := cell.Text == simulated.Text || (cell.Fault == "recovery" && strings.HasSuffix(cell.Text, "s"))
				if cell.Window != simulated.Window || cell.Fault != simulated.Fault || !isSame {
					t.Errorf("want %+v, got %+v", simulated, cell)
				}
			}
		})
	}
}

func TestWorkersThatDeliverAtMostOnceOweNoNextAttempt(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitHolds, service(t, "-at-most-once"), "--only", "crash-before-handler")
	wantParts(t, out, "One next attempt: none is due")
}

func TestAWorkerOfTheProtocolKeepsItsLongLease(t *testing.T) {
	long.Only(t)
	t.Parallel()
	out := wantTable(t, exitViolated, service(t, "-lease", "10m", "-write", "insert"), "--only", "crash-after-side-effect", "--parallel", "1")
	wantParts(t, out, "FAIL  doubled in ledger", "fix: an upsert")
	wantNone(t, out, "FAIL  I", "VIOLATED")
}

func TestADeadWorkersLeaseAccusesNoLaterRowInTheSameDatabase(t *testing.T) {
	long.Only(t)
	t.Parallel()
	wantTable(t, exitHolds, service(t, "-ordered"), "--database", "shop", "--only", "crash-")
}

func TestTheTableFindsTheBugsOfAWorkerWithoutComments(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		flags, only []string
		want        string
	}{
		{[]string{"-mutant", "failure-as-success"}, []string{"crash-after-history-error"}, "FAIL  I14"},
		{[]string{"-mutant", "reap-takes-live"}, []string{"heartbeat-stall"}, "FAIL  I3"},
		{[]string{"-mutant", "completion-without-status", "-stubborn"}, []string{"heartbeat-stall"}, "FAIL  I3"},
		{[]string{"-abrupt"}, []string{"restart before handler.start, with a slow", "--single-faults"}, "FAIL  closing"},
		{nil, []string{"a backlog", "--single-faults", "--concurrency", "1"}, "FAIL  I9"},
		{[]string{"-mutant", "order-lease-taken", "-ordered"}, []string{"a backlog", "--single-faults"}, "FAIL  I3"},
	} {
		t.Run(strings.Join(slices.Concat(c.flags, c.only), " "), func(t *testing.T) {
			long.MostCases(t, i)
			t.Parallel()
			folder := t.TempDir()
			out := wantTable(t, exitViolated, service(t, c.flags...), append([]string{"--report", folder, "--only"}, c.only...)...)
			wantParts(t, out, c.want, "IT DOES NOT HOLD", " --only ")
			wantParts(t, readFile(t, filepath.Join(folder, "junit.xml")), "<failure")
		})
	}
}

func TestSingleFaultsAccuseNoCorrectWorker(t *testing.T) {
	long.Only(t)
	t.Parallel()
	out := wantTable(t, exitHolds, service(t), "--single-faults", "--concurrency", "4")
	wantParts(t, out, "refuse-commands before attempt.succeed, with a backlog: ok",
		"stall before attempt.heartbeat, with a slow handler: ok", "restart before handler.start, with a slow handler: ok")
}

func TestARowWhoseFaultWasNotInjectedIsNoPass(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitViolated, service(t, "-silent"), "--only", "crash-during-handler")
	wantParts(t, out, "no fault", "unseen", "not every handler posts its event to FENCEPOST_HANDLER_URL", "INCONCLUSIVE")
	wantNone(t, out, " ok")
}

func TestARowThatAWorkerDoesNotReachFailsUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	const reason, line = "no worker reached the injection point", "unchecked crash-after-history-error"
	out := wantTable(t, exitViolated, service(t, "-silent"), "--only", "crash-after-history")
	wantParts(t, out, "SKIP  "+line+": "+reason, "accept: --known '"+line+"'")
	out = wantTable(t, exitHolds, service(t, "-silent"), "--only", "crash-after-history", "--report", folder, "--known", line)
	wantParts(t, out, "ONLY IN PART", "Not checked: crash-after-history-error.")
	wantParts(t, readFile(t, filepath.Join(folder, "junit.xml")), `<skipped message="not checked: `+reason)
}

func TestAScenarioOutOfTheWorkersReachFailsTheGate(t *testing.T) {
	long.Only(t)
	t.Parallel()
	file, err := json.Marshal(map[string]any{"chaos": map[string]any{
		"worker": service(t, "-silent"), "workers": 1, "publish": "order.created={}",
		"scenario": "crash-during-handler",
	}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "gate.yaml")
	if err := os.WriteFile(path, file, 0o666); err != nil {
		t.Fatal(err)
	}
	exit, out, stderr := simrun("gate", path)
	if exit != exitViolated {
		t.Fatalf("want the gate to fail, got exit %d:\n%s%s", exit, out, stderr)
	}
	wantParts(t, out, "FAIL  crash-during-handler: inconclusive: no worker reached the injection point")
}

func TestOnlyTheSelectedRunsAreReported(t *testing.T) {
	t.Parallel()
	const only = "restart before handler.start, with a slow"
	out := wantTable(t, exitHolds, service(t), "--single-faults", "--only", only)
	wantParts(t, out, only+" handler: ok", "from 1 runs")
}

func TestAServiceThatCannotBeJudgedIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string][]string{
		"it polls jobs, and has no PREFIX.subscriptions; give --publisher COMMAND": {"-jobs"},
		`with id, topic, consumerGroup and attempt: got id "", topic ""`:           {"-body", `{"number": 1}`},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			wantParts(t, wantTable(t, exitUsage, service(t, flags...)), want)
		})
	}
}

func TestTheGateRunsTablesAndCountsUnknownCommands(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	worker := service(t, "-send", `{"update": "shop.queue.history", "updates": [{"q": {"_id": 1}, "u": {"$set": {"note": 1}}}]}`)
	file, err := json.Marshal(map[string]any{"report": folder, "table": []map[string]any{
		{"worker": worker, "workers": 1, "publish": "order.created={}", "only": "dropped-notification"},
		{"worker": service(t), "workers": 1, "publish": "order.created={}", "single-faults": true, "only": "restart before handler.start, with a slow"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(folder, "gate.yaml")
	if err := os.WriteFile(path, file, 0o666); err != nil {
		t.Fatal(err)
	}
	exit, out, stderr := simrun("gate", path)
	if exit != exitHolds {
		t.Fatalf("want the gate to pass, got exit %d:\n%s%s", exit, out, stderr)
	}
	wantParts(t, out, "2 of 2 passed", "crash table of the service", "not recognized, and got no fault: update shop.queue.history (")
	wantParts(t, readFile(t, filepath.Join(folder, "results.json")), "handler.start", "update shop.queue.history")
}

func TestChaosRunsEveryRowAndRandomFaultsOnAVisibleHandler(t *testing.T) {
	long.Only(t)
	t.Parallel()
	line := []string{"--worker", service(t), "--publish", "order.created={}"}
	expectChaos(t, exitHolds, "handler starts: 2, side effects: 2", append(line, "--scenario", "heartbeat-stall")...)
	expectChaos(t, exitHolds, "drop the notification of event", append(line, "--duration", "10s")...)
	expectChaos(t, exitHolds, "a dropped notification", "--scenario", "dropped-notification")
}
