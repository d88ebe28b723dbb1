//go:build fencepost_integration

package queuetest_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// openTwoSlots is a queue with a goroutine for each slot. With losesSlot, that goroutine ends
// at the first acknowledgement that fails.
func openTwoSlots(losesSlot bool) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1}
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
				db := redis.NewClient(new(options))
				defer db.Close()
				return db.ZAddNX(ctx, "jobs", redis.Z{Member: id}).Err()
			},
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				db := redis.NewClient(new(options))
				defer db.Close()
				var slots sync.WaitGroup
				for range 2 {
					slots.Go(func() {
						for ctx.Err() == nil {
							id, _ := db.Eval(ctx, leaseNext, nil, 0).Text()
							if id == "" {
								time.Sleep(time.Second)
							} else if handle(ctx, id) == nil && db.ZRem(context.Background(), "jobs", id).Err() != nil && losesSlot {
								return
							}
						}
					})
				}
				slots.Wait()
				return nil
			},
		}
	}
}

func TestLostSlotFailsAlthoughHandlersAreShort(t *testing.T) {
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 15 * time.Second, LongestJob: 4 * time.Second, Slots: 2}
	mustPass(t, explore(t, only(faults.LoseReply), claims, openTwoSlots(false)))
	report := explore(t, only(faults.LoseReply), claims, openTwoSlots(true))
	if report.Status != simtest.Failed || report.Failures[0].Violation.PlainName() != queuetest.HasItsSlots {
		t.Errorf("%s with the %s", report.Status, report.CrashTable)
	}
}
