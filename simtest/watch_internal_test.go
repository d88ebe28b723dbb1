package simtest

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/runtime/bubble"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestATaskThatWaitsForSomethingElseIsFound(t *testing.T) {
	w, err := sim.New(sim.Config{})
	if err != nil {
		t.Fatal(err)
	}
	elsewhere, over := make(chan struct{}), make(chan struct{})
	w.Add("parked", func(ctx context.Context, p *sim.Process) error { return p.Sleep(ctx, time.Hour) })
	w.Add("waiting", func(context.Context, *sim.Process) error {
		<-elsewhere
		return nil
	})
	go func() {
		defer close(over)
		w.Run()
	}()
	where := blocked(over, 20*time.Millisecond)
	close(elsewhere)
	<-over
	if !strings.HasPrefix(where, "[chan receive]\n") || !strings.Contains(where, "TestATaskThatWaitsForSomethingElseIsFound") || strings.Contains(where, "p.Sleep") {
		t.Errorf("found %q", where)
	}
	if where := blocked(over, 20*time.Millisecond); where != "" {
		t.Errorf("nothing runs, and %q was found", where)
	}
}

// TestWhoeverWaitsForAMutexIsFound has two goroutines that want the same mutex, and the one
// that has it sleeps.
func TestWhoeverWaitsForAMutexIsFound(t *testing.T) {
	var mutex sync.Mutex
	var shared sync.RWMutex
	for want, wait := range map[string]func(){
		"[sync.Mutex.Lock]\n":    func() { mutex.Lock(); defer mutex.Unlock() },
		"[sync.RWMutex.RLock]\n": func() { shared.RLock(); defer shared.RUnlock() },
	} {
		mutex.Lock()
		shared.Lock()
		over := make(chan struct{})
		go func() {
			defer close(over)
			bubble.Run(wait)
		}()
		where := blocked(over, 20*time.Millisecond)
		mutex.Unlock()
		shared.Unlock()
		<-over
		if !strings.HasPrefix(where, want) || !strings.Contains(advice(where), "waits for a mutex") {
			t.Errorf("want %q: found %q, and the advice is %q", want, where, advice(where))
		}
	}
	for where, want := range map[string]string{"[IO wait]\n": "p.Mongo", "[chan send]\n": "variable of a package"} {
		if said := advice(where); !strings.Contains(said, want) {
			t.Errorf("the advice for %q is %q", where, said)
		}
	}
}

// TestWhoeverNeverWaitsIsFound has code that asks again and again whether something is over.
func TestWhoeverNeverWaitsIsFound(t *testing.T) {
	var stop atomic.Bool
	over := make(chan struct{})
	go func() {
		defer close(over)
		bubble.Run(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}()
	where := blocked(over, 20*time.Millisecond)
	stop.Store(true)
	<-over
	if !strings.HasPrefix(where, "[running]\n") || !strings.Contains(where, "TestWhoeverNeverWaitsIsFound") || !strings.Contains(advice(where), "without a pause") {
		t.Errorf("found %q", where)
	}
}
