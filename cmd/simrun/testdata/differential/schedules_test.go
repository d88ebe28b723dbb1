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

// fillQueue keeps a queue of one item full, without ever blocking, until it is told to stop.
func fillQueue(queue chan<- int, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case queue <- 1:
		default: //lint:ignore SA5004 it is meant to spin
		}
	}
}

// isFullAfter lets a consumer take one item, and polls until it is ready to look at the queue.
func isFullAfter(isReady func(taken bool, queued int) bool) bool {
	queue := make(chan int, 1)
	stop := make(chan struct{})
	defer close(stop)
	var taken atomic.Bool
	go func() {
		<-queue
		taken.Store(true)
	}()
	go fillQueue(queue, stop)
	for !isReady(taken.Load(), len(queue)) {
		time.Sleep(time.Microsecond)
	}
	return len(queue) == 1
}

func TestFlakyBusyProducer(t *testing.T) {
	if !isFullAfter(func(taken bool, _ int) bool { return taken }) {
		t.Fatal("the queue is not full yet")
	}
}

func TestSoundBusyProducer(t *testing.T) {
	if !isFullAfter(func(taken bool, queued int) bool { return taken && queued == 1 }) {
		t.Fatal("the queue is not full yet")
	}
}

// startWorkers starts a pool, any of whose workers can do the one job.
func startWorkers(done *atomic.Bool) *sync.WaitGroup {
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() { done.Store(true) })
	}
	return &workers
}

func TestFlakyWholePool(t *testing.T) {
	var done atomic.Bool
	defer startWorkers(&done).Wait()
	time.Sleep(2 * time.Millisecond)
	if !done.Load() {
		t.Fatal("no worker has done the job")
	}
}

func TestSoundWholePool(t *testing.T) {
	var done atomic.Bool
	startWorkers(&done).Wait()
	if !done.Load() {
		t.Fatal("no worker has done the job")
	}
}

// flushesDuring reports whether a goroutine has flushed by the time that much other work is done.
func flushesDuring(wait func(*sync.WaitGroup)) bool {
	var flushed atomic.Bool
	var flusher sync.WaitGroup
	defer flusher.Wait()
	flusher.Go(func() { flushed.Store(true) })
	var work atomic.Int64
	for range 250_000 {
		work.Add(1)
	}
	wait(&flusher)
	return flushed.Load()
}

func TestFlakyBehindMuchWork(t *testing.T) {
	if !flushesDuring(func(*sync.WaitGroup) {}) {
		t.Fatal("it has not flushed yet")
	}
}

func TestSoundBehindMuchWork(t *testing.T) {
	if !flushesDuring((*sync.WaitGroup).Wait) {
		t.Fatal("it has not flushed yet")
	}
}

// Pauses of its requests add up, but its margin is the whole deadline.
func TestFlakyRequestsInTurn(t *testing.T) {
	deadline := time.After(time.Second)
	for range 8 {
		done := make(chan struct{})
		go func() { close(done) }()
		select {
		case <-done:
		case <-deadline:
			t.Fatal("too late")
		}
	}
}
