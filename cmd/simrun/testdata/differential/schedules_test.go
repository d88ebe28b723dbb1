package differential

// These tests depend on which goroutine runs when.

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func loseUpdate(n *atomic.Int32) {
	old := n.Load()
	n.Store(old + 1)
}

func addOne(n *atomic.Int32) { n.Add(1) }

func addTwice(add func(*atomic.Int32)) int32 {
	var n atomic.Int32
	var adders sync.WaitGroup
	adders.Go(func() { add(&n) })
	adders.Go(func() { add(&n) })
	adders.Wait()
	return n.Load()
}

func TestFlakyTwoAdds(t *testing.T) {
	if addTwice(loseUpdate) != 2 {
		t.Fatal("an update is lost")
	}
}

func TestSoundTwoAdds(t *testing.T) {
	if addTwice(addOne) != 2 {
		t.Fatal("an update is lost")
	}
}

// pollForTwo polls so often that a failing run has millions of ticks on an ideal machine.
func pollForTwo(add func(*atomic.Int32), limit <-chan time.Time) bool {
	var n atomic.Int32
	go add(&n)
	go add(&n)
	ticks := time.NewTicker(time.Microsecond)
	defer ticks.Stop()
	for n.Load() != 2 {
		select {
		case <-limit:
			return false
		case <-ticks.C:
		}
	}
	return true
}

func TestFlakyPoll(t *testing.T) {
	if !pollForTwo(loseUpdate, time.After(10*time.Second)) {
		t.Fatal("it gave up waiting")
	}
}

func TestSoundPoll(t *testing.T) {
	if !pollForTwo(addOne, nil) {
		t.Fatal("it gave up waiting")
	}
}

func TestFlakyYield(t *testing.T) {
	var closed atomic.Bool
	go func() {
		runtime.Gosched()
		closed.Store(true)
	}()
	if closed.Load() {
		t.Fatal("the peer has closed first")
	}
}

func TestSoundYield(t *testing.T) {
	var closed atomic.Bool
	go func() { closed.Store(true) }()
	for !closed.Load() {
		runtime.Gosched()
	}
}

func TestFlakyLateStart(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "spool")
	go os.Mkdir(folder, 0o700)
	time.Sleep(2 * time.Millisecond)
	if _, err := os.Stat(folder); err != nil {
		t.Fatal("the folder is missing")
	}
}

func TestSoundLateStart(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "spool")
	made := make(chan error)
	go func() { made <- os.Mkdir(folder, 0o700) }()
	must(t, <-made)
	if _, err := os.Stat(folder); err != nil {
		t.Fatal("the folder is missing")
	}
}

// served returns a server whose reply a client has just had.
func served(t *testing.T) *http.Server {
	listener := listen(t, "127.0.0.1:0")
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	t.Cleanup(func() { _ = server.Close() })
	go server.Serve(listener)
	client := &http.Client{Transport: &http.Transport{}}
	reply, err := client.Get("http://" + listener.Addr().String())
	must(t, err)
	must(t, reply.Body.Close())
	return server
}

func TestFlakyShutdown(t *testing.T) {
	if err := served(t).Shutdown(cancelled()); err != nil {
		t.Fatal("the connection is not idle yet")
	}
}

func TestSoundShutdown(t *testing.T) {
	if err := served(t).Shutdown(context.Background()); err != nil {
		t.Fatal("the connection is not idle yet")
	}
}

func listen(t *testing.T, address string) net.Listener {
	listener, err := net.Listen("tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
