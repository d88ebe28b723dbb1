//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMoreBudgetOrMoreShardsFindNoLess(t *testing.T) {
	world := func(w *simtest.World) { // it keeps only three generations
		done, lives := 0, 0
		w.Serve("api", http.NotFoundHandler())
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			for lives = p.Life(); done < 200 && ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
				done += min(1, post("api"))
			}
			return nil
		})
		w.Always("no generation is lost", func() error { return map[bool]error{true: errors.New("the oldest is gone")}[lives > 3] })
	}
	first := explore(t, simtest.Options{Budget: time.Minute}, world).FirstFailure
	for _, options := range []simtest.Options{{Budget: time.Hour}, {Budget: time.Hour, Long: true}, {Budget: time.Hour, Shard: "0/8"}} {
		if got := explore(t, options, world).FirstFailure; got == 0 || options.Shard == "" && got != first {
			t.Errorf("%+v: found in run %d, and in run %d with less", options, got, first)
		}
	}
}

func TestTheClockIsSteppedDuringASleep(t *testing.T) {
	twins.Needs(t, "an age is never negative", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			wrong := w.Never("an age is never negative")
			w.Serve("api", http.NotFoundHandler())
			w.Go("app", func(_ context.Context, p *simtest.Process) error {
				born := time.Now()
				time.Sleep(2 * time.Second)
				if fixed && time.Since(born) < 0 || !fixed && time.Now().UnixNano() < born.UnixNano() {
					wrong.Saw(p, "a negative age")
				}
				post("api")
				return nil
			})
		}
	}, faults.SetClock)
}

// The faulty queue drops what does not fit, which takes a reader that starves for 60 operations.
func TestPrioritiesStarveAGoroutine(t *testing.T) {
	twins.Needs(t, "nothing is dropped", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			wrong := w.Never("nothing is dropped")
			w.Go("app", func(_ context.Context, p *simtest.Process) error {
				queue, dropped := make(chan int, 60), false
				var reader sync.WaitGroup
				reader.Go(func() {
					for range queue {
					}
				})
				for i := range 61 {
					if dropped = dropped || len(queue) == cap(queue) && !fixed; !dropped {
						queue <- i
					}
				}
				close(queue)
				if reader.Wait(); dropped {
					wrong.Saw(p, "a full queue")
				}
				return nil
			})
		}
	}, faults.Prioritize, faults.Pause)
}

// The faulty server advances its index before it applies an entry, and a background commit may come
// between the two.
func TestACrashDuringAPause(t *testing.T) {
	twins.Check(t, "the index is never ahead", background(false), background(true))
}

func background(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		var savedIndex, savedApplied int64
		wrong := w.Never("the index is never ahead")
		w.Go("server", func(_ context.Context, p *simtest.Process) error {
			if savedIndex > savedApplied {
				wrong.Saw(p, "an entry that was skipped")
			}
			var mutex sync.Mutex
			var index atomic.Int64
			applied := int64(0)
			go func() {
				for range time.Tick(100 * time.Millisecond) {
					mutex.Lock()
					savedIndex, savedApplied = index.Load(), applied
					mutex.Unlock()
				}
			}()
			time.Sleep(50 * time.Millisecond)
			if !fixed {
				index.Store(1)
			}
			mutex.Lock()
			applied = 1
			index.Store(1)
			mutex.Unlock()
			time.Sleep(time.Second)
			return nil
		})
	}
}
