//go:build fencepost_integration

package main

// The table of a service that writes a ledger, on the protocol and on a foreign queue.

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// wantJobsTable is wantTable for a worker of the queue in jobs_test.go.
func wantJobsTable(t *testing.T, wantExit int, workerFlags []string, flags ...string) string {
	t.Helper()
	worker := service(t, append([]string{"-jobs"}, workerFlags...)...)
	return wantTable(t, wantExit, worker, append([]string{"--publisher", worker + " -publish", "--parallel", "3"}, flags...)...)
}

func TestTheDataTellsThreeHandlersApartOnTheProtocol(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		write, row string
		exit       int
		want, not  string
	}{
		{"insert", "crash-after-side-effect", exitViolated, "FAIL  doubled in ledger: a write is doubled (topic order.created, worker-", "lost in"},
		{"first-attempt", "crash-before-handler", exitViolated, "FAIL  lost in ledger: a write is lost", "doubled in"},
		{"upsert", "crash-", exitHolds, "Compared with runs without faults: ledger.", "FAIL"},
		{"guarded", "crash-after-side-effect", exitHolds, "ledger", "FAIL"},
	} {
		t.Run(c.write, func(t *testing.T) {
			t.Parallel()
			out := wantTable(t, c.exit, service(t, "-write", c.write), "--only", c.row)
			wantParts(t, out, c.want)
			wantNone(t, out, c.not)
		})
	}
}

func TestTheDataTellsThreeHandlersApartOnAForeignQueue(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		write     string
		exit      int
		want, not string
	}{
		{"insert", exitViolated, "crash after insert ledger, with one event: FAIL doubled in ledger", "lost in"},
		{"first-attempt", exitViolated, "crash before insert ledger, with one event: FAIL lost in ledger", "doubled in"},
		{"upsert", exitHolds, "crash before update jobs (status), with one event: ok", "FAIL"},
	} {
		t.Run(c.write, func(t *testing.T) {
			t.Parallel()
			run, _, _ := strings.Cut(c.want, ",")
			out := wantJobsTable(t, c.exit, []string{"-silent", "-write", c.write}, "--only", run)
			wantParts(t, out, c.want, "Compared with runs without faults: jobs, ledger.", "record of attempts: jobs.attempt.",
				`claim: ["findAndModify jobs (attempt, due)"]`)
			wantNone(t, out, c.not)
		})
	}
}

func TestWorkersOfOtherShapesGetTheirVerdict(t *testing.T) {
	t.Parallel()
	for i, c := range []struct{ flaw, handler, workers, only, want, not string }{
		{"relay", "-charge=plain", "1", "crash-", doubledCharge, "INCONCLUSIVE"},
		{"relay", "-charge=plain", "2", "no fault", "no fault\n  " + doubledCharge, "INCONCLUSIVE"},
		{"credits", "-charge=keyed", "2", "crash-after-side-effect", "FAIL  doubled in accounts.balance", "attempts: accounts"},
		{"ends-batch", "-write=upsert", "2", "crash after update jobs (status)", "with three events: FAIL lost in ledger", "one event: FAIL"},
		{"follows-up", "-write=upsert", "2", "crash-after-side-effect", "FAIL  doubled in jobs:", "doubled in jobs.starts"},
	} {
		t.Run(c.flaw+" on "+c.workers, func(t *testing.T) {
			long.MostCases(t, i)
			t.Parallel()
			out := wantJobsTable(t, exitViolated, []string{"-silent", "-flaw", c.flaw, c.handler}, "--workers", c.workers, "--only", c.only)
			wantParts(t, out, c.want)
			wantNone(t, out, c.not)
		})
	}
}

func TestAConsumerOfAChangeStreamMustResumeWhereItWas(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		flaw, want string
		exit       int
	}{{"consumer", "with one event: ok", exitHolds}, {"consumer-forgets", "FAIL  lost in ledger", exitViolated}} {
		t.Run(c.flaw, func(t *testing.T) {
			long.MostCases(t, i)
			t.Parallel()
			flags := []string{"-silent", "-write", "upsert", "-flaw", c.flaw}
			wantParts(t, wantJobsTable(t, c.exit, flags, "--workers", "1", "--only", "crash before update ledger"), c.want)
		})
	}
}

func TestWhatAWorkerSendsOnlyAtItsStartLeavesNoRowUnchecked(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := []string{"-silent", "-write", "upsert", "-flaw", "consumer"} // it reads its position first
	out := wantJobsTable(t, exitHolds, flags, "--workers", "1", "--only", "crash before")
	wantParts(t, out, "with one event: ok")
	wantNone(t, out, "not reached")
}

func TestNeitherAWorkersMemoryNorARecurringJobIsTakenForHarm(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := []string{"-silent", "-write", "upsert", "-flaw"}
	only := []string{"--only", "crash-after-side-effect", "--parallel", "1"}
	wantJobsTable(t, exitHolds, append(flags, "remembers"), only...)
	out := wantJobsTable(t, exitHolds, append(flags, "recurring", "-lease", "20m"), only...)
	wantParts(t, out, "as far as idle workers write it too: reports")
}

func TestAFrozenWorkerMustNotCommitAfterItsLease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flaw, want string
		exit       int
	}{{"transaction", "with one event: ok", exitHolds}, {"transaction-unchecked", "FAIL  doubled in ledger", exitViolated}} {
		t.Run(c.flaw, func(t *testing.T) {
			t.Parallel()
			flags := []string{"-silent", "-write", "insert", "-flaw", c.flaw}
			wantParts(t, wantJobsTable(t, c.exit, flags, "--only", "freeze", "--parallel", "1"), c.want)
		})
	}
}

