package bench

// The trace of the current trial, and when its workers have last done something.

import (
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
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
	counts      map[string]int // of the jobs' steps, by name
}

// lastTimes says what the workers have done lately.
type lastTimes struct {
	// active is the time of the last write or call for a job, injected that of the last fault, and
	// stepped that of the last step that may have started a timer.
	active, injected, stepped time.Duration
	// name is that of the last step of a job, and count says how often it has come. If it has come
	// twice in a row, as a heartbeat does, beat is the time between.
	name  string
	count int
	beat  time.Duration
	// isHeld says that a job has taken one of its usual steps, and no fault has stopped it since.
	isHeld bool
	// steps counts those of the jobs, and background the other changes and calls.
	steps, background int
}

// maxOutput bounds the lines that a trace keeps of its processes' output.
const maxOutput = 200

// Record implements player.Director.
func (b *Bench) Record(p *player.Process, step history.Step) {
	if step.Kind == history.Command && !b.isTraced(p, &step) {
		return
	}
	l := &b.log
	l.mu.Lock()
	defer l.mu.Unlock()
	step.At = b.run.Now()
	step.Process = p.Name
	step.Incarnation = p.Number
	switch {
	case step.Kind == history.Output:
		l.outputLines++
		if l.outputLines > maxOutput {
			return
		}
	case step.IsBackground && (len(step.Changed) > 0 || step.Shape != ""):
		l.last.background++
	case step.IsBackground, step.Kind == history.Command && !step.Changes:
	case step.IsWork() && !b.IsOfProtocol(step.Collection):
		l.noteWork(&step)
		l.last.isHeld = b.Queue().Life.CountOf(step.Name) > 0
	default:
		l.last.stepped = step.At
		l.last.beat = 0
	}
	if step.Kind == history.Injection {
		l.last.injected = step.At
		kind, _ := b.trial.Load().Fault()
		l.last.isHeld = l.last.isHeld && !slices.Contains([]faults.Kind{faults.Crash, faults.Freeze, faults.Refuse}, kind)
		if l.victim == nil && !p.IsPublisher() {
			l.victim = p.Program
		}
	}
	l.trace = append(l.trace, step)
}

// noteWork needs the lock.
func (l *log) noteWork(step *history.Step) {
	l.last.beat = 0
	if step.Name == l.last.name && step.Kind == history.Command {
		l.last.beat = step.At - l.last.stepped
	}
	if l.counts == nil {
		l.counts = map[string]int{}
	}
	l.counts[step.Name]++
	l.last.name = step.Name
	l.last.count = l.counts[step.Name]
	l.last.steps++
	l.last.active = step.At
	l.last.stepped = step.At
}

// isTraced leaves out the polls that find nothing.
func (b *Bench) isTraced(p *player.Process, step *history.Step) bool {
	q := b.Queue()
	switch {
	case step.Name == "":
		return false
	case p.IsPublisher(): // the built-in one also sets the collections up
		return p.IsGuarded || step.Name == string(protocol.Publish)
	case step.Changes, step.Fails && !q.HasLife: // an error may explain why no job is handled
		return true
	}
	return !q.IsBesideJob(step) && (!step.IsBackground || b.stage.Load() == nil)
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
	l.counts = nil
	l.last = lastTimes{active: l.last.active, injected: l.last.injected, stepped: l.last.stepped}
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
