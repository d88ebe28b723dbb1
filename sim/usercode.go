package sim

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
)

// userCode is the world's state for ordinary Go code, which has its own goroutines, timers and
// channels. Such code runs while the scheduler waits, one goroutine at a time. A task carries out
// each of its requests, such as a command.
type userCode struct {
	bubble         *bubble.Bubble // nil in a world without user code
	wakes          []wake
	changes        int // counts writes and wakeups, to trigger Config.Always
	checkedChanges int
	busySystems    map[string]bool // external systems that are serving a call
	relays         []*Relay
	relayConns     int // opened so far
}

// wake is a pending wakeup of a user goroutine.
type wake struct {
	inst   *instance
	run    func()
	remote bool // it delivers another system's reply, which takes time
}

// Causes for cancelling the context of a main function passed to World.Go.
var (
	ErrStopped = errors.New("sim: the process is told to stop")
	errKilled  = errors.New("sim: the process was killed")
)

// Go adds a process whose main function is ordinary Go code. The process ends when main returns;
// after an error or a panic it restarts a second later. Its context is cancelled at the end of the
// run. The world must run in a bubble.
func (w *World) Go(name string, main Main) *Process {
	if w.bubble == nil {
		panic(fmt.Sprintf("sim: process %q: World.Go needs a world with Config.InBubble", name))
	}
	return w.Add(name, func(_ context.Context, p *Process) (err error) {
		if inst := p.instance; w.closing { // restarted after the shutdown signal
			w.after(restartDelay, func() {
				if !inst.dead {
					p.close()
				}
			})
		}
		ctx, inst := p.userGoroutines().Context, p.instance
		w.inject(w.current, w.countHit(w.current, PointProcessStart), faults.Before)
		exit := w.current.start(func() {
			inst.os.Run(func() { inst.os.Main(func() { err = main(ctx, p) }) })
		}, func() {})
		inst.os.CheckDeadlock()
		switch {
		case exit.Panic != nil:
			return fmt.Errorf("panic: %s, at %s", firstLine(fmt.Sprint(exit.Panic)), exit.Where)
		case err != nil && !errors.Is(err, ErrStopped) && !w.closing:
			return err
		}
		p.instance.inMain = false
		if !w.closing { // otherwise the engines are being closed
			_ = p.closeEngines(context.Background()) // the journal records the error
			p.finish()
		}
		return nil
	})
}

// userGoroutines returns the goroutines of the current incarnation, and sets them up on first use.
func (p *Process) userGoroutines() *bubble.Incarnation {
	if p.instance.goroutines == nil {
		p.instance.goroutines = p.world.bubble.NewIncarnation(p.index)
		p.instance.os = p.world.config.Kernel.Start(p.index, p.incarnation, &link{connection{p, p.instance}})
		p.instance.os.ReusePID(p.reusedPID)
		if p.variesMapOrder {
			p.instance.os.VaryMapOrder()
		}
		p.updateOS()
		p.watchOperations(p.instance)
	}
	return p.instance.goroutines
}

func (p *Process) stopUserCode() {
	if inst := p.instance; inst.goroutines != nil {
		p.world.wake(inst, func() {
			inst.os.Terminate()
			inst.goroutines.Stop(ErrStopped)
		})
	}
}

func (p *Process) killUserCode() {
	if goroutines := p.instance.goroutines; goroutines != nil {
		p.instance.os.Kill()
		p.world.wake(p.instance, goroutines.End)
	}
}

func (w *World) wake(inst *instance, run func()) {
	w.wakes = append(w.wakes, wake{inst: inst, run: run})
}

// runUserCode resumes pending user goroutines one at a time, then dispatches their requests. Those
// of a frozen process wait until it thaws.
func (w *World) runUserCode() {
	if w.bubble == nil {
		return
	}
	for {
		i := slices.IndexFunc(w.wakes, func(next wake) bool { return next.inst.dead || next.inst.process.frozen == 0 })
		if i < 0 {
			break
		}
		next := w.wakes[i]
		w.wakes = slices.Delete(w.wakes, i, i+1)
		w.bubble.Resume(next.inst.goroutines, next.run, w.latency(next.remote))
		w.now = max(w.now, w.bubble.Now())
		w.changes++
	}
	w.bubble.Dispatch()
	w.wakeCancelled() // user code may have cancelled contexts
	if w.config.Always != nil && w.checkedChanges != w.changes+w.model.OplogLen() {
		w.checkedChanges = w.changes + w.model.OplogLen()
		w.config.Always()
	}
}

