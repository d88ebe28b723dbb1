// Package bubble runs user code next to a simulated world, in a testing/synctest bubble where time
// advances only when all goroutines are blocked.
//
// The world has one scheduler, which makes every decision. User code has its own goroutines, timers
// and channels; to interact with the world it submits a request and blocks. The two never run at
// the same time: the scheduler resumes user goroutines one by one, and waits until all are blocked
// again.
package bubble

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Run runs a function in a new bubble and waits for it. Panics and runtime.Goexit propagate.
// Goroutines that are blocked forever leak, because Go cannot kill them.
func Run(run func()) {
	returned, panicked := false, any(nil)
	inside := func() {
		defer func() {
			if !returned {
				panicked = recover()
			}
		}()
		run()
		returned = true
	}
	ended := make(chan struct{})
	go func() { // synctest.Test exits this goroutine if the race detector fired
		defer close(ended)
		defer func() {
			// After a normal return, the panic only reports leaked goroutines.
			if value := recover(); value != nil && !returned {
				panicked = value
			}
		}()
		synctest.Test(&testing.T{}, func(*testing.T) {
			over := make(chan struct{})
			go func() {
				defer close(over)
				inside()
			}()
			<-over
		})
	}()
	<-ended
	switch {
	case panicked != nil:
		panic(panicked)
	case !returned:
		runtime.Goexit()
	}
}

// Bubble is one scheduler's view of user code. It must be created and used inside the bubble.
type Bubble struct {
	// Prompt makes each request arrive at once, without arrivalQuantum.
	Prompt bool

	start        time.Time
	submitted    chan struct{} // holds a token while requests are pending
	mutex        sync.Mutex
	taskRunning  bool // a task of the world is running
	requests     []*request
	incarnations []*Incarnation
	retries      chan *Incarnation // incarnations that make requests after the run
}

// request is work that a user goroutine submits to the scheduler.
type request struct {
	inst      *Incarnation
	caller    string
	order     func() string
	handle    func()
	arrivesAt time.Duration
	prompt    bool
}

// New returns a bubble whose clock begins now.
func New() *Bubble {
	return &Bubble{start: time.Now(), submitted: make(chan struct{}, 1), retries: make(chan *Incarnation)}
}

// Now returns the time since New.
func (b *Bubble) Now() time.Duration { return time.Since(b.start) }

// Resume wakes one of the incarnation's goroutines and waits until all goroutines are blocked. The
// clock advances by latency, which must be positive: timers that two processes set in sequence then
// fire in sequence, instead of racing at the same instant.
func (b *Bubble) Resume(inst *Incarnation, wake func(), latency time.Duration) {
	b.mutex.Lock() // publishes the scheduler's writes to all goroutines; see Sync
	inst.resumedAt = b.Now()
	b.mutex.Unlock()
	wake() // the goroutine may submit its next request before this returns
	time.Sleep(latency)
	synctest.Wait()
}

// arrivalQuantum hides short random sleeps, such as the retry jitter of the MongoDB driver. A
// request arrives at a multiple of it after its process was last resumed.
const arrivalQuantum = 10 * time.Millisecond

// Advance moves the clock until the given time, until a request arrives, or until user code cancels
// one of the contexts. Now returns the time reached.
func (b *Bubble) Advance(until time.Duration, contexts ...context.Context) {
	ended := make(chan struct{}, 1)
	for _, ctx := range contexts {
		defer context.AfterFunc(ctx, func() {
			select {
			case ended <- struct{}{}:
			default:
			}
		})()
	}
	for over := false; !over; {
		next := min(until, b.nextArrival(until))
		wait := next - b.Now()
		if wait <= 0 {
			break
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-b.submitted: // recompute the next arrival
		case <-ended:
			over = true
		}
		timer.Stop()
		synctest.Wait()
	}
	synctest.Wait()
}

func (b *Bubble) nextArrival(latest time.Duration) time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for _, r := range b.requests {
		latest = min(latest, r.arrivesAt)
	}
	return latest
}

// arrival returns when a request submitted now reaches the scheduler.
func (l *Incarnation) arrival(caller string, now time.Duration) time.Duration {
	if l.bubble.Prompt {
		return now
	}
	paused := now - l.resumedAt
	until, own := l.backoffByCaller[caller]
	if !own {
		until = l.backoffUntil
	}
	if paused > 0 && now < until {
		return until
	}
	return l.resumedAt + (paused+arrivalQuantum-1)/arrivalQuantum*arrivalQuantum
}

