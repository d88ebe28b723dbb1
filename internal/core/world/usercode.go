package world

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// userCode is the world's state for ordinary Go code, which has its own goroutines, timers and
// channels. Such code runs while the scheduler waits, one goroutine at a time. A task carries out
// each of its requests, such as a command.
type userCode struct {
	bubble         *bubble.Bubble // nil in a world without user code
	wakes          []wake
	changes        int // counts writes and wakeups, to trigger Checks.Always
	checkedChanges int
	replyDelays    map[int]time.Duration // by task; see DelayReply
	busySystems    map[string]bool       // external systems that are serving a call
	relays         []*Relay
	relayConns     int // opened so far
}

// wake is a pending wakeup of a user goroutine.
type wake struct {
	inst   *Instance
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
	w.journal.Ordinary = append(w.journal.Ordinary, len(w.processes)+1)
	return w.Add(name, func(_ context.Context, p *Process) (err error) {
		if inst := p.instance; w.closing { // restarted after the shutdown signal
			w.After(restartDelay, func() {
				if !inst.dead {
					p.close()
				}
			})
		}
		ctx, inst := p.userGoroutines().Context, p.instance
		w.Inject(w.current, w.CountHit(w.current, faultspec.ProcessStart), faults.Before)
		exit := w.current.start(func(func()) {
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
		if !w.closing { // otherwise it is being closed
			p.world.config.Plugin.CloseProcess(p)
			p.finish()
		}
		return nil
	})
}

// userGoroutines returns the goroutines of the current incarnation, and sets them up on first use.
func (p *Process) userGoroutines() *bubble.Incarnation {
	if p.instance.goroutines == nil {
		p.instance.goroutines = p.world.bubble.NewIncarnation(p.index)
		p.instance.os = p.world.config.Kernel.Start(p.index, p.incarnation, &link{p.instance})
		p.instance.os.ReusePID(p.reusedPID)
		if p.variesMapOrder {
			p.instance.os.VaryMapOrder()
		}
		if p.priorities != nil {
			p.instance.os.Prioritize(*p.priorities)
		}
		p.updateOS()
		p.watchOperations(p.instance)
	}
	return p.instance.goroutines
}

func (p *Process) stopUserCode() {
	if inst := p.instance; inst.goroutines != nil {
		p.world.Wake(inst, func() {
			inst.os.Terminate()
			inst.goroutines.Stop(ErrStopped)
		})
	}
}

func (p *Process) killUserCode() {
	if goroutines := p.instance.goroutines; goroutines != nil {
		p.instance.os.Kill()
		for _, r := range p.world.relays {
			r.processEnded(p.instance)
		}
		p.world.Wake(p.instance, goroutines.End)
	}
}

func (w *World) Wake(inst *Instance, run func()) {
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
	w.WakeCancelled() // user code may have cancelled contexts
	if w.Checks.Always != nil && w.checkedChanges != w.changes+w.config.Plugin.Writes() {
		w.checkedChanges = w.changes + w.config.Plugin.Writes()
		w.Checks.Always()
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
	w.journal.Throttled = append(w.journal.Throttled, len(w.journal.Events))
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

// LimitTo sets a limit shorter than Config.Limit. At the limit, more returns how much longer the
// run may go on. Call it before Run.
func (w *World) LimitTo(limit time.Duration, more func() time.Duration) {
	w.shortLimit, w.extendLimit = limit, more
}

// AllowOvertime lets more say, at Config.Limit, how much longer the run may go on.
func (w *World) AllowOvertime(more func() time.Duration) { w.overtime = more }

func (w *World) limitReached() {
	extend := w.overtime
	if w.shortLimit > 0 {
		extend = w.extendLimit
	}
	if extend != nil {
		if more := extend(); more > 0 {
			w.limit = w.After(more, w.limitReached)
			return
		}
	}
	w.closeAll()
}

// LiftLimit lifts the limit of LimitTo.
func (w *World) LiftLimit() {
	if w.shortLimit > 0 {
		w.shortLimit = 0
		w.CancelTimer(w.limit)
		w.limit = w.After(w.config.Limit-w.now, w.limitReached)
	}
}

// Settled marks the main function as only waiting from now on, so that Mains does not count it.
func (p *Process) Settled() {
	// A sleep orders nothing for Go's race detector. Ours does not watch the scheduler.
	if p.world.bubble != nil && !simos.Available() {
		p.world.bubble.Sync()
	}
	p.instance.inMain = false
}

// IsAwake reports whether the given incarnation is alive, and has not been frozen or had a
// goroutine paused within that duration.
func (p *Process) IsAwake(inst int, within time.Duration) bool {
	return !p.dead && p.incarnation == inst && p.frozen+p.paused == 0 && (p.thawed == 0 || p.world.now-p.thawed >= within)
}

// IsAlive reports whether the incarnation of the process has not died.
func (p *Process) IsAlive(inst int) bool { return !p.dead && p.incarnation == inst }

// IsGone reports whether the process has died, and will not restart.
func (p *Process) IsGone() bool { return p.dead && p.restart == nil }

// End ends the run at once.
func (w *World) End(reason string) {
	if w.ended == "" {
		w.ended = reason
	}
}

// start runs user code on a new goroutine and suspends the task until it ends. onExit is called
// then, even if the task is gone. If the code calls detach, that counts as its end, and it goes on.
func (t *Task) start(run func(detach func()), onExit func()) (exit bubble.Exit) {
	p, over := t.process, false
	goroutines := p.userGoroutines()
	p.world.Wake(p.instance, func() {
		var finished simos.Order
		end := func(ended bubble.Exit) {
			if finished.Acquire(); !over {
				exit, over = ended, true
				onExit()
				p.world.MakeReady(t)
			}
		}
		goroutines.Start(func() {
			defer finished.Release()
			run(func() { goroutines.Post(func() { end(bubble.Exit{}) }) })
		}, panicked.Place, end)
	})
	for !over {
		t.Suspend()
	}
	return exit
}

// RunUserFunc runs user code: on a new goroutine in a bubble, otherwise on the task's own. Panics
// and runtime.Goexit propagate.
func (t *Task) RunUserFunc(run func()) {
	if t.process.world.bubble == nil {
		run()
		return
	}
	inst := t.process.instance
	t.runOnGoroutine(func(func()) { inst.os.Run(run) }, func() {})
}

// runOnGoroutine is start, but propagates panics and runtime.Goexit.
func (t *Task) runOnGoroutine(run func(detach func()), onExit func()) {
	switch exit := t.start(run, onExit); {
	case exit.Panic != nil:
		panic(exit.Panic)
	case exit.Exited:
		runtime.Goexit()
	}
}

// RunAsTask runs a function in a new task while the calling user goroutine waits. It returns the
// cause early if ctx is done. If the incarnation is dead, the goroutine blocks until the run is
// over.
func (p *Process) RunAsTask(ctx context.Context, inst *Instance, caller, name string, order func() string, run func()) error {
	w, remote := p.world, order != nil
	if order == nil {
		order = func() string { return "" }
	}
	by := w.Hooks.caller()
	if inst.goroutines == nil { // connected after the run, to an incarnation that never began
		return bubble.ErrRunOver
	}
	err := inst.goroutines.Call(ctx, caller, func() string { return name + " " + order() }, func(resume func()) {
		if inst.dead {
			return // the goroutine stays blocked
		}
		w.Spawn(p, name, func() {
			w.current.caller = by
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
func (p *Process) runOrdered(ctx context.Context, inst *Instance, caller, name string, order func() string, run func()) error {
	if !simos.WatchesRaces() {
		return p.RunAsTask(ctx, inst, caller, name, order, run)
	}
	var exchanged simos.Order
	exchanged.Release()
	defer exchanged.Acquire()
	return p.RunAsTask(ctx, inst, caller, name, order, func() {
		exchanged.Acquire()
		run()
		exchanged.Release()
	})
}

// awaitThaw blocks a user goroutine while its process is frozen.
func (p *Process) awaitThaw(inst *Instance) {
	if p.frozen > 0 {
		// the context is never done
		_ = p.RunAsTask(context.Background(), inst, "", "thaw", nil, func() {})
	}
}

// Ask runs a function that uses the connection. A task runs it directly; a user goroutine waits
// while a new task runs it. Simultaneous requests are sorted by name, then by order. If ctx is
// done, Ask returns the cause and the function still runs.
func (inst *Instance) Ask(ctx context.Context, caller, name string, order func() string, run func()) error {
	if inst.IsTurn() {
		run()
		return nil
	}
	return inst.process.runOrdered(ctx, inst, caller, name, order, run)
}

// pass is Ask for an injection point or a remark, which orders no goroutines. If ctx is done or
// the run is over, it returns early.
func (inst *Instance) pass(ctx context.Context, name, text string, run func()) {
	if inst.IsTurn() {
		run()
		return
	}
	_ = inst.process.RunAsTask(ctx, inst, "", name, func() string { return text }, run)
}

// IsTurn reports whether the caller is a task rather than a user goroutine.
func (inst *Instance) IsTurn() bool { return inst.process.world.InTask() }

// Hesitate hides the random backoff of a driver; see bubble.Incarnation.ExpectBackoff.
func (inst *Instance) Hesitate(caller string, window time.Duration) {
	inst.process.userGoroutines().ExpectBackoff(caller, window)
}

// InTask reports whether the caller is a task rather than a user goroutine.
func (w *World) InTask() bool {
	if w.bubble != nil {
		return w.bubble.Sync() && simos.Current() == nil
	}
	return w.current != nil
}

// setCurrent sets the running task; nil means none.
func (w *World) setCurrent(t *Task) {
	if w.current = t; w.bubble != nil {
		w.bubble.SetTaskRunning(t != nil)
	}
}

// IsCutOff reports whether a partition or a cut link keeps the process from a peer.
func (p *Process) IsCutOff(peer string) bool {
	return p.partitions > 0 || p.world.cutFor(p.name, peer) > 0 || p.world.cutFor(peer, p.name) > 0
}

// CutOffFrom is how much longer nothing gets from a peer to the process.
func (inst *Instance) CutOffFrom(peer string) time.Duration {
	p, w := inst.process, inst.process.world
	w.bubble.Sync()
	return max(0, p.partitionedUntil-w.trueNow(), w.cutFor(peer, p.name))
}

// InBubble reports whether processes may run ordinary Go code; see Config.
func (w *World) InBubble() bool { return w.bubble != nil }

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

// Here blocks while the process cannot run: until it thaws if it is frozen, and until the run is
// over if it is dead.
func (inst *Instance) Here() {
	inst.process.world.bubble.Sync()
	if inst.goroutines.Check() == nil {
		inst.process.awaitThaw(inst)
	}
}

// Call calls an external system, such as a bank, under the same faults as a database command. The
// function at is the remote side and returns the reply's status. It may block, runs one call at a
// time, and continues if the process dies. The error wraps ErrNoAnswer if the request or the reply
// was lost, and ErrRefused if the request was rejected. Other faults of an HTTP API have errors of
// their own. If ctx is done, it is the cause.
func (inst *Instance) Call(ctx context.Context, point, what string, at func() (status int64)) error {
	return inst.CallDetachable(ctx, point, what, func(func(int64)) int64 { return at() })
}

// CallDetachable is Call for a remote side that may reply before it returns, by calling detach.
// The system then serves its next call.
func (inst *Instance) CallDetachable(ctx context.Context, point, what string, at func(detach func(status int64)) int64) error {
	var answer struct{ err error }
	ctxErr := inst.Ask(ctx, "", point, func() string { return what }, func() {
		w, t := inst.begin()
		answer.err = Call{w, t, externalPeer, Message{Point: point, Kind: what, Apply: func(func()) (status int64, _ error) {
			inst.runExternal(point, func(detach func()) {
				detached := false
				last := at(func(early int64) {
					status, detached = early, true
					detach()
				})
				if !detached {
					status = last
				}
			})
			return status, nil
		}}}.Exchange()
		if ctx.Err() != nil {
			w.journal.Unawaited = append(w.journal.Unawaited, t.id)
		}
	})
	if ctxErr != nil { // the remote side continues
		return ctxErr
	}
	return answer.err
}

// runExternal runs the remote side of a call. Each system serves one call at a time.
func (inst *Instance) runExternal(system string, run func(detach func())) {
	w, t := inst.begin()
	for w.busySystems[system] {
		_ = inst.Wait(context.Background(), -1) // the context is never done
	}
	if w.busySystems == nil {
		w.busySystems = map[string]bool{}
	}
	w.busySystems[system] = true
	t.runOnGoroutine(func(detach func()) { w.config.Kernel.Services().Run(func() { run(detach) }) }, func() {
		w.busySystems[system] = false
		w.Changed()
	})
	until := w.now + w.replyDelays[t.id]
	delete(w.replyDelays, t.id)
	for w.now < until {
		t.sleep(context.Background(), until-w.now, nil)
	}
}

// DelayReply is called while an outside system serves the call of a task. Its reply then takes that
// much longer, and the system serves other calls meanwhile.
func (w *World) DelayReply(task int, delay time.Duration) {
	if w.replyDelays == nil {
		w.replyDelays = map[int]time.Duration{}
	}
	w.replyDelays[task] = delay
}