func TestNoCallOfAnEarlierRunCountsInTheNext(t *testing.T) {
	t.Parallel()
	flags := []string{"-silent", "-charge", "plain", "-flaw", "checkpoints", "-lease", "5m"}
	wantJobsTable(t, exitHolds, flags, "--only", "crash-before-handler", "--parallel", "1")
}

func TestALossThatDoesNotComeAgainIsReported(t *testing.T) {
	t.Parallel()
	flags := []string{"-silent", "-write", "misses-once", "-marker", filepath.Join(t.TempDir(), "missed")}
	out := wantJobsTable(t, exitViolated, flags, "--only", "crash-during-handler", "--parallel", "1")
	wantParts(t, out, "FAIL  lost in ledger")
}

func TestADoubledLineFailsOnMongoDB(t *testing.T) {
	t.Parallel()
	uri := localmongo.ForTest(t, localmongo.Config{Members: 1}).URI()
	out := wantTable(t, exitViolated, service(t, "-write", "insert"), "--only", "crash-after-side-effect", "--mongodb", uri)
	wantParts(t, out, "FAIL  doubled in ledger")
	expectNoChaosDatabase(t, uri)
}

func TestTheOwnWritesOfAWorkerOfTheProtocolGetFaults(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitViolated, service(t, "-write", "insert"), "--single-faults", "--only", "crash after insert ledger",
		"--database", "shop")
	wantParts(t, out, "DOUBLED (crash after)", "accept: --known 'doubled in ledger'")
}

func TestEachHazardFindsItsBugAndAccusesNoCorrectQueue(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, c := range []struct{ flaw, hazard, want string }{
		{"trusts-clocks", "a publisher whose clock", "FAIL  lost in ledger"},
		{"unfair", "a failing topic", "FAIL  fairness: a failing topic keeps a healthy one waiting"},
	} {
		t.Run(c.hazard, func(t *testing.T) {
			flags := []string{"-write", "upsert", "-topics", "a,b"}
			out := wantJobsTable(t, exitHolds, flags, "--single-faults", "--only", c.hazard)
			wantNone(t, out, "not reached")
			out = wantJobsTable(t, exitViolated, append(flags, "-flaw", c.flaw), "--single-faults", "--only", c.hazard)
			wantParts(t, out, c.want)
		})
	}
}

func TestAFailedPublisherEndsTheTableWithItsMessage(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitUsage, service(t), "--publisher", "echo no queue for $FENCEPOST_EVENTS events >&2; exit 4")
	wantParts(t, out, "the publisher has failed: exit status 4", "no queue for 1 events")
}

func TestAGateAcceptsAKnownFailureAndNoOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		known string
		exit  int
		want  string
	}{
		{"doubled in ledger", exitHolds, "known failure: doubled in ledger"},
		{"doubled in ledger at crash-before-*", exitViolated, "a write is doubled (topic order.created, worker-"},
	} {
		t.Run(c.known, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			file, err := json.Marshal(map[string]any{"report": folder, "table": map[string]any{
				"worker": service(t, "-write", "insert"), "workers": 2, "publish": "order.created={}",
				"only": "crash-after-side-effect", "known": []string{"lost in ledger", c.known},
			}})
			path := filepath.Join(folder, "gate.yaml")
			if err := errors.Join(err, os.WriteFile(path, file, 0o666)); err != nil {
				t.Fatal(err)
			}
			exit, out, stderr := simrun("gate", path)
			if exit != c.exit {
				t.Errorf("want exit %d, got %d:\n%s%s", c.exit, exit, out, stderr)
			}
			wantParts(t, out, c.want)
			wantParts(t, readFile(t, filepath.Join(folder, "summary.md")), c.want)
			if c.exit == exitViolated {
				wantParts(t, stderr, "crash-after-side-effect: FAIL") // the progress
				const advice = "accept: under known in the gate's file, add - 'doubled in ledger'"
				wantParts(t, out, advice)
				wantParts(t, readFile(t, filepath.Join(folder, "summary.md")), advice, "| table crash-after-side-effect |")
			}
			if junit := readFile(t, filepath.Join(folder, "junit.xml")); strings.Contains(junit, "a write is doubled") != (c.exit == exitViolated) {
				t.Errorf("the wrong failures are in %s", junit)
			}
		})
	}
}

// interrupter cancels a command once it has printed a text.
type interrupter struct {
	text   string
	cancel context.CancelFunc
}

func (i interrupter) Write(printed []byte) (int, error) {
	if strings.Contains(string(printed), i.text) {
		i.cancel()
	}
	return len(printed), nil
}

func TestAnInterruptedTableWritesItsReports(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	folder := t.TempDir()
	err := execute(ctx, []string{
		"table", "--worker", service(t, "-write", "insert"), "--workers", "2", "--publish", "order.created={}",
		"--single-faults", "--report", folder,
	}, io.Discard, interrupter{"FAIL doubled in ledger", cancel})
	if !errors.Is(err, exitStatus(exitViolated)) {
		t.Errorf("want exit status 1, got %v", err)
	}
	wantParts(t, readFile(t, filepath.Join(folder, "junit.xml")), "a write is doubled", "not all were run: interrupted")
}
