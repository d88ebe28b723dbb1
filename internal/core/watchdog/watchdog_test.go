package watchdog

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestWatchdogFindsBlockedTask(t *testing.T) {
	w, err := sim.New(sim.Config{})
	if err != nil {
		t.Fatal(err)
	}
	elsewhere, done := make(chan struct{}), make(chan struct{})
	w.Add("parked", func(ctx context.Context, p *sim.Process) error { return p.Sleep(ctx, time.Hour) })
	w.Add("waiting", func(context.Context, *sim.Process) error {
		<-elsewhere
		return nil
	})
	go func() {
		defer close(done)
		WithPlanLabels(faults.Plan{}, 1, func() { w.Run() })
	}()
	where := findStuck(done, 20*time.Millisecond, &Clock{})
	close(elsewhere)
	<-done
	if !strings.HasPrefix(where, "[chan receive]\n") || !strings.Contains(where, "TestWatchdogFindsBlockedTask") ||
		strings.Contains(where, "p.Sleep") {
		t.Errorf("found %q", where)
	}
	if where := findStuck(done, 20*time.Millisecond, &Clock{}); where != "" {
		t.Errorf("nothing runs, and %q was found", where)
	}
}

func TestWatchdogFindsMutexWait(t *testing.T) {
	var mutex sync.Mutex
	var shared sync.RWMutex
	for want, wait := range map[string]func(){
		"[sync.Mutex.Lock]\n":    func() { mutex.Lock(); defer mutex.Unlock() },
		"[sync.RWMutex.RLock]\n": func() { shared.RLock(); defer shared.RUnlock() },
	} {
		mutex.Lock()
		shared.Lock()
		done := make(chan struct{})
		go func() {
			defer close(done)
			WithPlanLabels(faults.Plan{}, 1, func() { bubble.Run(wait) })
		}()
		where := findStuck(done, 20*time.Millisecond, &Clock{})
		mutex.Unlock()
		shared.Unlock()
		<-done
		if !strings.HasPrefix(where, want) || !strings.Contains(advice(where, ""), "waits for a mutex") {
			t.Errorf("want %q: found %q, and the advice is %q", want, where, advice(where, ""))
		}
	}
	for where, want := range map[string]string{"[IO wait]\n": "simmongo", "[chan send]\n": "variable of a package"} {
		if got := advice(where, ""); !strings.Contains(got, want) {
			t.Errorf("the advice for %q is %q", where, got)
		}
	}
}

func TestWatchdogFindsBusyLoop(t *testing.T) {
	var stop atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		bubble.Run(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}()
	where := findStuck(done, 20*time.Millisecond, &Clock{})
	stop.Store(true)
	<-done
	if !strings.HasPrefix(where, "[running]\n") || !strings.Contains(where, "TestWatchdogFindsBusyLoop") ||
		!strings.Contains(advice(where, ""), "without a pause") {
		t.Errorf("found %q", where)
	}
}
