//go:build fencepost_integration

package hooks_test

import (
	"context"
	crand "crypto/rand"
	"fmt"
	"iter"
	oldrand "math/rand"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

func TestMain(m *testing.M) {
	overlay.Rebuild()
	os.Exit(m.Run())
}

var rt = hooks.Runtime

// simulate fails if a goroutine survives the simulation: synctest reports it as a deadlock.
func simulate(t *testing.T, seed uint64, run func()) {
	t.Helper()
	if rt == nil {
		t.Fatal("no runtime overlay:", overlay.Fallback())
	}
	synctest.Test(t, func(*testing.T) {
		rt.Begin(seed, func(uintptr) bool { return true })
		defer rt.End()
		run()
	})
}

func start(seed uint64, main func()) *hooks.SimProcess {
	p := &hooks.SimProcess{PID: 1, Random: seed, Locals: map[any]any{}}
	go func() {
		rt.Enter(p)
		main()
	}()
	return p
}

var (
	sharedV1 = oldrand.New(oldrand.NewSource(time.Now().UnixNano()))
	sharedV2 = rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
)

func TestEverySourceOfRandomnessFollowsTheSeed(t *testing.T) {
	large := map[int]bool{}
	for i := range 100 {
		large[i] = true
	}
	for name, source := range map[string]func(id int) any{
		"goroutine order": func(id int) any { return id },
		"math/rand":       func(int) any { return oldrand.Int() },
		"math/rand/v2":    func(int) any { return rand.Int() },
		"crypto/rand":     func(int) any { return crand.Text() },
		"own generators":  func(int) any { return [2]int{sharedV1.Int(), sharedV2.Int()} },
		"map order": func(int) (first any) {
			for first = range large {
				break
			}
			return first
		},
		"select and timers": func(int) any {
			select {
			case <-time.After(time.Second):
				return 1
			case <-time.After(time.Second):
				return 2
			}
		},
	} {
		trace := func(seed uint64) string {
			var values []any
			simulate(t, seed, func() {
				start(seed, func() {
					for id := range 30 {
						go func() {
							value := source(id)
							values = append(values, value)
						}()
					}
					runtime.GC()
				})
				time.Sleep(time.Minute)
			})
			return fmt.Sprint(values)
		}
		trace(0) // fills caches
		first := trace(1)
		for range 20 {
			if again := trace(1); again != first {
				t.Fatalf("%s: one seed gave\n%s\n%s", name, first, again)
			}
		}
		if trace(2) == first {
			t.Errorf("%s ignores the seed", name)
		}
	}
}

func TestKillRunsNoCodeAndLeavesNoGoroutine(t *testing.T) {
	var shared sync.RWMutex // as a package variable, which parallel simulations share
	for worker := range 4 {
		t.Run(fmt.Sprint(worker), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(200) {
				simulate(t, seed, func() { killBlockedGoroutines(t, &shared) })
			}
		})
	}
}

func killBlockedGoroutines(t *testing.T, shared *sync.RWMutex) {
	messages, group, cond := make(chan *int), new(sync.WaitGroup), sync.NewCond(new(sync.Mutex))
	group.Add(1)
	survived := false
	start(1, func() { group.Wait(); survived = true })
	p := start(1, func() {
		time.AfterFunc(time.Hour, func() { t.Error("a timer fired") })
		for _, block := range []func(){
			func() { <-messages },
			func() { make(chan *int) <- new(int) },
			func() { time.Sleep(time.Hour) },
			func() { shared.Lock(); select {} },
			func() { shared.RLock(); select {} },
			func() { cond.L.Lock(); cond.Wait() },
			group.Wait,
			func() {
				select {
				case <-messages:
				case <-time.Tick(time.Hour):
				}
			},
			func() {
				next, _ := iter.Pull(func(func(int) bool) { select {} })
				next()
			},
		} {
			go func() {
				defer t.Error("a deferred function ran")
				block()
			}()
		}
	})
	time.Sleep(time.Second)
	if blocked := rt.Blocked(p, true); len(blocked) != 11 {
		t.Errorf("%d goroutines are blocked, want 10 and a timer", len(blocked))
	}
	rt.Kill(p)
	synctest.Wait()
	select {
	case messages <- nil:
		t.Error("a dead goroutine received a message")
	default:
	}
	cond.Broadcast()
	group.Done()
	if time.Sleep(2 * time.Hour); !survived {
		t.Error("a waiter of another process was lost")
	}
}

func TestAFrozenProcessComputesNothing(t *testing.T) {
	simulate(t, 1, func() {
		ctx, cancel := context.WithCancel(context.Background())
		steps := 0
		p := start(1, func() {
			context.AfterFunc(ctx, func() { steps++ })
			time.Sleep(time.Second)
			steps++
		})
		synctest.Wait()
		p.Frozen = true
		cancel()
		time.Sleep(time.Minute)
		frozen := steps
		p.Frozen = false
		if synctest.Wait(); frozen != 0 || steps != 2 {
			t.Errorf("%d steps while frozen, %d in all", frozen, steps)
		}
	})
}

func TestOutsideHasRealTime(t *testing.T) {
	simulate(t, 1, func() {
		var outside time.Time
		before := time.Now()
		rt.Outside(func() {
			time.Sleep(time.Millisecond)
			outside = time.Now()
		})
		if outside.Year() == before.Year() || time.Since(before) != 0 {
			t.Errorf("inside %v, then %v; outside %v", before, time.Now(), outside)
		}
	})
}
