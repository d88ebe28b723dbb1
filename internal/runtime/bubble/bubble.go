// Package bubble is where ordinary Go code lives beside a simulated world: a bubble of
// testing/synctest, in which time passes only when all goroutines wait.
//
// Two kinds of code share it. The world has one scheduler, and decides everything. Ordinary code
// has goroutines, timers and channels as it likes; when it wants something of the world it asks,
// and waits for the answer. The two never run at the same time: the scheduler lets ordinary
// goroutines go on one after the other, and waits until all of them rest.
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

// Run runs a function in a bubble of its own, and returns when it has returned; panics and
// runtime.Goexit come through. Goroutines that it leaves behind, and that wait for something that
// never comes, stay where they are: Go cannot end them.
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
	go func() { // which synctest.Test ends if the race detector has found something
		defer close(ended)
		defer func() {
			if value := recover(); value != nil && !returned { // otherwise it is about what is left behind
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

// Bubble is what the scheduler of one world sees of the ordinary code. It is made, and used, inside
// the bubble.
type Bubble struct {
	began  time.Time
	asked  chan struct{} // has a token while there are requests
	mutex  sync.Mutex
	turn   bool // a task of the world has it
	wanted []*request
	lives  []*Life
	again  chan *Life // those that ask again when the run is over
}

// request is something that a goroutine wants of the world.
type request struct {
	life    *Life
	who     string
	order   func() string
	take    func()
	arrives time.Duration
}

// New returns a bubble whose clock begins now.
func New() *Bubble {
	return &Bubble{began: time.Now(), asked: make(chan struct{}, 1), again: make(chan *Life)}
}

// Now is the time since the beginning.
func (b *Bubble) Now() time.Duration { return time.Since(b.began) }

// LetGoOn lets one of the life's goroutines go on, and waits until all of them wait for something.
// The clock moves on by the time, which is more than nothing: timers that two processes set one
// after the other then fire one after the other, and not at once, where nobody knows who is first.
func (b *Bubble) LetGoOn(life *Life, answer func(), took time.Duration) {
	b.mutex.Lock() // shows every goroutine what the scheduler has done: see Meet
	life.wentOn = b.Now()
	b.mutex.Unlock()
	answer() // it may ask for the next thing before this returns
	time.Sleep(took)
	synctest.Wait()
}

// grid is how long requests are under way that come after a pause: they arrive a multiple of it
// after their goroutines went on the last time. Libraries, MongoDB's driver among them, wait for
// random times before they try again; of those that are shorter, nothing can be seen.
const grid = 10 * time.Millisecond

// Pass lets time pass until then, until a request arrives, or until ordinary code has ended one of
// the contexts. Now tells when that was.
func (b *Bubble) Pass(until time.Duration, contexts ...context.Context) {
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
		case <-b.asked: // look again when it arrives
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
	for _, r := range b.wanted {
		latest = min(latest, r.arrives)
	}
	return latest
}

// arrival is when a request arrives that a goroutine of the life makes now.
func (l *Life) arrival(who string, now time.Duration) time.Duration {
	paused := now - l.wentOn
	until, own := l.hesitating[who]
	if !own {
		until = l.hesitates
	}
	if paused > 0 && now < until {
		return until
	}
	return l.wentOn + (paused+grid-1)/grid*grid
}

// Leave lets all goroutines come to their end when the run is over, those of the dead, too. One
// life after the other hears the cause, and is refused whatever it asks for. Those who ask again
// later hear errors for a while, and then end there. One who sleeps longer than longest is left
// behind.
func (b *Bubble) Leave(cause error, longest time.Duration) {
	synctest.Wait()
	for _, life := range b.lives {
		b.refuse(life, cause)
	}
	b.refuseAgain(cause, longest)
	for _, life := range b.lives {
		life.refused.Store(mostRefused)
	}
	b.refuseAgain(cause, longest)
}

// refuse gives a life its turn: it is refused whatever it asks for until its goroutines rest.
func (b *Bubble) refuse(life *Life, cause error) {
	b.LetGoOn(life, func() {
		close(life.turn)
		life.cancel(cause)
	}, time.Microsecond)
	b.mutex.Lock()
	defer b.mutex.Unlock()
	life.turn = make(chan struct{})
}

// refuseAgain gives turns to those who ask again. Goroutines of two processes that wake up at the
// same time would otherwise use variables of the world at the same time, which they never did in
// the run.
func (b *Bubble) refuseAgain(cause error, within time.Duration) {
	over := time.After(within)
	for {
		select {
		case life := <-b.again:
			b.refuse(life, cause)
		case <-over:
			synctest.Wait()
			return
		}
	}
}

// Take takes in the requests that have come, in an order that does not depend on how Go schedules
// goroutines: by process, and then by what is wanted.
func (b *Bubble) Take() {
	select {
	case <-b.asked:
	default:
	}
	b.mutex.Lock()
	now, wanted, later := b.Now(), []*request(nil), []*request(nil)
	for _, r := range b.wanted {
		if r.arrives <= now {
			wanted = append(wanted, r)
		} else {
			later = append(later, r)
		}
	}
	b.wanted = later
	b.mutex.Unlock()
	if len(wanted) > 1 {
		slices.SortStableFunc(wanted, func(a, b *request) int {
			return cmp.Or(cmp.Compare(a.life.number, b.life.number), cmp.Compare(a.order(), b.order()))
		})
	}
	for _, r := range wanted {
		r.take()
	}
}

// Meet is called by an ordinary goroutine before it looks at the world: it sees what the scheduler
// has done until it went to rest. It tells whether a task of the world has its turn, which those
// of a process that has just died may still ask.
func (b *Bubble) Meet() (turn bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.turn
}

// Give notes whether a task of the world has its turn.
func (b *Bubble) Give(turn bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.turn = turn
}

func (b *Bubble) ask(r *request) {
	b.mutex.Lock()
	r.arrives = r.life.arrival(r.who, b.Now())
	b.wanted = append(b.wanted, r)
	b.mutex.Unlock()
	select {
	case b.asked <- struct{}{}:
	default:
	}
}

// Life is one life of a process, as its ordinary goroutines see it.
type Life struct {
	bubble    *Bubble
	number    int
	over      chan struct{} // closed when the process dies
	left      chan struct{} // closed when the run is over
	turn      chan struct{} // closed while it is refused what it asks for; the first one is left
	refused   atomic.Int64  // what was asked for since
	wentOn    time.Duration // when one of its goroutines was let go on last
	hesitates time.Duration // until when one of them may wait for a random time
	// the same for those of whom it is known which they are; looked up only
	hesitating map[string]time.Duration
	// Context is done when the process is told to end, and when the run is over.
	Context context.Context
	cancel  context.CancelCauseFunc
}

// NewLife returns a life of the process with the number.
func (b *Bubble) NewLife(number int) *Life {
	l := &Life{bubble: b, number: number, over: make(chan struct{}), left: make(chan struct{})}
	l.turn = l.left
	l.Context, l.cancel = context.WithCancelCause(context.Background())
	b.lives = append(b.lives, l)
	return l
}

// Hesitate says that a goroutine will wait for a random time, up to half of this, before it asks
// again, as who or as somebody else. What it asks for arrives at the end of the whole. So does what
// others ask for meanwhile who do not hesitate themselves, or at the end of an earlier one that is
// long enough.
func (l *Life) Hesitate(who string, most time.Duration) {
	l.bubble.mutex.Lock()
	defer l.bubble.mutex.Unlock()
	now := l.bubble.Now()
	maps.DeleteFunc(l.hesitating, func(_ string, until time.Duration) bool { return until <= now })
	if l.hesitating == nil {
		l.hesitating = map[string]time.Duration{}
	}
	l.hesitating[who] = now + most
	if l.hesitates-now < most/2 {
		l.hesitates = now + most
	}
}

// Stop tells the process to end, as SIGTERM does.
func (l *Life) Stop(cause error) { l.cancel(cause) }

// End ends the life. Goroutines that ask the world for something, now or later, stand still there
// until the run is over: a crash runs no deferred functions, and wakes nobody who waits for a
// result. The world calls it once.
func (l *Life) End() { close(l.over) }

// Ended is how a function ended that Start has begun.
type Ended struct {
	Panic any // nil unless it panicked
	// Where says where it panicked.
	Where string
	// Exited says that it ended its goroutine, as t.FailNow does.
	Exited bool
}

// Start runs a function on a goroutine of its own. The scheduler is told when it has ended; where
// names the place of a panic.
func (l *Life) Start(run func(), where func() string, ended func(Ended)) {
	go func() {
		how := Ended{Exited: true}
		defer func() {
			if value := recover(); value != nil {
				how = Ended{Panic: value, Where: where()}
			}
			l.Post(func() { ended(how) })
		}()
		run()
		how.Exited = false
	}()
}

// Post hands a function to the scheduler, and does not wait for it.
func (l *Life) Post(take func()) {
	l.bubble.ask(&request{life: l, order: func() string { return "" }, take: take})
}

// ErrLeft refuses what goroutines ask for when the run is over.
var ErrLeft = errors.New("bubble: the run is over")

// mostRefused is how often the goroutines of a life may ask again when they were refused. Code that
// gives up is through by then; the rest would go on for ever, and ends without a word.
const mostRefused = 100

// Ask hands something to the scheduler, which calls take in its own time, and waits until take's
// argument is called. It returns early with the cause when ctx is done; what was asked for goes on.
// order sorts what is asked for at the same moment. The dead wait as in Check.
func (l *Life) Ask(ctx context.Context, who string, order func() string, take func(answer func())) error {
	if err := l.Check(); err != nil {
		return err
	}
	answered := make(chan struct{})
	l.bubble.ask(&request{life: l, who: who, order: order, take: func() { take(func() { close(answered) }) }})
	select {
	case <-answered:
	case <-l.left:
		return ErrLeft
	case <-ctx.Done():
		if err := l.Check(); err != nil {
			return err
		}
		return context.Cause(ctx)
	}
	return l.Check()
}

// Check returns at once as long as the process lives. Those of a dead one wait until the run is
// over, and are told ErrLeft.
func (l *Life) Check() error {
	select {
	case <-l.left:
		return l.askAgain()
	default:
	}
	select {
	case <-l.over:
		<-l.left
		return ErrLeft
	default:
		return nil
	}
}

// askAgain waits until it is the life's turn to be refused.
func (l *Life) askAgain() error {
	l.bubble.mutex.Lock()
	turn := l.turn
	l.bubble.mutex.Unlock()
	select {
	case <-turn:
	case l.bubble.again <- l:
		<-turn
	}
	if l.refused.Add(1) > mostRefused {
		runtime.Goexit()
	}
	return ErrLeft
}
