package aimed

import (
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// writeLate should return when it has stored the value, but does not wait for that.
func writeLate(cell *atomic.Int64, value int64) {
	var started sync.WaitGroup
	started.Add(1)
	go func() {
		started.Done()
		cell.Store(value)
	}()
	started.Wait()
}

func TestRows(t *testing.T) {
	var cell atomic.Int64
	t.Run("writes", func(*testing.T) { writeLate(&cell, 1) })
	t.Run("reads", func(t *testing.T) {
		cell.Store(2)
		if cell.Load() != 2 {
			t.Error("a sibling has overwritten the cell")
		}
	})
}

var shared atomic.Int64

func TestLeaves(*testing.T) { writeLate(&shared, 1) }

func TestFinds(t *testing.T) {
	shared.Store(2)
	if shared.Load() != 2 {
		t.Error("an earlier test has overwritten the cell")
	}
}

func TestTwoMessages(t *testing.T) {
	var first, second atomic.Int64
	writeLate(&first, 1)
	writeLate(&second, 1)
	if written := first.Load() + second.Load(); written < 2 {
		t.Error([]string{"nothing is written", "a half is written"}[written])
	}
}

func TestLogsLate(t *testing.T) {
	stop := make(chan struct{})
	go func() {
		<-stop
		t.Log("stopped")
	}()
	close(stop)
}

func TestHasItsEvent(t *testing.T) {
	events := make(chan int, 1)
	var sender sync.WaitGroup
	sender.Go(func() { events <- 1 })
	sender.Wait()
	select {
	case <-events:
	case <-time.After(time.Second):
		t.Error("it has timed out")
	}
}

func TestAwaitsItsEvent(t *testing.T) {
	events := make(chan int, 1)
	go func() { events <- 1 }()
	select {
	case <-events:
	case <-time.After(time.Second):
		t.Error("it has timed out")
	}
}

func TestOnlyForReal(t *testing.T) {
	_ = exec.Command("true").Run()
	t.Error("it is \x1b[1mbroken\x1b[0m", os.Getenv("DATABASE"))
}
