package host

import (
	"context"
	"runtime"
	"runtime/pprof"
	"sync"
	"time"

	"github.com/google/uuid"
)

// Options configure a [Real] host. The zero value is what production uses.
type Options struct {
	// Now replaces the wall clock; nil means time.Now. Timers and Monotonic are not affected.
	Now func() time.Time
	// NewID replaces the source of ids; nil means random UUIDv7.
	NewID func() string
}

// Real is the production host. Tasks are goroutines, the clocks are the machine's, and the turn is
// a FIFO lock.
//
// Callers of Go, Sleep, GiveWay and a Signal's methods must hold the turn; releasing a free turn
// panics. Callers of Enter and Wait must not hold it, or they deadlock.
type Real struct {
	now        func() time.Time
	newID      func() string
	start      time.Time
	suspension *suspendMeter
	turn       turn
	tasks      sync.WaitGroup
}

var _ Host = (*Real)(nil)

// New returns a host without tasks, whose turn is free.
func New(options Options) *Real {
	h := &Real{now: options.Now, newID: options.NewID, start: time.Now(), suspension: newSuspendMeter(suspended)}
	if h.now == nil {
		h.now = time.Now
	}
	if h.newID == nil {
		h.newID = newUUID
	}
	return h
}

// newUUID returns IDs that increase within this process, which makes them good index keys. It
// panics if the system has no source of randomness, since duplicate IDs would be worse.
func newUUID() string { return uuid.Must(uuid.NewV7()).String() }

// Now returns the wall clock.
func (h *Real) Now() time.Time { return h.now() }

// Monotonic returns the time since New. On Linux it includes time during which the machine was
// suspended, so that a resumed worker knows how old its leases are. On other systems it is Go's
// monotonic clock, which may stop during a suspension.
func (h *Real) Monotonic() time.Duration {
	now := time.Now()
	return now.Sub(h.start) + h.suspension.at(now)
}

// NewID returns a new UUIDv7.
func (h *Real) NewID() string { return h.newID() }

// Go starts a task on its own goroutine. The task queues for the turn before Go returns, so tasks
// begin in the order in which they were started. The name becomes the goroutine's profiler label
// "task". A panic in the task is not recovered: the turn is released and the program ends, as for
// any goroutine.
func (h *Real) Go(name string, task func()) {
	first := h.turn.enqueue()
	labels := pprof.WithLabels(context.Background(), pprof.Labels("task", name))
	h.tasks.Go(func() {
		pprof.SetGoroutineLabels(labels)
		<-first.granted
		defer h.turn.release()
		task()
	})
}

// Wait blocks until all tasks have ended, including those that they start. The caller must not hold
// the turn. As with a sync.WaitGroup, a first task must not be started concurrently.
func (h *Real) Wait() { h.tasks.Wait() }

// Sleep yields the turn for at least the duration, and also yields if that is zero or negative.
// When ctx is done it returns context.Cause(ctx) as soon as it has reacquired the turn.
func (h *Real) Sleep(ctx context.Context, duration time.Duration) error {
	h.turn.release()
	defer h.turn.acquire()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if duration <= 0 {
		runtime.Gosched() // lets tasks that were just woken queue for the turn
		return nil
	}
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// GiveWay runs the function without the turn. It reacquires the turn even after a panic or
// runtime.Goexit.
func (h *Real) GiveWay(outside func()) {
	h.turn.release()
	defer h.turn.acquire()
	outside()
}

// Enter runs the function with the turn. It releases the turn even after a panic or runtime.Goexit.
func (h *Real) Enter(inside func()) {
	h.turn.acquire()
	defer h.turn.release()
	inside()
}

// NewSignal returns a Signal whose waiters wait for this host's turn.
func (h *Real) NewSignal() Signal { return &signal{host: h} }

// signal needs no lock, since only the holder of the turn accesses it.
type signal struct {
	host *Real
	next chan struct{} // closed by the next Broadcast; nil without waiters
}

// Wait registers before it yields the turn, so it cannot miss a Broadcast. A Broadcast after the
// timeout, but before the waiter has reacquired the turn, still counts.
func (s *signal) Wait(ctx context.Context, timeout time.Duration) bool {
	if s.next == nil {
		s.next = make(chan struct{})
	}
	next := s.next
	s.host.GiveWay(func() { s.host.await(ctx, next, timeout) })
	select {
	case <-next:
		return true
	default:
		return false
	}
}

// maxTimer bounds how long a wait takes to notice that the machine was suspended. Go's timers stop
// during a suspension, but leases keep expiring.
const maxTimer = time.Second

// await returns when the channel is closed, ctx is done, or the timeout has passed, if it is not
// negative.
func (h *Real) await(ctx context.Context, closed <-chan struct{}, timeout time.Duration) {
	if timeout < 0 {
		select {
		case <-closed:
		case <-ctx.Done():
		}
		return
	}
	timer := time.NewTimer(min(timeout, maxTimer))
	defer timer.Stop()
	for until := h.Monotonic() + timeout; ; {
		select {
		case <-closed:
			return
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		left := until - h.Monotonic()
		if left <= 0 {
			return
		}
		timer.Reset(min(left, maxTimer))
	}
}

func (s *signal) Broadcast() {
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