// Shutdown lets all goroutines exit after the run, including those of dead processes. One
// incarnation at a time, it cancels the context with the cause and rejects every request.
// Goroutines that keep retrying get errors for a while and are then ended. Those that sleep longer
// than maxSleep leak.
func (b *Bubble) Shutdown(cause error, maxSleep time.Duration) {
	synctest.Wait()
	for _, inst := range b.incarnations {
		b.reject(inst, cause)
	}
	b.rejectRetries(cause, maxSleep)
	for _, inst := range b.incarnations {
		inst.rejected.Store(maxRejections)
	}
	b.rejectRetries(cause, maxSleep)
}

// reject fails the incarnation's requests until all its goroutines are blocked.
func (b *Bubble) reject(inst *Incarnation, cause error) {
	b.Resume(inst, func() {
		close(inst.rejecting)
		inst.cancel(cause)
	}, time.Microsecond)
	b.mutex.Lock()
	defer b.mutex.Unlock()
	inst.rejecting = make(chan struct{})
}

// rejectRetries serves retrying incarnations one at a time. Otherwise goroutines of two processes
// that wake at the same instant would race on the world's state, which never happens during the
// run.
func (b *Bubble) rejectRetries(cause error, within time.Duration) {
	over := time.After(within)
	for {
		select {
		case inst := <-b.retries:
			b.reject(inst, cause)
		case <-over:
			synctest.Wait()
			return
		}
	}
}

// Dispatch handles the requests that have arrived. They are sorted by process and then by order
// key, so the result does not depend on Go's scheduler.
func (b *Bubble) Dispatch() {
	select {
	case <-b.submitted:
	default:
	}
	b.mutex.Lock()
	now, requests, later := b.Now(), []*request(nil), []*request(nil)
	for _, r := range b.requests {
		if r.arrivesAt <= now {
			requests = append(requests, r)
		} else {
			later = append(later, r)
		}
	}
	b.requests = later
	b.mutex.Unlock()
	if len(requests) > 1 {
		slices.SortStableFunc(requests, func(a, b *request) int {
			return cmp.Or(cmp.Compare(a.inst.number, b.inst.number), cmp.Compare(a.order(), b.order()))
		})
	}
	for _, r := range requests {
		r.handle()
	}
}

// Sync makes the scheduler's writes visible to the calling user goroutine, which must call it
// before it reads the world. It reports whether a task is running; the goroutines of a process that
// has just died may still call it then.
func (b *Bubble) Sync() (taskRunning bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.taskRunning
}

// SetTaskRunning records whether a task of the world is running.
func (b *Bubble) SetTaskRunning(running bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.taskRunning = running
}

func (b *Bubble) submit(r *request) {
	b.mutex.Lock()
	r.arrivesAt = b.Now()
	if !r.prompt {
		r.arrivesAt = r.inst.arrival(r.caller, r.arrivesAt)
	}
	b.requests = append(b.requests, r)
	b.mutex.Unlock()
	select {
	case b.submitted <- struct{}{}:
	default:
	}
}

// Incarnation holds the user goroutines of a process from one start to the following death.
type Incarnation struct {
	bubble       *Bubble
	number       int
	dead         chan struct{} // closed when the process dies
	runOver      chan struct{} // closed when the run is over
	rejecting    chan struct{} // closed while requests are rejected; initially runOver
	rejected     atomic.Int64  // requests rejected since the run ended
	resumedAt    time.Duration // when one of its goroutines was last resumed
	backoffUntil time.Duration // end of the window for a random backoff
	// the same window, for callers that are identified
	backoffByCaller map[string]time.Duration
	// Context is cancelled when the process is asked to stop, and when the run is over.
	Context context.Context
	cancel  context.CancelCauseFunc
}

// NewIncarnation returns a new incarnation of the process with that number.
func (b *Bubble) NewIncarnation(number int) *Incarnation {
	l := &Incarnation{bubble: b, number: number, dead: make(chan struct{}), runOver: make(chan struct{})}
	l.rejecting = l.runOver
	l.Context, l.cancel = context.WithCancelCause(context.Background())
	b.incarnations = append(b.incarnations, l)
	return l
}

