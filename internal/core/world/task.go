package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/coroutine"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
)

// Task is a coroutine of a process.
type Task struct {
	caller    Caller // the user goroutine that it serves; see Hooks.Issuing
	id        int
	number    int // within its incarnation
	name      string
	process   *Process
	run       func()
	coroutine *coroutine.Coroutine // nil until it first runs
	stopped   bool                 // it is unwinding and will not be scheduled again

	isReady     bool
	timedOut    bool
	woken       bool
	waiting     *Signal
	context     context.Context
	callContext context.Context // of the current call; see Message
	timer       timer           // that wakes it
	ended       bool
	detached    bool           // it never runs: it only names the target of a fault; see visit
	sending     bool           // it carries a packet of the simulated network
	delay       time.Duration  // of that packet
	priority    *int           // under PCT; negative once demoted
	point       string         // the injection point that it reached last
	fired       []faults.Fault // at that point
	failure     error          // a fault has replaced its reply with this
	lost        bool           // a fault has lost its message
	author      Author         // of the command that a server is running
	server      *Peer          // which runs that command
	between     func()         // yieldBetweenParts, cached
	// Abandoned says that a server still uses the message of the task's last call.
	Abandoned bool
}

// ID identifies the task in the journal.
func (t *Task) ID() int { return t.id }

// Process returns the process of the task.
func (t *Task) Process() *Process { return t.process }

// Sleep suspends the task until the time has passed or ctx is done. A negative wait has no end.
func (t *Task) Sleep(ctx context.Context, wait time.Duration) { t.sleep(ctx, wait, nil) }

// Spawn creates a task and makes it ready.
func (w *World) Spawn(p *Process, name string, run func()) *Task {
	w.lastTask++
	t := &Task{id: w.lastTask, name: name, process: p, run: run}
	if w.config.Plan.Schedule == faults.Priorities {
		t.priority = w.newPriority(p)
	}
	p.spawned++
	t.number = p.spawned
	p.tasks = append(p.tasks, t)
	w.live++
	w.Record(journal.Event{Kind: journal.TaskStarted, Process: p.index, Task: t.id, Data: &journal.Task{Name: name}})
	w.MakeReady(t)
	return t
}

// body runs the task and always ends it. A killed task ends silently. An unrecovered panic ends the
// process, as in production. runtime.Goexit ends only the task.
func (t *Task) body() {
	var crashed string
	defer func() {
		if value := recover(); value != nil {
			if value != t.process.world.config.Killed {
				crashed = fmt.Sprintf("panic: %s, at %s", firstLine(fmt.Sprint(value)), panicked.Place())
			}
		}
		t.end(crashed)
	}()
	t.run()
}

// resume lets the task run until it yields or ends.
func (t *Task) resume() {
	if t.coroutine == nil {
		t.coroutine = t.process.world.coroutines.Start(t.body)
	}
	t.coroutine.Resume()
}

// stop unwinds the task. One that never ran has nothing to unwind.
func (t *Task) stop() {
	if t.stopped = true; t.coroutine != nil {
		t.resume()
	}
}

func (t *Task) end(crashed string) {
	w, p := t.process.world, t.process
	t.ended = true
	w.live--
	p.tasks = slices.DeleteFunc(p.tasks, func(other *Task) bool { return other == t })
	if p.dead {
		return
	}
	w.Record(journal.Event{Kind: journal.TaskEnded, Process: p.index, Task: t.id, Data: &journal.Problem{Error: crashed}})
	if crashed != "" {
		p.fail(DiedByPanic)
	}
}

func firstLine(text string) string {
	for i, r := range text {
		if r == '\n' {
			return text[:i]
		}
	}
	return text
}

func (w *World) MakeReady(t *Task) {
	if t.isReady || t.ended {
		return
	}
	t.isReady = true
	if t.process.frozen > 0 {
		t.process.parked = append(t.process.parked, t)
		return
	}
	w.ready = append(w.ready, t)
}

// Pause yields and stays ready: others may run first.
func (t *Task) Pause() {
	t.process.world.MakeReady(t)
	t.Suspend()
}

// Suspend yields until the task is made ready. It unwinds if the process was killed meanwhile.
func (t *Task) Suspend() {
	if !t.stopped && !t.process.world.resumeInline(t) {
		t.coroutine.Yield()
	}
	if t.stopped || t.process.dead {
		panic(t.process.world.config.Killed)
	}
}

// sleep suspends the task until the timer fires, the signal is broadcast, or the context is done. A
// negative wait sets no timer.
func (t *Task) sleep(ctx context.Context, wait time.Duration, on *Signal) {
	w := t.process.world
	t.timedOut, t.woken, t.waiting = false, false, on
	if wait >= 0 {
		t.timer.task = t
		w.setTimer(wait, &t.timer)
	}
	if ctx.Done() != nil {
		t.context = ctx
		w.contexts = append(w.contexts, t)
	}
	if ctx.Err() != nil {
		w.MakeReady(t)
	}
	defer t.clearWait()
	t.Suspend()
}

func (t *Task) clearWait() {
	w := t.process.world
	w.CancelTimer(&t.timer)
	if t.context != nil {
		t.context = nil
		w.contexts = slices.DeleteFunc(w.contexts, func(other *Task) bool { return other == t })
	}
	if t.waiting != nil {
		t.waiting.waiters = slices.DeleteFunc(t.waiting.waiters, func(other *Task) bool { return other == t })
		t.waiting = nil
	}
}
