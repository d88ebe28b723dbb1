//go:build fencepost_integration

package runtime

// Publicly reported shutdown bugs, reimplemented from their descriptions.

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// checkTwins checks the faulty and the fixed twin of a single-process program.
func checkTwins(t *testing.T, invariant string, program func(fixed bool) mainFunc) {
	t.Helper()
	twins.Check(t, invariant, oneProcess(program(false)), oneProcess(program(true)))
}

// github.com/keybase/client/pull/22797
func TestShutdownWaitsUnderTheLockThatTheWorkerNeeds(t *testing.T) {
	checkTwins(t, "no process deadlocks", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) (err error) {
			var mutex sync.Mutex
			stopped := make(chan struct{})
			go func() {
				defer close(stopped)
				result := write(ctx, p)
				mutex.Lock()
				defer mutex.Unlock()
				err = result
			}()
			time.Sleep(5 * time.Second)
			if !fixed {
				mutex.Lock()
				defer mutex.Unlock()
			}
			<-stopped
			return err
		}
	})
}

// github.com/coreos/go-systemd/pull/514
func TestASendIsPendingWhenTheContextIsCancelled(t *testing.T) {
	checkTwins(t, "no process deadlocks", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			updates, abort := make(chan error), ctx.Done()
			if !fixed {
				abort = nil
			}
			concurrently(func() {
				select {
				case updates <- write(ctx, p):
				case <-abort:
				}
			}, func() {
				select {
				case <-updates:
				case <-ctx.Done():
				}
			})
			return nil
		}
	})
}

// github.com/blinklabs-io/gouroboros/issues/478
func TestTheSendLoopMissesTheShutdownOnAnEmptyQueue(t *testing.T) {
	checkTwins(t, "no process deadlocks", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			queue, done, stopped := make(chan string, 1), make(chan struct{}), make(chan struct{})
			go func() {
				defer close(stopped)
				if !fixed {
					<-queue
					return
				}
				select {
				case <-queue:
				case <-done:
				}
			}()
			err := write(ctx, p)
			if err == nil {
				queue <- "stored"
			}
			close(done)
			<-stopped
			return err
		}
	})
}

// github.com/goravel/goravel/pull/815
func TestAnUnbufferedChannelLosesTheSignal(t *testing.T) {
	checkTwins(t, "something wrong", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
			quit := make(chan os.Signal, map[bool]int{true: 1}[fixed])
			signal.Notify(quit, syscall.SIGTERM)
			if err := write(context.Background(), p); err != nil {
				return err
			}
			cancelled := ctx.Err() != nil
			select {
			case <-quit:
			case <-time.After(10 * time.Second):
				if cancelled {
					wrong.Saw(p, "no shutdown after SIGTERM")
				}
			}
			return nil
		}
	})
}

// github.com/versity/versitygw/issues/732
func TestEventsInFlightAreLostInAnOrderlyExit(t *testing.T) {
	checkTwins(t, "something wrong", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
			var events sync.WaitGroup
			var sent atomic.Bool
			events.Go(func() {
				_ = write(context.Background(), p) // one attempt is all that is guaranteed
				sent.Store(true)
			})
			if <-ctx.Done(); fixed {
				events.Wait()
			}
			if !sent.Load() {
				wrong.Saw(p, "an event in flight at exit")
			}
			return nil
		}
	})
}

// github.com/go-co-op/gocron/issues/438
func TestASchedulerRunsEveryMissedSlotAfterASuspend(t *testing.T) {
	checkTwins(t, "something wrong", func(fixed bool) mainFunc {
		return func(ctx context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
			const every = 10 * time.Second
			var starts []time.Time
			for next := time.Now(); len(starts) < 5; {
				time.Sleep(time.Until(next))
				if n := len(starts); n > 1 && time.Since(starts[n-2]) < time.Second {
					wrong.Saw(p, "three runs in one second")
				}
				starts = append(starts, time.Now())
				go write(ctx, p)
				for next = next.Add(every); fixed && time.Until(next) < 0; {
					next = next.Add(every)
				}
			}
			return nil
		}
	})
}
