//go:build fencepost_integration

package locktest_test

// Elections in which not every member can lead.

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// openUnfair lets node-1 campaign only for its first turns, and then follow the leader.
func openUnfair(b bug, turns int) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		l, left := toy{simredis.New(w, simredis.Options{}).Addr(), b}, turns
		return locktest.Lock{Hold: func(ctx context.Context, p *simtest.Process, work locktest.Work) error {
			if p.Name() != "node-1" {
				return l.hold(ctx, p, work)
			}
			if left--; left >= 0 {
				return l.hold(ctx, p, work)
			}
			db := l.client()
			defer db.Close()
			for pause(ctx, time.Second) {
				db.Get(ctx, "lock")
			}
			return nil
		}}
	}
}

func TestUnfairElectionIsShownAndMustStillGetALeader(t *testing.T) {
	options := tableOnly
	options.Without = []faults.Kind{faults.Terminate, faults.Freeze, faults.Partition, faults.Stall, faults.SetClock}
	for _, c := range []struct {
		bug   bug
		turns int
		label string
	}{{none, 0, "ok"}, {none, 1, "ok"}, {expiresLater, 0, "HALTED"}} {
		open := openUnfair(c.bug, c.turns)
		report, err := locktest.Explore(options, toyClaims, open)
		if err != nil {
			t.Fatal(err)
		}
		table := report.CrashTable
		cell := table.Cell("during acquire", "crash")
		isShown := table.Cell("during acquire", "no fault").Label() == "halted"
		if !strings.HasPrefix(cell.Label(), c.label) || !isShown || (len(report.Failures) == 0) != (c.bug == none) {
			t.Fatalf("%+v: %s, with the %s", c, report.Status, table)
		}
		replay, err := locktest.Explore(simtest.Options{Plan: cell.Plan}, toyClaims, open)
		if err != nil || (len(replay.Failures) == 0) != (c.bug == none) {
			t.Errorf("%+v: the cell's plan gives %v, %v", c, replay.Failures, err)
		}
	}
}

func TestProcessThatSitsOutAfterARestartIsOnlySlow(t *testing.T) {
	options := tableOnly
	options.Without = []faults.Kind{faults.Terminate, faults.Freeze, faults.Partition, faults.Stall, faults.SetClock}
	report, err := locktest.Explore(accepting(options, "slow"), toyClaims, func(w *simtest.World) locktest.Lock {
		l := toy{addr: simredis.New(w, simredis.Options{}).Addr()}
		return locktest.Lock{Hold: func(ctx context.Context, p *simtest.Process, work locktest.Work) error {
			if p.Life() > 1 && !pause(ctx, 2*time.Minute) {
				return nil
			}
			return l.hold(ctx, p, work)
		}}
	})
	if err != nil {
		t.Fatal(err)
	}
	if label := report.CrashTable.Cell("while holding", "crash").Label(); len(report.Failures) > 0 || !strings.HasPrefix(strings.ToLower(label), "slow") {
		t.Errorf("%s, with the %s", report.Status, report.CrashTable)
	}
}
