//go:build fencepost_integration

package locktest_test

// A lock of one SET NX, which neither renews nor cancels.

import (
	"context"
	"crypto/rand"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	timeoutMeansAcquired bug = "takes a timeout for a success"
	neverReleases        bug = "leaves its key to expire"
)

func openPlain(b bug) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		l := toy{addr: simredis.New(w, simredis.Options{}).Addr()}
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
			db, owner := l.client(), rand.Text()
			defer db.Close()
			got, err := db.SetNX(ctx, "lock", owner, lease).Result()
			for !got && err == nil && pause(ctx, time.Second) {
				got, err = db.SetNX(ctx, "lock", owner, lease).Result()
			}
			if !got && (b != timeoutMeansAcquired || !os.IsTimeout(err)) {
				return err
			}
			work(ctx, 0)
			if b != neverReleases {
				db.Eval(context.Background(), fenced+`return redis.call('del', 'lock')`, nil, owner) // or else it expires
			}
			return nil
		}}
	}
}

func TestBrokenLockFailsWithoutCancels(t *testing.T) {
	claims := locktest.Claims{Recovery: 10 * time.Second, LongestHold: 3 * time.Second, CallTimeout: time.Second}
	for b, want := range map[bug]string{none: "", timeoutMeansAcquired: locktest.OneHolder, neverReleases: locktest.WellBehaved} {
		report, err := locktest.Explore(tableOnly, claims, openPlain(b))
		if err != nil {
			t.Fatal(err)
		}
		var got string
		if len(report.Failures) > 0 {
			got = report.Failures[0].Violation.Property
		}
		if got != want || strings.Contains(report.CrashTable.String(), "not checked") {
			t.Errorf("%q: want %q, got %q in the %s", b, want, got, report.CrashTable)
		}
	}
}

// The brokered lock is never released, and its packets show no lease.
func TestHandoverNeedsTheLease(t *testing.T) {
	claims := locktest.Claims{Recovery: toyClaims.Recovery, LongestHold: 5 * time.Second}
	for lease, want := range map[time.Duration]string{0: "not checked: WellBehaved at a release", lease: "UNFREED"} {
		report, err := locktest.Explore(simtest.Options{Runs: simtest.NoRuns, Lease: lease, Shard: "0/8"}, claims, openBrokered)
		if err != nil || !strings.Contains(report.CrashTable.String(), want) {
			t.Errorf("want %q, got %v, %v", want, report.CrashTable, err)
		}
	}
}
