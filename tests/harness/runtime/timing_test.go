//go:build fencepost_integration

package runtime

// Bugs that need time to pass inside a program: between two operations of a goroutine, or in its
// calls.

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// lazyWorker starts its goroutine on demand, and lets it exit after two idle seconds. The faulty
// twin overlooks a job that arrives after the timeout, while it still counts as running.
type lazyWorker struct {
	jobs    chan func()
	running atomic.Bool
	fixed   bool
}

func (l *lazyWorker) submit(job func()) {
	l.jobs <- job
	if l.running.CompareAndSwap(false, true) {
		go l.work()
	}
}

func (l *lazyWorker) work() {
	for {
		select {
		case job := <-l.jobs:
			job()
		case <-time.After(2 * time.Second):
			l.running.Store(false)
			if !l.fixed || len(l.jobs) == 0 || !l.running.CompareAndSwap(false, true) {
				return
			}
		}
	}
}

func lazyWorkerWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		names := []string{"first", "second", "third"}
		done := w.AtLeastOnce("every job is done", names...)
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			worker := &lazyWorker{jobs: make(chan func(), 1), fixed: fixed}
			for _, name := range names {
				finished := make(chan struct{})
				worker.submit(func() { close(finished) })
				select {
				case <-finished:
					done.Did(p, name)
				case <-ctx.Done():
					return ctx.Err()
				}
				time.Sleep(3300 * time.Millisecond)
			}
			return nil
		})
	}
}

func TestAWorkerExitsAsAJobArrives(t *testing.T) {
	twins.Check(t, "every job is done", lazyWorkerWorld(false), lazyWorkerWorld(true))
	description := simtest.Describe(failsBy(t, faults.Pause, lazyWorkerWorld(false)))
	contains(t, description, "fault pause process=a point=sync.timing_test.go", "span=1.5s", "goes on at timing_test.go:")
}

// importWorld writes ten documents. The faulty twin has one deadline for all of them, and then
// starts over. It survives any one delay, but never finishes on a slow network.
func importWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		done := w.AtLeastOnce("the import finishes", "import")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			items, upsert := simmongo.Database(p).Collection("items"), options.Replace().SetUpsert(true)
			for next := 0; next < 10; {
				if err := ctx.Err(); err != nil {
					return err
				}
				if !fixed {
					next = 0
				}
				attempt, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
				for ; next < 10; next++ {
					if _, err := items.ReplaceOne(attempt, bson.M{"_id": next}, bson.M{}, upsert); err != nil {
						time.Sleep(25 * time.Second)
						break
					}
				}
				cancel()
			}
			done.Did(p, "import")
			return nil
		})
	}
}

func TestOneDeadlineForManyCalls(t *testing.T) {
	t.Run("faulty", func(t *testing.T) {
		contains(t, twins.Fails(t, "the import finishes", importWorld(false)), "fault latency process=a", "FAULT: latency")
	})
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, importWorld(true)) })
}

func TestNoisyTimeCanBeTurnedOff(t *testing.T) {
	twins.NeedRuntime(t)
	noise := []faults.Kind{faults.Pause, faults.Latency}
	options := simtest.Options{Without: noise, Runs: 8, Budget: time.Hour}
	report, err := simtest.Explore(options, lazyWorkerWorld(true))
	if err != nil || len(report.Failures) > 0 {
		t.Fatal(err, report)
	}
	for _, kind := range noise {
		if report.NotTried[kind] != "turned off" {
			t.Errorf("%s: tried %d times; %q", kind, report.Tried[kind], report.NotTried[kind])
		}
	}
}

func TestLatenciesFollowTheSeedAndStayBelowTheSpan(t *testing.T) {
	twins.NeedRuntime(t)
	measure := func(seed uint64) (all []time.Duration) {
		plan := simtest.Options{Seed: seed, Plan: "fault latency process=a point=process.start span=100ms"}
		simtest.Check(t, plan, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			for range 10 {
				began := time.Now()
				if err := write(ctx, p); err != nil {
					return err
				}
				all = append(all, time.Since(began))
			}
			return nil
		}))
		return all[1:] // the first call also connects
	}
	first := measure(1)
	if slices.Max(first) > 2*100*time.Millisecond || slices.Max(first) < 10*time.Millisecond {
		t.Errorf("round trips: %v", first)
	}
	if again, other := measure(1), measure(2); !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("seed 1: %v, then %v; seed 2: %v", first, again, other)
	}
}

func TestAPauseStopsOneGoroutineOnly(t *testing.T) {
	var finished []string
	plan := "fault pause process=a point=sync.timing_test.go span=3s"
	runPlan(t, plan, oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
		var counter int32
		began := time.Now()
		count := func(after time.Duration) func() {
			return func() {
				time.Sleep(after)
				atomic.AddInt32(&counter, 1)
				finished = append(finished, fmt.Sprint(after, " at ", time.Since(began).Round(time.Second)))
			}
		}
		concurrently(count(time.Second), count(2*time.Second))
		return nil
	}))
	if want := []string{"2s at 2s", "1s at 4s"}; !slices.Equal(finished, want) {
		t.Errorf("got %q, want %q", finished, want)
	}
}

// No lock can keep a holder that stands still from a brief stale belief.
func TestAPausedHolderDoesNotCount(t *testing.T) {
	runPlan(t, "fault pause process=a point=sync.timing_test.go span=5s", func(w *simtest.World) {
		holders := w.AtMostOne("one holder")
		for i, name := range []string{"a", "b"} {
			w.Go(name, func(_ context.Context, p *simtest.Process) error {
				time.Sleep(time.Duration(i) * 2 * time.Second)
				holders.Enter(p)
				close(make(chan struct{}))
				holders.Leave(p)
				return nil
			})
		}
	})
}

func TestEveryLineOfTheModuleGetsAPause(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, oneProcess(
		func(context.Context, *simtest.Process, *simtest.Wrong) error {
			var counter atomic.Int32
			for range 3 { // three lines, each at three times: more than a library's would get
				counter.Add(1)
				counter.Add(1)
				counter.Add(1)
				time.Sleep(time.Minute)
			}
			go func() {}() // without calls or goroutines there is nothing to search
			return nil
		}))
	if err != nil || report.Tried[faults.Pause] != 9 {
		t.Errorf("%v, %+v", err, report)
	}
}
