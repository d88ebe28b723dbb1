package causes

import (
	"runtime"
	"sync/atomic"
	"testing"
)

func TestRelay(t *testing.T) {
	var count atomic.Int32
	events, other := make(chan int, 1), make(chan struct{})
	defer close(events)
	go Relay(events, &count)
	runtime.Gosched()
	events <- 1
	go close(other)
	if <-other; count.Load() != 1 {
		t.Error("not counted yet")
	}
}

func TestRelayUnbuffered(t *testing.T) {
	var count atomic.Int32
	events := make(chan int)
	defer close(events)
	go Relay(events, &count)
	if events <- 1; count.Load() != 1 {
		t.Error("not counted yet")
	}
}

func TestBlockedCallback(*testing.T) {
	var late atomic.Bool
	go func() { late.Store(true) }()
	Await(func() {
		if !late.Load() {
			<-make(chan int)
		}
	})
}

func TestBranch(t *testing.T) {
	var pipe Pipe
	go pipe.WriteAndClose(1)
	for more := true; more; runtime.Gosched() {
		var data []int
		if data, more = pipe.Read(); len(data) > 0 {
			return
		}
	}
	t.Error("the data is lost")
}
