//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// flusher sends on a channel that Close closes. The faulty one unlocks before it sends.
type flusher struct {
	mutex         sync.Mutex
	fixed, closed bool
	batches       chan int
}

func (f *flusher) flush() (open bool) {
	f.mutex.Lock()
	if open = !f.closed; f.fixed {
		defer f.mutex.Unlock()
	} else {
		f.mutex.Unlock()
	}
	if open {
		f.batches <- 1
	}
	return open
}

func (f *flusher) Close() error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.closed = true
	close(f.batches)
	return nil
}

func TestCloseArrivesDuringAFlush(t *testing.T) {
	for name, start := range map[string]func(*simtest.World, *flusher) ops{
		"every ten minutes": func(_ *simtest.World, f *flusher) ops {
			go func() {
				for time.Sleep(10 * time.Minute); f.flush(); {
					time.Sleep(10 * time.Minute)
				}
			}()
			return idleOps
		},
		"after a call, with a setting": func(w *simtest.World, f *flusher) ops {
			delayed := simtest.Setting(w, "delayed", false, true)
			return ops{"put": func(context.Context, *simtest.Draw) error {
				if delayed {
					time.AfterFunc(50*time.Millisecond, func() { f.flush() })
				}
				return nil
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			checkTwins(t, "no process panics", func(fixed bool) func(*simtest.World) {
				return running(func(w *simtest.World) simtest.Workload {
					f := &flusher{fixed: fixed, batches: make(chan int, 64)}
					return simtest.Workload{Ops: start(w, f), Close: f.Close}
				})
			})
		})
	}
}

// A timer replaces the segment every five minutes. The faulty append picks the segment under one
// lock, and writes to it under the next.
func TestATimerFiresDuringAnOperation(t *testing.T) {
	checkTwins(t, "no process panics", func(fixed bool) func(*simtest.World) {
		return running(func(*simtest.World) simtest.Workload {
			var mutex sync.Mutex
			sealed := new(bool)
			time.AfterFunc(5*time.Minute, func() {
				mutex.Lock()
				defer mutex.Unlock()
				*sealed, sealed = true, new(bool)
			})
			return simtest.Workload{Ops: ops{"append": func(context.Context, *simtest.Draw) error {
				mutex.Lock()
				picked := sealed
				mutex.Unlock()
				mutex.Lock()
				defer mutex.Unlock()
				if fixed {
					picked = sealed
				}
				if *picked {
					panic("a write to a sealed segment")
				}
				return nil
			}}}
		})
	})
}

// A compaction runs after two minutes. A call that gives up waiting for it stays counted as a
// waiter in the faulty twin.
func TestAContextEndsDuringBackgroundWork(t *testing.T) {
	checkTwins(t, "operations succeed without faults", func(fixed bool) func(*simtest.World) {
		return running(func(*simtest.World) simtest.Workload {
			turn, waiters := make(chan struct{}, 1), 0
			time.AfterFunc(2*time.Minute, func() {
				turn <- struct{}{}
				<-turn
			})
			return simtest.Workload{Goroutines: 1, Ops: ops{"get": func(ctx context.Context, _ *simtest.Draw) error {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				compacting := len(turn) > 0
				waiters++
				select {
				case turn <- struct{}{}:
					<-turn
				case <-ctx.Done():
					if compacting && !fixed {
						return ctx.Err()
					}
				}
				waiters--
				return nil
			}}, Healed: func(context.Context) error { return map[bool]error{true: errors.New("a waiter is left")}[waiters > 0] }}
		})
	})
}

// Nothing runs when the entry expires, so no idle time has a reason to be that long.
func TestOnlyATimerLengthensTheIdleTimes(t *testing.T) {
	report := explore(t, simtest.Options{Runs: 20, Budget: time.Hour}, running(func(*simtest.World) simtest.Workload {
		last := time.Now()
		return simtest.Workload{Ops: ops{"get": func(context.Context, *simtest.Draw) error {
			defer func() { last = time.Now() }()
			return map[bool]error{true: errFailed}[time.Since(last) > 5*time.Minute]
		}}}
	}))
	if len(report.Failures) > 0 {
		t.Error(simtest.Describe(&report.Failures[0]))
	}
}

func TestOverlapsKeepTheBoundsOfTheWorkload(t *testing.T) {
	report := explore(t, simtest.Options{Runs: 20, Budget: time.Hour}, running(func(*simtest.World) simtest.Workload {
		var busy sync.Mutex
		calls, ticks := 0, make(chan int, 1)
		time.AfterFunc(time.Minute, func() { ticks <- 1 })
		op := func(context.Context, *simtest.Draw) error {
			if calls++; !busy.TryLock() || calls > 2+3 { // the last phase calls each operation
				panic("too many calls")
			}
			busy.Unlock()
			return nil
		}
		return simtest.Workload{Goroutines: 1, Calls: 2, Ops: ops{"get": op, "put": op, "scan": op}}
	}))
	if len(report.Failures) > 0 {
		t.Error(simtest.Describe(&report.Failures[0]))
	} else if stages := strings.Join(report.Stages, ", "); !strings.Contains(stages, "overlaps") {
		t.Error(stages)
	}
}
