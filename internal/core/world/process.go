package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Main is a process's main function. It runs from the beginning after each restart. An error ends
// the process, which restarts a second later.
type Main func(ctx context.Context, p *Process) error

// restartDelay is how long the simulated supervisor waits to restart a process that exited.
const restartDelay = time.Second

// Process is one simulated operating-system process: it has its own clock and tasks, and dies
// as a whole.
type Process struct {
	world *World
	index int // position in World.processes, from 1
	name  string
	main  Main

	incarnation      int
	started          time.Duration
	dead             bool
	retired          bool          // see Retire
	frozen           int           // number of active freezes
	thawed           time.Duration // when it thawed last
	tasks            []*Task
	parked           []*Task       // ready, but frozen
	restart          *timer        // after its death
	backoff          time.Duration // the last delay after a failure of its own
	spawned          int           // tasks of this incarnation
	partitions       int           // number of active partitions
	partitionedUntil time.Duration
	priority         int // shared by its tasks under PCT with user code
	clock            clock
	gainAtStart      time.Duration // clock drift when this incarnation started
	// instance identifies the current incarnation. Whatever refers to an earlier one is dead.
	instance *Instance
	noise
	burst     burst
	pushed    int // notifications of Redis and PostgreSQL, in all its lives
	reusedPID int // of every later life; see faults.ReusePID
}

// Instance is one incarnation of a process, from a start to the following death.
type Instance struct {
	process    *Process
	dead       bool
	inMain     bool                // its main function has not returned
	goroutines *bubble.Incarnation // its user goroutines, if it has had any
	os         *simos.Process      // their process, under the runtime overlay

	terminated bool // it has received SIGTERM
	remarks    bubble.Pending[*remark]
	embedded   *EmbeddedCall // the call that its library is running, or nil
	// lockedOut is the call whose commit a fault keeps busy, or nil. Others run while it waits.
	lockedOut *EmbeddedCall
	poolRound int
	loans     bubble.Pending[*loan]
}

// PoolRound counts the calls of Process.RetireConnections during the incarnation.
func (inst *Instance) PoolRound() int { return inst.poolRound }

// RetireConnections asks the process's pools to replace the connections that are open now.
func (p *Process) RetireConnections() { p.instance.poolRound++ }

// Process returns the process of the incarnation.
func (inst *Instance) Process() *Process { return inst.process }

// OS returns nil unless the incarnation has goroutines, under the runtime overlay.
func (inst *Instance) OS() *simos.Process { return inst.os }

// Dead reports whether the incarnation has ended.
func (inst *Instance) Dead() bool { return inst.dead }

// Check unwinds the running task if the incarnation has ended, so that the dead do not write.
func (inst *Instance) Check() {
	if inst.dead {
		panic(inst.process.world.config.Killed)
	}
}

// Task returns the running task, after Check.
func (inst *Instance) Task() *Task {
	inst.Check()
	return inst.process.world.current
}

func (inst *Instance) begin() (*World, *Task) { return inst.process.world, inst.Task() }

// Reasons for a death without a fault: main returned an error, or a task panicked.
const (
	DiedByExit  = "exit"
	DiedByPanic = "panic"
)

// Add adds a process, which starts when the world runs. It panics if the name is taken.
func (w *World) Add(name string, main Main) *Process {
	if slices.Contains(w.journal.Processes, name) {
		panic(fmt.Sprintf("sim: two processes are named %q", name))
	}
	p := &Process{world: w, index: len(w.processes) + 1, name: name, main: main}
	w.processes = append(w.processes, p)
	w.config.Kernel.AddHost(name)
	w.journal.Processes = append(w.journal.Processes, name)
	return p
}

// Mains counts the processes whose main function has not returned, except dead ones.
func (w *World) Mains() (count int) {
	for _, p := range w.processes {
		if p.instance == nil || p.instance.inMain {
			count++
		}
	}
	return count
}

// Name returns the name of the process.
func (p *Process) Name() string { return p.name }

// World returns the world that the process lives in.
func (p *Process) World() *World { return p.world }

// Index is the number of the process in the journal.
func (p *Process) Index() int { return p.index }

// Instance returns the current incarnation.
func (p *Process) Instance() *Instance { return p.instance }

// Process returns the process with the name, which must exist.
func (w *World) Process(name string) *Process {
	return w.processes[slices.Index(w.journal.Processes, name)]
}

// Incarnation returns how many times the process has started.
func (p *Process) Incarnation() int { return p.incarnation }

