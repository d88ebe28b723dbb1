//go:build fencepost_integration

package stores

// A worker moves each task to a list of active ones, and removes it from there when it is done.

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

type ackWorker struct {
	checksAck bool // it does not drop the error of LREM
	rescans   bool // it scans for active tasks again before it exits
}

func (a ackWorker) world(w *simtest.World) {
	rdb := redistest.NewMemory()
	rdb.Client = rdb.WithTimeout(3 * time.Second) // as long as the freeze of a kept plan
	must(rdb.Server.Push("waiting", "t1", "t2"))
	w.Finally("no task stays active", func() error {
		if left, _ := rdb.Server.List("active"); len(left) > 0 {
			return fmt.Errorf("%v do", left)
		}
		return nil
	})
	done := w.AtLeastOnce("each task is done", "t1", "t2")
	w.Go("worker", func(ctx context.Context, p *simtest.Process) (err error) {
		for err == nil { // requeue tasks left over from before a restart
			err = rdb.LMove(ctx, "active", "waiting", "left", "left").Err()
		}
		if !errors.Is(err, redis.Nil) {
			return err
		}
		for {
			task, err := rdb.LMove(ctx, "waiting", "active", "left", "right").Result()
			if errors.Is(err, redis.Nil) && a.rescans {
				task, err = rdb.LIndex(ctx, "active", 0).Result()
			}
			if errors.Is(err, redis.Nil) {
				return nil
			} else if err != nil {
				return err
			}
			time.Sleep(time.Second)
			if _, err := simmongo.Database(p).Collection("results").InsertOne(ctx, bson.M{"task": task}); err != nil {
				return err
			}
			done.Did(p, task)
			if err := rdb.LRem(ctx, "active", 0, task).Err(); err != nil && a.checksAck {
				return err
			}
		}
	})
}

func TestRedisAck(t *testing.T) {
	twins.Fails(t, "no task stays active", ackWorker{}.world) // it has the next bug too
	refusedAck := simtest.Options{Plan: "refuse point=redis.lrem span=5s"}
	for _, worker := range all(ackWorker{}, ackWorker{checksAck: true}) {
		if report, err := simtest.Explore(refusedAck, worker.world); err != nil || (report.Failures == nil) != worker.checksAck {
			t.Errorf("%+v: %v, %v", worker, report, err)
		}
	}
	// go-redis retries an LMOVE whose reply was lost, so the worker never receives the first task.
	contains(t, twins.Fails(t, "no task stays active", ackWorker{checksAck: true}.world), "point=redis.lmove")
	twins.Passes(t, ackWorker{checksAck: true, rescans: true}.world)
}
