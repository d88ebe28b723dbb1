// Package hiding has tests in which one failure could hide another.
package hiding

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestKnownAndNew has a file that accepts its first failure.
func TestKnownAndNew(t *testing.T) {
	t.Error("a known bug")
	t.Error("a new bug")
}

// TestTwoMargins has a narrow margin at its start, and a wider one at its end.
func TestTwoMargins(t *testing.T) {
	var written atomic.Bool
	ready := make(chan struct{})
	go func() {
		close(ready)
		written.Store(true)
	}()
	select {
	case <-ready:
	case <-time.After(10 * time.Millisecond):
		t.Fatal("the worker has not started")
	}
	time.Sleep(30 * time.Millisecond)
	if !written.Load() {
		t.Fatal("the report is not written")
	}
}

// TestKnownRace has a kept plan, and a file that accepts the failure of that plan.
func TestKnownRace(t *testing.T) {
	var mutex sync.Mutex
	ready, done := false, make(chan bool, 1)
	go func() {
		done <- true
		mutex.Lock()
		ready = true
		mutex.Unlock()
	}()
	<-done
	mutex.Lock()
	defer mutex.Unlock()
	if !ready {
		t.Fatal("not ready")
	}
}