// latency returns the delay before a goroutine gets its reply. It is negligible, except in a busy
// loop of remote calls, which relies on them taking time.
func (w *World) latency(remote bool) time.Duration {
	const busyLoopSteps = 1000 // without a clock advance
	if !remote || w.step-w.lastAdvanceStep <= busyLoopSteps {
		return time.Microsecond
	}
	w.lastAdvanceStep = w.step - busyLoopSteps - 1
	return 10 * time.Millisecond
}

// isOverdue reports whether a timer should have fired a while ago. A busy loop in user code moves
// the clock by itself while a task is always ready, which would starve timers.
func (w *World) isOverdue() bool {
	const tolerance = 10 * time.Millisecond
	return w.bubble != nil && len(w.timers) > 0 && w.timers[0].at+tolerance <= w.now
}

// advanceBubble moves the bubble's clock towards at, and returns the time reached. It stops early
// if user code makes a request or cancels a context that a task waits on.
func (w *World) advanceBubble(at time.Duration) time.Duration {
	if w.bubble == nil {
		return at
	}
	var contexts []context.Context
	for _, t := range w.contexts {
		if t.context.Err() == nil { // otherwise the process is frozen
			contexts = append(contexts, t.context)
		}
	}
	w.bubble.Advance(at, contexts...)
	w.changes++
	return max(w.now, w.bubble.Now())
}

// Members returns the size of the replica set, or 0 for a single server.
func (w *World) Members() int {
	if w.set == nil {
		return 0
	}
	return members
}

// LimitTo sets a limit shorter than Config.Limit. It is lifted if a process opens an engine, since
// engines wait for their leases. At the limit, more returns how much longer the run may go on. Call
// it before Run.
func (w *World) LimitTo(limit time.Duration, more func() time.Duration) {
	w.shortLimit, w.extendLimit = limit, more
}

func (w *World) limitReached() {
	if w.shortLimit > 0 {
		if more := w.extendLimit(); more > 0 {
			w.limit = w.after(more, w.limitReached)
			return
		}
	}
	w.closeAll()
}

// engineOpened lifts the limit of LimitTo.
func (w *World) engineOpened() {
	if w.shortLimit > 0 {
		w.shortLimit = 0
		w.cancelTimer(w.limit)
		w.limit = w.after(w.config.Limit-w.now, w.limitReached)
	}
}

// Settled marks the main function as only waiting from now on, so that Mains does not count it.
func (p *Process) Settled() { p.instance.inMain = false }

// IsAwake reports whether the given incarnation is alive, and has not been frozen or had a
// goroutine paused within that duration.
func (p *Process) IsAwake(inst int, within time.Duration) bool {
	return !p.dead && p.incarnation == inst && p.frozen+p.paused == 0 && (p.thawed == 0 || p.world.now-p.thawed >= within)
}

// IsAlive reports whether the incarnation of the process has not died.
func (p *Process) IsAlive(inst int) bool { return !p.dead && p.incarnation == inst }

// End ends the run at once.
func (w *World) End(reason string) {
	if w.ended == "" {
		w.ended = reason
	}
}

// start runs user code on a new goroutine and suspends the task until it ends. onExit is called
// then, even if the task is gone.
func (t *task) start(run, onExit func()) (exit bubble.Exit) {
	p, over := t.process, false
	goroutines := p.userGoroutines()
	p.world.wake(p.instance, func() {
		var finished simos.Order
		goroutines.Start(func() {
			defer finished.Release()
			run()
		}, panicked.Place, func(ended bubble.Exit) {
			finished.Acquire()
			exit, over = ended, true
			onExit()
			p.world.makeReady(t)
		})
	})
	for !over {
		t.suspend()
	}
	return exit
}

