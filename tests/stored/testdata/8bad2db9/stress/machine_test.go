package kept

// These tests fail only on the realistic machine, or by what else the seed varies.

import (
	"context"
	"maps"
	"math/rand"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

func TestFaultyMapOrder(t *testing.T) {
	stock := map[string]int{"apples": 1, "pears": 2}
	if slices.Collect(maps.Keys(stock))[0] != "apples" {
		t.Error("the pears come first")
	}
}

func TestFaultyRandomNames(t *testing.T) {
	if one, other := rand.Intn(8), rand.Intn(8); one == other {
		t.Error("two names collide")
	}
}

func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestFaultySelect(t *testing.T) {
	queue := make(chan int, 1)
	select {
	case queue <- 1:
		t.Error("the cancellation was not noticed")
	case <-cancelled().Done():
	}
}

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

func TestFaultyLargeRead(t *testing.T) {
	const size = 256 << 10
	listener := listen(t)
	go func() {
		if conn, err := listener.Accept(); err == nil {
			conn.Write(make([]byte, size))
			conn.Close()
		}
	}()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if n, _ := conn.Read(make([]byte, size)); n != size {
		t.Error("the message is incomplete")
	}
}

// The failure needs a switch inside net/http.
func TestFaultyShutdown(t *testing.T) {
	listener := listen(t)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	defer server.Close()
	go server.Serve(listener)
	client := &http.Client{Transport: &http.Transport{}}
	reply, err := client.Get("http://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	reply.Body.Close()
	if server.Shutdown(cancelled()) != nil {
		t.Error("the connection is not idle yet")
	}
}

func TestTimingNextMonth(t *testing.T) {
	if now := time.Now(); now.AddDate(0, 1, 0).Month() != now.Month()%12+1 {
		t.Error("a month is skipped")
	}
}

func TestTimingLateStart(t *testing.T) {
	var started atomic.Bool
	go started.Store(true)
	time.Sleep(2 * time.Millisecond)
	if !started.Load() {
		t.Error("the worker has not started")
	}
}

func TestSound(t *testing.T) {
	done := make(chan int)
	go func() { done <- 1 }()
	if <-done != 1 {
		t.Error("another value has arrived")
	}
}

func TestSkipped(t *testing.T) { t.Skip("not today") }
