//go:build fencepost_integration

package locktest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

var tableOnly = simtest.Options{Runs: simtest.NoRuns}

func explore(t *testing.T, options simtest.Options, claims locktest.Claims, b bug) *simtest.Report {
	t.Helper()
	report, err := locktest.Explore(options, claims, openToy(b))
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestCorrectLockPassesTheTableAndTheSearch(t *testing.T) {
	report := explore(t, simtest.Options{Budget: 3 * time.Second}, toyClaims, none)
	for _, failure := range report.Failures[:min(1, len(report.Failures))] {
		t.Error(simtest.Describe(&failure))
	}
	cell := explore(t, tableOnly, toyClaims, none).CrashTable.Cell("while holding", "no restart")
	if cell.Outcome != "" || cell.Recovery < 4*time.Second || cell.Recovery > lease+time.Second {
		t.Errorf("a dead holder's lock must be free when its lease ends: %+v", cell)
	}
}

func TestEachInvariantFindsItsBugInItsWindow(t *testing.T) {
	for _, c := range []struct {
		bug                               bug
		invariant, window, fault, outcome string
	}{
		{releasesAnyLock, locktest.OneHolder, "during release", "freeze", "overlap"},
		{waitsForRenewal, locktest.Cancels, "while holding", "partition", "stale"},
		{onlyFastPath, locktest.Cancels, "while holding", "partition", "stale"},
		{countsAtRelease, locktest.RisingTokens, "while holding", "crash", "token"},
		{expiresLater, locktest.BecomesFree, "during acquire", "crash", "halted"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			cell := explore(t, tableOnly, toyClaims, c.bug).CrashTable.Cell(c.window, c.fault)
			if cell.Invariant != c.invariant || cell.Outcome != c.outcome {
				t.Fatalf("want %s, got %+v", c.outcome, cell)
			}
			replay := explore(t, simtest.Options{Plan: cell.Plan, KeepGoing: true}, toyClaims, c.bug)
			if replay.Status != simtest.Failed {
				t.Errorf("the cell's plan has %s", replay.Status)
			}
			for _, failure := range replay.Failures {
				if failure.Violation.Property != c.invariant {
					t.Fatalf("only %q may find it, but got %v", c.invariant, failure.Violation)
				}
			}
		})
	}
}

func TestPlanOfACellIsOneFaultThatReplaysIt(t *testing.T) {
	replayed := 0
	for _, cell := range explore(t, tableOnly, toyClaims, releasesAnyLock).CrashTable.Cells {
		if cell.Plan == "" {
			continue
		}
		fault, err := faults.ParseFault(strings.Fields(cell.Plan))
		if err != nil {
			t.Fatalf("%s: %v", cell.Anchor(), err)
		}
		if !cell.Broken() {
			continue
		}
		replayed++
		options := simtest.Options{Plan: faults.Plan{Faults: []faults.Fault{fault}}.String()}
		if replay := explore(t, options, toyClaims, releasesAnyLock); replay.Status != simtest.Failed {
			t.Errorf("%s: the plan has %s", cell.Anchor(), replay.Status)
		}
	}
	if replayed == 0 {
		t.Error("no cell is broken")
	}
}

func TestStaleHolderIsShownButPassesWithoutTheClaim(t *testing.T) {
	claims := toyClaims
	claims.Cancels = false
	report := explore(t, tableOnly, claims, waitsForRenewal)
	label := report.CrashTable.Cell("while holding", "partition").Label()
	if report.Status != simtest.Passed || !strings.HasPrefix(label, "stale") {
		t.Errorf("%s %q, with the cell %q", report.Status, report.Reasons, label)
	}
}

func TestLockThatChecksAndThenActsFailsWithoutFaults(t *testing.T) {
	report := explore(t, tableOnly, locktest.Claims{Recovery: toyClaims.Recovery}, checksFirst)
	if report.CrashTable != nil || report.Failures[0].Violation.Property != locktest.OneHolder {
		t.Errorf("%s, with the %s", report.Status, report.CrashTable)
	}
}

// openBrokered returns a lock whose server is a process. It does not renew or cancel.
func openBrokered(w *simtest.World) locktest.Lock {
	var token int64 // as if it were on disk
	var expires time.Time
	w.Go("server", func(ctx context.Context, _ *simtest.Process) error {
		listener, err := net.Listen("tcp", ":7000")
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		for {
			conn, err := listener.Accept()
			if err != nil {
				return nil
			}
			var reply int64
			if time.Now().After(expires) {
				token++
				reply = token
				expires = time.Now().Add(lease)
			}
			go func() {
				fmt.Fprintln(conn, reply)
				conn.Close()
			}()
		}
	})
	return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			conn, err := net.Dial("tcp", "server:7000")
			if err != nil {
				return err
			}
			var token int64
			_, _ = fmt.Fscanln(conn, &token) // without a reply it asks again
			conn.Close()
			if token != 0 {
				work(ctx, token)
				break
			}
		}
		return nil
	}}
}