// ExpectBackoff announces that a goroutine will sleep for a random time, up to half the window,
// before its next request. That request arrives at the end of the window, which hides the
// randomness. Requests under another caller ID that has no window of its own arrive then too, or at
// the end of an earlier window that is still long enough.
func (l *Incarnation) ExpectBackoff(caller string, window time.Duration) {
	l.bubble.mutex.Lock()
	defer l.bubble.mutex.Unlock()
	now := l.bubble.Now()
	maps.DeleteFunc(l.backoffByCaller, func(_ string, until time.Duration) bool { return until <= now })
	if l.backoffByCaller == nil {
		l.backoffByCaller = map[string]time.Duration{}
	}
	l.backoffByCaller[caller] = now + window
	if l.backoffUntil-now < window/2 {
		l.backoffUntil = now + window
	}
}

// Stop asks the process to exit, like SIGTERM.
func (l *Incarnation) Stop(cause error) { l.cancel(cause) }

// End marks the incarnation dead. Its pending and future requests block until the run is over,
// because a crash runs no deferred functions and wakes no waiters. The world calls it once.
func (l *Incarnation) End() { close(l.dead) }

// Exit describes how a function passed to Start ended.
type Exit struct {
	Panic any // nil unless it panicked
	// Where is the source location of the panic.
	Where string
	// Exited is set if it called runtime.Goexit, as t.FailNow does.
	Exited bool
}

// Start runs a function on a new goroutine. The scheduler calls ended when it finishes; where
// returns the location of a panic.
func (l *Incarnation) Start(run func(), where func() string, ended func(Exit)) {
	go func() {
		exit := Exit{Exited: true}
		defer func() {
			if value := recover(); value != nil {
				exit = Exit{Panic: value, Where: where()}
			}
			l.Post(func() { ended(exit) })
		}()
		run()
		exit.Exited = false
	}()
}

// Post hands a function to the scheduler, and does not wait for it.
func (l *Incarnation) Post(handle func()) {
	l.bubble.submit(&request{inst: l, order: func() string { return "" }, handle: handle})
}

// PostNow is Post without arrivalQuantum, for a server whose replies take no time.
func (l *Incarnation) PostNow(handle func()) {
	l.bubble.submit(&request{inst: l, order: func() string { return "" }, handle: handle, prompt: true})
}

// ErrRunOver is returned for requests after the run has ended.
var ErrRunOver = errors.New("bubble: the run is over")

// maxRejections limits an incarnation's requests after the run. Code with bounded retries has given
// up by then; the rest would loop forever, so its goroutines are ended silently.
const maxRejections = 100

// Call submits a request and blocks until handle, which the scheduler runs, calls its argument. If
// ctx is done first, Call returns the cause and the request still proceeds. order sorts requests
// that arrive at the same instant. In a dead process it blocks like Check.
func (l *Incarnation) Call(ctx context.Context, caller string, order func() string, handle func(wake func())) error {
	if err := l.Check(); err != nil {
		return err
	}
	done := make(chan struct{})
	l.bubble.submit(&request{inst: l, caller: caller, order: order, handle: func() { handle(func() { close(done) }) }})
	select {
	case <-done:
	case <-l.runOver:
		return ErrRunOver
	case <-ctx.Done():
		if err := l.Check(); err != nil {
			return err
		}
		return context.Cause(ctx)
	}
	return l.Check()
}

// Check returns nil while the process is alive. In a dead process it blocks until the run is over
// and returns ErrRunOver.
func (l *Incarnation) Check() error {
	select {
	case <-l.runOver:
		return l.awaitRejection()
	default:
	}
	select {
	case <-l.dead:
		<-l.runOver
		return ErrRunOver
	default:
		return nil
	}
}

// awaitRejection blocks until Shutdown serves this incarnation.
func (l *Incarnation) awaitRejection() error {
	l.bubble.mutex.Lock()
	rejecting := l.rejecting
	l.bubble.mutex.Unlock()
	select {
	case <-rejecting:
	case l.bubble.retries <- l:
		<-rejecting
	}
	if l.rejected.Add(1) > maxRejections {
		runtime.Goexit()
	}
	return ErrRunOver
}