// runUserFunc runs user code: on a new goroutine in a bubble, otherwise on the task's own. Panics
// and runtime.Goexit propagate.
func (t *task) runUserFunc(run func()) {
	if t.process.world.bubble == nil {
		run()
		return
	}
	inst := t.process.instance
	t.runOnGoroutine(func() { inst.os.Run(run) }, func() {})
}

// runOnGoroutine is start, but propagates panics and runtime.Goexit.
func (t *task) runOnGoroutine(run, onExit func()) {
	switch exit := t.start(run, onExit); {
	case exit.Panic != nil:
		panic(exit.Panic)
	case exit.Exited:
		runtime.Goexit()
	}
}

// runAsTask runs a function in a new task while the calling user goroutine waits. It returns the
// cause early if ctx is done. If the incarnation is dead, the goroutine blocks until the run is
// over.
func (p *Process) runAsTask(ctx context.Context, inst *instance, caller, name string, order func() string, run func()) error {
	w, remote := p.world, order != nil
	if order == nil {
		order = func() string { return "" }
	}
	var callerStack []uintptr
	if w.onIssue != nil {
		callerStack = make([]uintptr, 64)
		callerStack = callerStack[:runtime.Callers(2, callerStack)]
	}
	if inst.goroutines == nil { // connected after the run, to an incarnation that never began
		return bubble.ErrRunOver
	}
	err := inst.goroutines.Call(ctx, caller, func() string { return name + " " + order() }, func(resume func()) {
		if inst.dead {
			return // the goroutine stays blocked
		}
		w.spawn(p, name, func() {
			w.current.callerStack = callerStack
			run()
			w.wakes = append(w.wakes, wake{inst, resume, remote})
		})
	})
	if w.bubble.Sync(); err != nil && !errors.Is(err, bubble.ErrRunOver) {
		p.awaitThaw(inst)
	}
	return err
}

// runOrdered is runAsTask for a function that shares state with others, as a store does. Through
// that state one goroutine can wait for another, so the race detector must know of it.
func (p *Process) runOrdered(ctx context.Context, inst *instance, caller, name string, order func() string, run func()) error {
	if !simos.WatchesRaces() {
		return p.runAsTask(ctx, inst, caller, name, order, run)
	}
	var exchanged simos.Order
	exchanged.Release()
	defer exchanged.Acquire()
	return p.runAsTask(ctx, inst, caller, name, order, func() {
		exchanged.Acquire()
		run()
		exchanged.Release()
	})
}

// awaitThaw blocks a user goroutine while its process is frozen.
func (p *Process) awaitThaw(inst *instance) {
	if p.frozen > 0 {
		// the context is never done
		_ = p.runAsTask(context.Background(), inst, "", "thaw", nil, func() {})
	}
}

// Ask runs a function that uses the connection. A task runs it directly; a user goroutine waits
// while a new task runs it. Simultaneous requests are sorted by name, then by order. If ctx is
// done, Ask returns the cause and the function still runs.
func (c *connection) Ask(ctx context.Context, caller, name string, order func() string, run func()) error {
	if c.IsTurn() {
		run()
		return nil
	}
	return c.process.runOrdered(ctx, c.inst, caller, name, order, run)
}

// pass is Ask for an injection point or a remark, which orders no goroutines. If ctx is done or
// the run is over, it returns early.
func (c *connection) pass(ctx context.Context, name, text string, run func()) {
	if c.IsTurn() {
		run()
		return
	}
	_ = c.process.runAsTask(ctx, c.inst, "", name, func() string { return text }, run)
}

// IsTurn reports whether the caller is a task rather than a user goroutine.
func (c *connection) IsTurn() bool { return c.process.world.inTask() }

func (c *connection) Hesitate(caller string, window time.Duration) {
	c.process.userGoroutines().ExpectBackoff(caller, window)
}

func (w *World) inTask() bool {
	if w.bubble != nil {
		return w.bubble.Sync() && simos.Current() == nil
	}
	return w.current != nil
}

