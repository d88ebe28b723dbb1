//go:build fencepost_integration

package locktest_test

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// holdRenewing frees its key when a renewal fails, if it is faulty, although its holder works on.
func holdRenewing(ctx context.Context, db *redis.Client, faulty bool, work locktest.Work) {
	const lease = 8 * time.Second
	token, asked := rand.Text(), time.Now()
	for !db.SetNX(ctx, "lock", token, lease).Val() {
		if time.Sleep(time.Second); ctx.Err() != nil {
			return
		}
		token, asked = rand.Text(), time.Now()
	}
	expire := func(in time.Duration) (int, error) {
		const script = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('PEXPIRE', KEYS[1], ARGV[2]) end return 0`
		return db.Eval(context.Background(), script, []string{"lock"}, token, in.Milliseconds()).Int()
	}
	held, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(lease-time.Second-time.Since(asked), cancel)
	go func() {
		for time.Sleep(2 * time.Second); held.Err() == nil; time.Sleep(2 * time.Second) {
			asked := time.Now()
			if kept, err := expire(lease); kept == 1 {
				timer.Reset(lease - time.Second - time.Since(asked))
			} else if err != nil && faulty {
				_, _ = expire(0)
			}
		}
	}()
	work(held, 0)
	cancel()
	_, _ = expire(0)
}

// go-redis repeats one lost request, so only a burst of them reaches the lock's own error path. The
// release has had such a burst from the same line, in another window.
func TestEveryWindowGetsItsLargeFaults(t *testing.T) {
	for _, faulty := range []bool{true, false} {
		options := simtest.Options{Runs: simtest.NoRuns}
		report, err := locktest.Explore(options, locktest.Claims{Recovery: 15 * time.Second, Cancels: true}, func(w *simtest.World) locktest.Lock {
			addr := simredis.New(w, simredis.Options{}).Addr()
			return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
				db := redis.NewClient(&redis.Options{Addr: addr})
				defer db.Close()
				holdRenewing(ctx, db, faulty, work)
				return nil
			}}
		})
		if err != nil {
			t.Fatal(err)
		}
		cell := report.CrashTable.Cell("while holding", "error burst")
		if cell.Runs == 0 || cell.Broken() != faulty || (len(report.Failures) > 0) != faulty {
			t.Errorf("faulty: %t, with the %s", faulty, report.CrashTable)
		}
	}
}
