//go:build fencepost_integration

package stores

// A worker takes a lock in Redis and works on MongoDB. The faulty lock has no TTL, so it outlives a
// crash. The fixed one expires after 10 s, and a goroutine renews it while the worker is alive.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

var watchdogExpire = redis.NewScript(`if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end ` +
	`return redis.call("expire", KEYS[1], ARGV[2])`)

func watchdogWorld(ttl time.Duration) func(*simtest.World) {
	return func(w *simtest.World) {
		rdb, done := redistest.NewMemory(), w.AtLeastOnce("the job is done", "job")
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			owner := fmt.Sprint(p.Name(), p.Life())
			for {
				// Not SetNX, whose command depends on the version of go-redis.
				if err := rdb.SetArgs(ctx, "lock", owner, redis.SetArgs{Mode: "NX", TTL: ttl}).Err(); err == nil {
					break
				} else if !errors.Is(err, redis.Nil) {
					return err
				}
				time.Sleep(2 * time.Second)
			}
			defer watchdogExpire.Run(ctx, rdb, []string{"lock"}, owner, 0)
			held, stop := context.WithCancel(ctx)
			defer stop()
			go func() {
				for ttl > 0 {
					select {
					case <-held.Done():
						return
					case <-time.After(3 * time.Second):
						watchdogExpire.Run(held, rdb, []string{"lock"}, owner, int(ttl.Seconds()))
					}
				}
			}()
			_, err := simmongo.Database(p).Collection("results").InsertOne(ctx, bson.M{})
			if err == nil {
				done.Did(p, "job")
			}
			return err
		})
	}
}

func TestWatchdog(t *testing.T) {
	twins.Check(t, "the job is done", watchdogWorld(0), watchdogWorld(10*time.Second))
}
