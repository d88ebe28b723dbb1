//go:build fencepost_integration

package queuetest_test

// What the scenes keep of the workload without a scene.

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

func TestFaultsHitAWorkerThatHasRunJobsBefore(t *testing.T) {
	wantLabel(t, explore(t, only(faults.Partition), toyClaims, openToy(cancelsFirstJob, 4)), "in the handler", "partition", "OVERLAP")
}

func TestJobsAreEnqueuedInTheOrderOfTheirNumbers(t *testing.T) {
	for name, hasOwnCheck := range map[string]bool{"with a check of its own": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			mustPass(t, explore(t, only(faults.SetClock), toyClaims, func(w *simtest.World) queuetest.Queue {
				if hasOwnCheck {
					w.Always("holds", func() error { return nil })
				}
				queue, last := openToy(none, 4)(w), 0
				enqueue := queue.Enqueue
				queue.Enqueue = func(ctx context.Context, p *simtest.Process, id string) error {
					number, _ := strconv.Atoi(strings.TrimPrefix(id, "job-"))
					if number <= last {
						panic(fmt.Sprint(id, " comes after job-", last))
					}
					last = number
					return enqueue(ctx, p, id)
				}
				return queue
			}))
		})
	}
}

func TestEntryForTheJobsCoversAWorkerThatTakesNone(t *testing.T) {
	options := checking(faults.SetClock)
	options.Accept = []simtest.Finding{
		{Invariant: queuetest.JobsEnd, Subject: "job-*", Reason: "there is one consumer"},
		{Invariant: queuetest.LaterJobsRun, Subject: "job-*", Reason: "there is one consumer"},
	}
	consume := func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
		if id := db.LIndex(ctx, "jobs", 0).Val(); id != "" && handle != nil && handle(ctx, id) == nil {
			db.LPop(ctx, "jobs")
		}
	}
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 5 * time.Second}
	report := explore(t, options, claims, func(w *simtest.World) queuetest.Queue {
		queue := onRedis(push, consume)(w)
		work := queue.Work
		queue.Work = func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
			if p.Name() == "worker-1" {
				return work(ctx, p, handle)
			}
			return work(ctx, p, nil) // it only looks at the queue
		}
		return queue
	})
	mustPass(t, report)
	wantLabel(t, report, "claimed", "no fault", "halted*")
}
