package locktest_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// The key of this lock never expires, so nobody gets it after its holder has died. In a test, call
// Check, which prints the whole table.
func Example() {
	claims := locktest.Claims{Recovery: 10 * time.Second}
	report, err := locktest.Explore(simtest.Options{Runs: simtest.NoRuns}, claims, func(w *simtest.World) locktest.Lock {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
			db := redis.NewClient(&redis.Options{Addr: addr})
			defer db.Close()
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				if db.SetNX(ctx, "lock", 1, 0).Val() {
					work(ctx, 0)
					return db.Del(context.WithoutCancel(ctx), "lock").Err()
				}
			}
			return ctx.Err()
		}}
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.CrashTable.Cell("while holding", "crash").Label())
	// This prints: HALTED
}
