//go:build fencepost_integration

package locktest_test

// A correct lock that belongs to a session, as in etcd or ZooKeeper. A process renews its session
// while it waits too, so a fault before the acquisition can cost it the lock afterwards.

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const takeForSession = `if redis.call('exists', ARGV[1]) == 0 then return 'expired' end
local holder = redis.call('get', 'lock')
if holder and holder ~= ARGV[1] and redis.call('exists', holder) == 1 then return 'busy' end
redis.call('set', 'lock', ARGV[1])
return 'taken'`

func openSession(ttl, period time.Duration) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: -1}
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
			db, session := redis.NewClient(new(options)), rand.Text()
			defer db.Close()
			if err := db.Set(ctx, session, 1, ttl).Err(); err != nil {
				return err
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			go func() {
				for pause(ctx, period) {
					db.PExpire(ctx, session, ttl) // the next one is due soon
				}
			}()
			state, err := db.Eval(ctx, takeForSession, nil, session).Text()
			for state == "busy" && pause(ctx, 500*time.Millisecond) {
				state, err = db.Eval(ctx, takeForSession, nil, session).Text()
			}
			if state != "taken" {
				return err
			}
			work(ctx, 0)
			return db.Del(context.WithoutCancel(ctx), session).Err()
		}}
	}
}

func TestRenewalOfAWaiterExcusesASecondHolder(t *testing.T) {
	// A waiter gets the lock after 2.5 s. The first TTL ends just before a late renewal arrives.
	for _, ttl := range []time.Duration{2505 * time.Millisecond, 3 * time.Second} {
		t.Run(fmt.Sprint(ttl), func(t *testing.T) {
			report, err := locktest.Explore(tableOnly, locktest.Claims{Recovery: 6 * time.Second}, openSession(ttl, 2*time.Second))
			if err != nil {
				t.Fatal(err)
			}
			if cell := report.CrashTable.Cell("during acquire", "lost request"); report.Status != simtest.Passed || cell.Outcome != "stale" {
				t.Errorf("%s, with the %s", report.Status, report.CrashTable)
			}
		})
	}
}