func TestFaultOfTheServerMakesAHolderStale(t *testing.T) {
	claims := locktest.Claims{Recovery: toyClaims.Recovery, LongestHold: 5 * time.Second, RisingTokens: true}
	report, err := locktest.Explore(tableOnly, claims, openBrokered)
	if err != nil {
		t.Fatal(err)
	}
	if report.Status != simtest.Passed {
		t.Fatalf("%s %q, with the %s", report.Status, report.Reasons, report.CrashTable)
	}
	if cell := report.CrashTable.Cell("during acquire", "stalled call"); cell.Outcome != "stale" {
		t.Errorf("a grant that arrives after its lease must show: %+v", cell)
	}
}

func TestCutLinkMakesAHolderStale(t *testing.T) {
	claims := locktest.Claims{Recovery: toyClaims.Recovery}
	options := simtest.Options{Plan: "cut-link process=node-3 peers=redis point=time.6s span=12s"}
	for _, cancels := range []bool{false, true} {
		claims.Cancels = cancels
		var broken []string
		for _, failure := range explore(t, options, claims, waitsForRenewal).Failures {
			broken = append(broken, failure.Violation.Property)
		}
		if slices.Contains(broken, locktest.OneHolder) || slices.Contains(broken, locktest.Cancels) != cancels {
			t.Errorf("with Cancels %t: %q", cancels, broken)
		}
	}
}

func TestLateReplyOfAnAcquisitionMakesAHolderStale(t *testing.T) {
	claims := locktest.Claims{Recovery: toyClaims.Recovery, LongestHold: 2 * time.Second}
	report, err := locktest.Explore(accepting(tableOnly, "unfreed"), claims, func(w *simtest.World) locktest.Lock {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: -1}
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
			db, token := redis.NewClient(new(options)), rand.Text()
			defer db.Close()
			for !db.SetNX(ctx, "lock", token, 4*time.Second).Val() {
				if !pause(ctx, time.Second) {
					return nil
				}
			}
			work(ctx, 0)
			db.Eval(ctx, fenced+`return redis.call('del', 'lock')`, nil, token) // or else it expires
			return nil
		}}
	})
	if err != nil {
		t.Fatal(err)
	}
	if cell := report.CrashTable.Cell("during acquire", "stalled call"); report.Status != simtest.Passed || cell.Outcome != "stale" {
		t.Errorf("%s %q, with the %s", report.Status, report.Reasons, report.CrashTable)
	}
}

func TestAcceptedLockThatNobodyGetsHasATable(t *testing.T) {
	options := tableOnly
	options.Accept = []simtest.Finding{{Invariant: locktest.BecomesFree, Subject: "lock", Reason: "known"}}
	report, err := locktest.Explore(options, locktest.Claims{Recovery: 5 * time.Second, KeepsLock: true}, func(w *simtest.World) locktest.Lock {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, _ locktest.Work) error {
			return redis.NewClient(&redis.Options{Addr: addr}).Ping(ctx).Err()
		}}
	})
	if err != nil || report.CrashTable.Cell("during acquire", "no fault").Label() != "halted*" {
		t.Errorf("%v, %v", report, err)
	}
}

func TestAdapterThatFailsWithoutFaultsIsToldSo(t *testing.T) {
	report := explore(t, tableOnly, toyClaims, noLock)
	told := slices.ContainsFunc(report.Reasons, func(r string) bool { return strings.Contains(r, "fails without any fault") })
	if report.Status != simtest.Failed || report.CrashTable != nil || !told {
		t.Errorf("%s: %q", report.Status, report.Reasons)
	}
}

func TestInvalidInputIsNamed(t *testing.T) {
	empty := func(*simtest.World) locktest.Lock { return locktest.Lock{} }
	for want, c := range map[string]struct {
		claims locktest.Claims
		open   func(*simtest.World) locktest.Lock
	}{
		"Claims.Recovery":    {locktest.Claims{}, empty},
		"Claims.LongestHold": {locktest.Claims{Recovery: time.Minute, LongestHold: -1}, empty},
		"open is nil":        {toyClaims, nil},
		"needs Hold":         {toyClaims, empty},
	} {
		if _, err := locktest.Explore(tableOnly, c.claims, c.open); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// accepting lets a twin have a flaw of its manners that its test is not about.
func accepting(options simtest.Options, outcome string) simtest.Options {
	options.Accept = []simtest.Finding{{Invariant: locktest.WellBehaved, Subject: outcome, Reason: "the twin is kept simple"}}
	return options
}
