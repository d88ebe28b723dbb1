package bench

// The trace of the current trial, and when its workers have last done something.

import (
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// log is safe for concurrent use.
type log struct {
	mu          sync.Mutex
	trace       history.Trace
	outputLines int
	victim      *rig.Program // the first worker that has had a fault
	last        lastTimes
}

// lastTimes has the time of the last write or call for a job, of the last fault, and of the last
// step that may have started a timer.
type lastTimes struct{ active, injected, stepped time.Duration }

// maxOutput bounds the lines that a trace keeps of its processes' output.
const maxOutput = 200

// Record implements player.Director. It leaves out what idle workers do.
func (b *Bench) Record(p *player.Process, step history.Step) {
	if step.Kind == history.Command && !b.noteCommand(p, &step) {
		return
	}
	isRoutineCall := step.Kind == history.Call && !step.Writes && b.profile.routineCalls.Has(step.Name)
	isIdleCommand := step.Kind == history.Command && !step.Changes
	l := &b.log
	l.mu.Lock()
	defer l.mu.Unlock()
	step.At = b.run.Now()
	step.Process = p.Name
	step.Incarnation = p.Number
	switch step.Kind {
	case history.Output:
		l.outputLines++
		if l.outputLines > maxOutput {
			return
		}
	case history.Injection:
		l.last.injected = step.At
		if l.victim == nil && !p.IsPublisher() {
			l.victim = p.Program
		}
	}
	if step.Kind != history.Output && !isRoutineCall && !isIdleCommand {
		l.last.stepped = step.At
	}
	l.trace = append(l.trace, step)
}

// noteCommand reports whether a command that has run belongs in the trace. One that has moved a job
// on keeps the trial from ending.
func (b *Bench) noteCommand(p *player.Process, step *history.Step) (isTraced bool) {
	q, collection := b.Queue(), step.Collection
	b.expiring.note(step)
	if b.service.Ignored.Has(collection) && !q.Has(collection) && !b.run.IsPublished(collection) {
		return false
	}
	isBackground, isLeftOut := q.IsBackground(step.Name), q.IsLeftOut(collection)
	if step.Changes && !p.IsPublisher() && !isBackground && !isLeftOut && (step.IsOwn || b.run.IsForeign()) {
		b.log.noteActivity(b.run.Now())
	}
	if p.IsPublisher() { // the built-in one also sets the collections up
		return step.Name != "" && (p.IsGuarded || step.Name == string(protocol.Publish))
	}
	if step.Fails && !q.HasLife { // it may explain why no job is handled
		return step.Name != ""
	}
	return step.Name != "" && !isBackground && (step.Changes || !(q.IsPoll(step.Name) || isLeftOut))
}

// soFar returns the trace, which the caller must not change.
func (l *log) soFar() history.Trace {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.trace)
}

// take returns the trace and its victim, and begins another.
func (l *log) take() (trace history.Trace, victim *rig.Program) {
	l.mu.Lock()
	defer l.mu.Unlock()
	trace, victim = l.trace, l.victim
	l.trace = nil
	l.victim = nil
	l.outputLines = 0
	return trace, victim
}

func (l *log) times() lastTimes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// noteActivity records that a worker has worked on a job.
func (l *log) noteActivity(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last.active = now
}

// noteStep makes the next skip a small one.
func (l *log) noteStep(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last.stepped = now
}
