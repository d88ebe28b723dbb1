package queuetest_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// This queue removes a job before it runs it, so it cannot deliver at least once. In a test, call
// Check, which prints the whole table.
func Example() {
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 10 * time.Second}
	report, err := queuetest.Explore(simtest.Options{Runs: simtest.NoRuns}, claims, func(w *simtest.World) queuetest.Queue {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
				db := redis.NewClient(&redis.Options{Addr: addr})
				defer db.Close()
				return db.LPush(ctx, "jobs", id).Err()
			},
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				db := redis.NewClient(&redis.Options{Addr: addr})
				for ; ctx.Err() == nil; time.Sleep(time.Second) {
					if id := db.RPop(ctx, "jobs").Val(); id != "" && handle(ctx, id) != nil {
						db.LPush(ctx, "jobs", id)
					}
				}
				return db.Close()
			},
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.CrashTable.Cell("in the handler", "crash").Label())
	// This prints: LOST
}