// setCurrent sets the running task; nil means none.
func (w *World) setCurrent(t *task) {
	if w.current = t; w.bubble != nil {
		w.bubble.SetTaskRunning(t != nil)
	}
}

// IsCutOff reports whether the database is unreachable.
func (c *connection) IsCutOff() bool {
	c.IsTurn() // synchronizes with the scheduler
	p, w := c.process, c.process.world
	return p.partitions > 0 || w.leaderless || w.cutFor(p.name, operation.MongoDB) > 0 || w.cutFor(operation.MongoDB, p.name) > 0
}

// InBubble reports whether processes may run ordinary Go code; see Config.
func (w *World) InBubble() bool { return w.bubble != nil }

// panicInBubble guards the features that only tasks can use, such as the models of the guards'
// stores. In a bubble, handlers are user code.
func (w *World) panicInBubble(what string) {
	if w.bubble != nil {
		panic(fmt.Sprintf("sim: %s is not for a world with Config.InBubble, as those of package simtest are: "+
			"give the guard a client of redistest.NewMemory there", what))
	}
}

// shutdownUserCode lets all user goroutines exit: those that wait for the world at once, sleeping
// ones when they wake.
func (w *World) shutdownUserCode() {
	if w.config.Kernel != nil {
		return // the kernel has destroyed them
	}
	if !slices.ContainsFunc(w.processes, func(p *Process) bool { return p.instance != nil && p.instance.goroutines != nil }) {
		return
	}
	for len(w.wakes) > 0 {
		next := w.wakes[0]
		w.wakes = w.wakes[1:]
		next.run()
	}
	w.bubble.Shutdown(errKilled, maxSleepAfterRun)
}

// maxSleepAfterRun is the longest sleep after which a goroutine can still exit: a little more than
// a typical interval. A larger value would be slow for goroutines that wake often and make no
// requests.
const maxSleepAfterRun = 11 * time.Minute

// ErrRefused is returned by Contact.Call.
var ErrRefused = errors.New("sim: refused")

var externalPeer = &peer{lost: ErrNoAnswer, refused: func(string) error { return ErrRefused }}

// Contact lets the user code of one incarnation add remarks to the journal, and call external
// systems that are neither processes nor databases.
type Contact struct{ connection }

// Contact returns the Contact of the current incarnation.
func (p *Process) Contact() *Contact { return &Contact{connection{p, p.instance}} }

// Here blocks while the process cannot run: until it thaws if it is frozen, and until the run is
// over if it is dead.
func (c *Contact) Here() {
	c.process.world.bubble.Sync()
	if c.inst.goroutines.Check() == nil {
		c.process.awaitThaw(c.inst)
	}
}

// Call calls an external system, such as a bank, under the same faults as a database command. The
// function at is the remote side and returns the reply's status. It may block, runs one call at a
// time, and continues if the process dies. The error wraps ErrNoAnswer if the request or the reply
// was lost, and ErrRefused if the request was rejected. Other faults of an HTTP API have errors of
// their own. If ctx is done, it is the cause.
func (c *Contact) Call(ctx context.Context, point, what string, at func() (status int64)) error {
	var answer struct{ err error }
	ctxErr := c.Ask(ctx, "", point, func() string { return what }, func() {
		w, t := c.begin()
		answer.err = call{w, t, externalPeer, port.Message{Point: point, Kind: what, Apply: func(func()) (status int64, _ error) {
			c.runExternal(point, func() { status = at() })
			return status, nil
		}}}.exchange()
	})
	if ctxErr != nil { // the remote side continues
		return ctxErr
	}
	return answer.err
}

// runExternal runs the remote side of a call. Each system serves one call at a time.
func (c *Contact) runExternal(system string, run func()) {
	w, t := c.begin()
	for w.busySystems[system] {
		_ = c.Wait(context.Background(), -1) // the context is never done
	}
	if w.busySystems == nil {
		w.busySystems = map[string]bool{}
	}
	w.busySystems[system] = true
	t.runOnGoroutine(func() { w.config.Kernel.Services().Run(run) }, func() {
		w.busySystems[system] = false
		w.changed()
	})
}