func (p *Process) start() {
	w := p.world
	p.incarnation++
	p.dead, p.frozen, p.restart = false, 0, nil
	p.spawned = 0
	p.gainAtStart = p.clock.gained(w.now)
	p.started, p.tasks, p.parked = w.now, nil, nil
	p.instance = &Instance{process: p}
	w.config.Plugin.ProcessStarted(p)
	life := &journal.Life{Number: p.incarnation, InShutdown: w.closing}
	w.Record(journal.Event{Kind: journal.ProcessStarted, Process: p.index, Data: life})
	inst := p.instance
	inst.inMain = true
	w.Spawn(p, "main", func() {
		defer func() { inst.inMain = false }()
		if err := p.main(context.Background(), p); err != nil {
			p.Report(err)
			p.fail(DiedByExit)
			return
		}
		if w.closing {
			p.world.config.Plugin.CloseProcess(p)
		}
	})
}

// fail kills a process that failed by itself, and schedules its restart. With tasks only, the kill
// waits until no task is ready. In a bubble it is immediate, or user code would keep running.
func (p *Process) fail(reason string) {
	delay := p.nextBackoff()
	if p.world.bubble != nil {
		p.Kill(reason, delay)
		return
	}
	// Keep the run open until the restart.
	p.world.HoldRun(0, func() { p.Kill(reason, delay) })
}

// nextBackoff doubles the delay of a restart, unless the process has lived for longer than the
// most.
func (p *Process) nextBackoff() time.Duration {
	most := p.world.MaxRestartDelay
	if p.world.now-p.started > most {
		p.backoff = 0
	}
	p.backoff = max(restartDelay, min(2*p.backoff, most))
	return p.backoff
}

// Kill ends the process at once. Its tasks unwind and run their deferred functions, but none of
// their operations reaches a backend. A restart of zero means never.
func (p *Process) Kill(reason string, restart time.Duration) {
	w := p.world
	if p.dead || !p.finishRemarks(func() { p.Kill(reason, restart) }) {
		return
	}
	p.dead, p.instance.dead = true, true
	p.instance.refuseLoans()
	p.killUserCode()
	end := &journal.End{Reason: reason, Unhandled: reason == "done" && p.instance.os.DiedOfSIGTERM()}
	w.Record(journal.Event{Kind: journal.ProcessDied, Process: p.index, Data: end})
	p.unwind()
	w.config.Plugin.ProcessDied(p)
	if restart > 0 && !p.retired && !w.RestartsNoMore {
		p.restart = w.HoldRun(restart, p.start)
	}
}

// unwind stops every task but the one that runs.
func (p *Process) unwind() {
	w := p.world
	p.dead = true
	if p.instance != nil {
		p.instance.dead = true
	}
	running := w.current
	for _, t := range slices.Clone(p.tasks) {
		if t == running || t.ended {
			continue
		}
		w.unschedule(t)
		w.setCurrent(t)
		t.stop()
		if !t.ended { // it never ran, so there was nothing to unwind
			t.end("")
		}
	}
	w.setCurrent(running)
}

// unschedule removes a task from the ready queue and cancels its timer.
func (w *World) unschedule(t *Task) {
	w.ready = slices.DeleteFunc(w.ready, func(other *Task) bool { return other == t })
	w.CancelTimer(&t.timer)
}

func (p *Process) freeze(span time.Duration) {
	w := p.world
	if p.dead {
		return
	}
	p.frozen++
	p.updateOS()
	w.Record(journal.Event{Kind: journal.ProcessFrozen, Process: p.index, Data: &journal.Pause{Span: span}})
	w.ready = slices.DeleteFunc(w.ready, func(t *Task) bool {
		if t.process != p {
			return false
		}
		p.parked = append(p.parked, t)
		return true
	})
	inst := p.instance
	w.HoldRun(span, func() {
		if !inst.dead && p.frozen > 0 { // see finishRemarks
			p.thaw()
		}
	})
}

func (p *Process) thaw() {
	if p.frozen--; p.frozen > 0 {
		return // it was frozen twice
	}
	p.thawed = p.world.now
	p.updateOS()
	p.world.Record(journal.Event{Kind: journal.ProcessThawed, Process: p.index})
	p.world.ready = append(p.world.ready, p.parked...)
	p.parked = nil
}

// close starts a graceful shutdown.
func (p *Process) close() {
	if p.dead {
		return
	}
	p.world.Record(journal.Event{Kind: journal.ProcessClosing, Process: p.index})
	if !p.retired { // a second SIGTERM often means "exit at once"
		p.stopUserCode()
	}
	p.world.Spawn(p, "close", func() {
		p.world.config.Plugin.CloseProcess(p)
	})
}

// Report records an error in the journal.
func (p *Process) Report(err error) {
	w := p.world
	w.RecordTask(journal.ErrorReported, w.current, &journal.Problem{Error: w.config.Kernel.WithoutFolders(err.Error())})
}

// ErrorText returns the text of an error for the journal: "" for nil.
func ErrorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
