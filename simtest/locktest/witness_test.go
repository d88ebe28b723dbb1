package locktest_test

// An election with a member that follows the leader, and never campaigns.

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

func openWithWitness(b bug) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return locktest.Lock{Hold: func(ctx context.Context, p *simtest.Process, work locktest.Work) error {
			if p.Name() != "node-1" {
				err := toy{addr, none}.hold(ctx, p, work)
				if err != nil && b == givesUpForGood {
					<-ctx.Done()
				}
				return err
			}
			db := toy{addr: addr}.client()
			defer db.Close()
			for pause(ctx, time.Second) {
				db.Get(ctx, "lock")
			}
			return nil
		}}
	}
}

func TestWitnessIsShownButHidesNoCandidateThatHalts(t *testing.T) {
	options := tableOnly
	options.Without = []faults.Kind{faults.Crash, faults.Terminate, faults.Freeze, faults.Partition, faults.Stall, faults.SetClock}
	for b, want := range map[bug]string{none: "ok", givesUpForGood: "HALTED"} {
		report, err := locktest.Explore(options, toyClaims, openWithWitness(b))
		if err != nil {
			t.Fatal(err)
		}
		table := report.CrashTable
		cell := table.Cell("during acquire", "lost request")
		if !strings.HasPrefix(cell.Label(), want) || table.Cell("during acquire", "no fault").Label() != "halted" || (len(report.Failures) == 0) != (b == none) {
			t.Fatalf("%q: %s, with the %s", b, report.Status, table)
		}
		replay, err := locktest.Explore(simtest.Options{Plan: cell.Plan}, toyClaims, openWithWitness(b))
		if err != nil || (len(replay.Failures) == 0) != (b == none) {
			t.Errorf("%q: the cell's plan gives %v, %v", b, replay.Failures, err)
		}
	}
}
