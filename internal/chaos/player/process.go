package player

// A run's view of one process, and the waits until its workers are ready.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Process implements rig.Observer.
type Process struct {
	*rig.Process
	Traffic queue.Traffic

	run        *Run
	actor      *enginejournal.Actor
	goroutines atomic.Int64 // as last reported
	watches    atomic.Bool
}

// Observe implements rig.Driver.
func (r *Run) Observe(started *rig.Process) rig.Observer {
	p := &Process{Process: started, run: r, actor: &enginejournal.Actor{
		Index: started.Index, Number: started.Number, Version: strings.Join(started.Cmd.Args, " "), IsOpaque: started.IsGuarded,
		Concurrency: r.options.Service.Concurrency,
	}}
	r.Journal.Emit(journal.ProcessStarted, p.Index, &journal.Life{Number: p.Number})
	if !p.IsPublisher() {
		p.Remark("starts")
	}
	return p
}

// ProcessOf returns nil while a program has no process.
func ProcessOf(program *rig.Program) *Process {
	if running := program.Running(); running != nil {
		return running.Observer.(*Process)
	}
	return nil
}

// RunningWorkers returns the processes of the workers, and whether each worker has one.
func (r *Run) RunningWorkers() (running []*Process, areAll bool) {
	for _, worker := range r.Workers() {
		if p := ProcessOf(worker); p != nil {
			running = append(running, p)
		}
	}
	return running, len(running) == len(r.Workers())
}

// Goroutines returns the count that a built-in worker has last reported.
func (p *Process) Goroutines() int { return int(p.goroutines.Load()) }

// Watches reports whether the process has opened a change stream.
func (p *Process) Watches() bool { return p.watches.Load() }

// Remark adds a line to the trace.
func (p *Process) Remark(text string) { p.record(history.Step{Kind: history.Remark, Name: text}) }

func (p *Process) record(step history.Step) { p.run.director.Record(p, step) }

// Output implements rig.Observer.
func (p *Process) Output(line string) { p.record(history.Step{Kind: history.Output, Name: line}) }

// Closing implements rig.Observer.
func (p *Process) Closing() { p.run.Journal.Emit(journal.ProcessClosing, p.Index, nil) }

// Exited implements rig.Observer.
func (p *Process) Exited(reason string) {
	p.Remark("exits: " + reason)
	p.run.Journal.Emit(journal.ProcessDied, p.Index, &journal.End{Reason: reason})
}

// IsReady reports whether a worker has subscribed to every topic (to any, if they are unknown) or,
// if it is foreign, has repeated a poll.
func (p *Process) IsReady() bool {
	r := p.run
	if r.IsForeign() {
		return p.Traffic.IsPolling(r.director.Queue())
	}
	return r.Journal.HasSubscribed(p.actor, max(1, len(r.options.Workload.Topics)))
}

// UnreadyWorker returns one that is down or not ready, or nil.
func (r *Run) UnreadyWorker() *rig.Program {
	for _, worker := range r.Workers() {
		if p := ProcessOf(worker); p == nil || !p.IsReady() {
			return worker
		}
	}
	return nil
}

// StartTime is how long a program may take to start; some are compiled first.
const StartTime = 2 * time.Minute

// ReadyTime is how long workers may take to start, and to poll several times. If time is skipped,
// they may poll only once a minute.
func (r *Run) ReadyTime() time.Duration {
	if r.Skips() {
		return StartTime + 7*time.Minute
	}
	return StartTime
}

// StartWorkers starts the workers that it has not started before, and waits until all are ready.
func (r *Run) StartWorkers() error {
	for _, worker := range r.Workers()[r.started:] {
		worker.Start()
	}
	r.started = len(r.Workers())
	if err := r.AwaitWorkers(); err != nil {
		return err
	}
	r.MarkUp(r.Workers()...)
	r.MarkUp(r.Publisher())
	return nil
}

// AwaitWorkers waits until all workers run and are ready.
func (r *Run) AwaitWorkers() error {
	var unready *rig.Program
	began, skipped := time.Now(), r.Clock.Skipped()
	_, err := r.Wait(r.ReadyTime(), func() bool {
		r.noticeForeignPolls()
		unready = r.UnreadyWorker()
		isBusy := r.Skips() && r.Clock.Skipped() == skipped // it compiles, or loads its code
		if unready != nil && r.options.Hint != nil && time.Since(began) > hintTime && !isBusy && unready.IsGuarded && !r.hasConnectedWorker() {
			r.options.Hint(fmt.Sprintf("%s has sent no command to %s yet. It may still be starting; otherwise %s", unready.Name, r.StoreNames(), r.ConnectAdvice()))
		}
		return unready == nil
	})
	if err != nil || unready == nil {
		return cmp.Or(err, r.refuseForeign())
	}
	cause := "it has connected, but neither polls a collection nor waits on a change stream"
	if p := unready.Running(); p == nil || !p.HasSentCommand() {
		cause = "it has sent no command to " + r.StoreNames() + ": " + r.ConnectAdvice()
	}
	return fmt.Errorf("%w: %s is not ready after %v: %s%s", rig.ErrWorker, unready.Name, r.ReadyTime(), cause, unready.Stderr())
}

// hintTime is the real time after which a worker that has not connected gets a hint. The wait goes
// on.
const hintTime = 5 * time.Second

func (r *Run) hasConnectedWorker() bool {
	running, _ := r.RunningWorkers()
	return slices.ContainsFunc(running, (*Process).HasSentCommand)
}

// AwaitStreams waits until all workers are ready and have opened a change stream, since a
// notification that nobody waits for cannot be dropped. Workers that only poll never open one.
func (r *Run) AwaitStreams() error {
	if err := r.AwaitWorkers(); err != nil {
		return err
	}
	_, err := r.Wait(queue.PollingTime, func() bool {
		running, areAll := r.RunningWorkers()
		return areAll && !slices.ContainsFunc(running, func(p *Process) bool { return !p.Watches() })
	})
	return err
}

// Routine returns what the workers poll, or nothing unless all are idle.
func (r *Run) Routine() queue.Routine {
	running, areAll := r.RunningWorkers()
	if !areAll {
		return nil
	}
	var traffic []*queue.Traffic
	for _, p := range running {
		traffic = append(traffic, &p.Traffic)
	}
	return queue.RoutineOf(traffic, r.Now(), r.options.Service.Publisher != "")
}

// noticeForeignPolls makes the workers foreign if they are idle, and have sent no command of the
// protocol.
func (r *Run) noticeForeignPolls() {
	if r.IsForeign() || len(r.Journal.Prefixes()) > 0 {
		return
	}
	if polled := r.Routine().Collections(); len(polled) > 0 {
		r.Journal.SetForeign("it polls " + strings.Join(polled, ", ") + ", and has no PREFIX.subscriptions")
	}
}

// refuseForeign returns an error if the workers are foreign, and the run can judge only by the
// protocol's invariants.
func (r *Run) refuseForeign() error {
	why := r.Journal.Foreign()
	if why == "" || (r.options.HasTrials && r.options.Service.Load == "") {
		return nil
	}
	return fmt.Errorf("%w: your service does not follow the protocol: %s; \"simrun table --worker\" judges it by its own data",
		rig.ErrWorker, why)
}
