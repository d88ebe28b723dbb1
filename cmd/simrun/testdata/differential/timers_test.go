package differential

// These tests assume that a timer is on time.

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestFlakyTimedSleep(t *testing.T) {
	began := time.Now()
	time.Sleep(time.Millisecond)
	if time.Since(began) > 3*time.Millisecond {
		t.Fatal("it has overslept")
	}
}

func TestFlakyTickCount(t *testing.T) {
	ticks := time.NewTicker(time.Millisecond)
	defer ticks.Stop()
	end := time.After(5 * time.Millisecond)
	for count := 0; count < 3; count++ {
		select {
		case <-ticks.C:
		case <-end:
			t.Fatal("ticks were dropped")
		}
	}
}

func TestFlakyCountedPolls(t *testing.T) {
	var done atomic.Bool
	go done.Store(true)
	for tries := 0; !done.Load(); tries++ {
		if tries == 300 {
			t.Fatal("it gave up")
		}
		time.Sleep(time.Millisecond)
	}
}
