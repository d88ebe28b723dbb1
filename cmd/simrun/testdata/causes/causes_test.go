package causes

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func addPaced(t *testing.T, count int, gap time.Duration) {
	m := NewMeter()
	for range count {
		m.Add()
		time.Sleep(gap)
	}
	if total := m.Close(); total != count {
		t.Errorf("%d of %d", total, count)
	}
}

// The sleeps only pace the input, so their failure is not one of timing.
func TestPaced(t *testing.T) { addPaced(t, 10, 730*time.Microsecond) }

func TestBusy(t *testing.T) { addPaced(t, 500_000, 0) } // outlasts a real tick on a fast machine

func TestRows(t *testing.T) {
	for _, row := range []string{"atomic", "torn"} {
		t.Run(row, func(t *testing.T) {
			var n atomic.Int32
			var group sync.WaitGroup
			for range 2 {
				group.Go(func() {
					if row == "torn" {
						n.Store(n.Load() + 1)
					} else {
						n.Add(1)
					}
				})
			}
			if group.Wait(); n.Load() != 2 {
				t.Error("```\nlost")
			}
		})
	}
}

func TestTimingOfALease(t *testing.T) {
	go func() {}()
	if !NewLease(300 * time.Millisecond).Held() {
		t.Error("\nexpired")
	}
}

func TestTimingOfAJob(*testing.T) {
	ran, stop := make(chan struct{}), make(chan struct{})
	go Repeat(func() { close(ran) }, stop)
	<-ran
	close(stop)
}

func TestTimingOfALoggedJob(*testing.T) {
	ran, stop := make(chan struct{}), make(chan struct{})
	go RepeatAndLog(func() { close(ran) }, stop)
	<-ran
	close(stop)
}

func TestTimingOfASleep(*testing.T) {
	var listens atomic.Bool
	events := make(chan int, 1)
	go func() { listens.Store(true) }()
	if time.Sleep(2 * time.Second); listens.Load() {
		events <- 1
	}
	<-events
}

func TestTimingWithAPrint(t *testing.T) {
	var done atomic.Bool
	go func() { done.Store(true) }()
	if time.Sleep(4 * time.Second); !done.Load() {
		fmt.Println("still working")
		t.FailNow()
	}
}

func TestPolling(*testing.T) {
	var stop atomic.Bool
	stopped := make(chan struct{})
	go func() {
		for !stop.Load() {
		}
		close(stopped)
	}()
	time.Sleep(time.Millisecond)
	stop.Store(true)
	<-stopped
}

func TestOneGoroutine(*testing.T) {
	var mutex sync.Mutex
	count := 0
	for range 3_000_000 {
		mutex.Lock()
		count++
		mutex.Unlock()
	}
}

func Example() {
	fmt.Println(1)
	// Output: 1
}
