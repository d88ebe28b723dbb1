//go:build fencepost_integration

package jobqueue

import (
	"context"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

var bug = flag.Bool("bug", false, "test the queue with its bug")

func TestMain(m *testing.M) { simtest.Main(m) }

var (
	claims    = queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 15 * time.Second, LongestJob: 5 * time.Second}
	tableOnly = simtest.Options{Runs: simtest.NoRuns}
)

func adapter(bug bool) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		addr := simredis.New(w, simredis.Options{}).Addr()
		open := func() Queue { return Queue{Redis: redis.NewClient(&redis.Options{Addr: addr}), Bug: bug} }
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error { return open().Enqueue(ctx, id) },
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				open().Work(ctx, handle)
				return nil
			},
		}
	}
}

func TestCrashTable(t *testing.T) {
	queuetest.Check(t, tableOnly, claims, adapter(*bug))
}

func TestBugLosesAJobAfterAnError(t *testing.T) {
	report, err := queuetest.Explore(tableOnly, claims, adapter(true))
	if err != nil {
		t.Fatal(err)
	}
	if label := report.CrashTable.Cell("after an error", "crash").Label(); label != "LOST" {
		t.Errorf("got %q in the %s", label, report.CrashTable)
	}
	blocks := documented.Blocks(t, "../../docs/guide/crash-table.md")
	i := slices.IndexFunc(blocks, func(b documented.Block) bool { return strings.Contains(b.Text, "\nduring enqueue ") })
	if i < 0 {
		t.Fatal("the manual does not show the table")
	}
	blocks[i].ExpectIn(t, report.CrashTable.String())
	printed := &twins.Recorder{TB: t}
	queuetest.Check(printed, tableOnly, claims, adapter(true))
	blocks[i-1].ExpectIn(t, printed.Errors.String())
	for _, cell := range report.CrashTable.Cells {
		if cell.Broken() && cell.Window != "after an error" {
			t.Errorf("the bug is not in the window of %+v", cell)
		}
	}
}
