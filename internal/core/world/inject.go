package world

// How the faults of a plan fire. Each kind is defined with its backend, in a file faults_*.go or in
// the package of its store.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// The names that the definitions of faults use most.
type (
	definition = injection.Definition
	try        = injection.Try
	site       = injection.Site
	setting    = injection.Setting
)

const before, unanswered, after = faults.Before, faults.Unanswered, faults.After

// effect is what a fault does when it fires. A fault without one changes how a server handles the
// call: the server finds it with task.injected.
type effect func(t *Task, fault faults.Fault)

var effects = map[faults.Kind]effect{}

func define(d definition, apply effect) {
	injection.Define(d)
	effects[d.Kind] = apply
}

// SetEffect gives its effect to a fault that a Plugin defines. Call it while the program
// initializes.
func SetEffect(kind faults.Kind, apply func(*Task, faults.Fault)) { effects[kind] = apply }

// DefineForServer defines a fault that fires only at the calls of the peers that support it, and
// stays pending elsewhere.
func DefineForServer(d definition, peers ...*Peer) {
	injection.Define(d)
	serverFaults = append(serverFaults, d.Kind)
	for _, p := range peers {
		p.faultKinds = append(p.faultKinds, d.Kind)
	}
}

var serverFaults []faults.Kind

// dueFaults are the faults planned for one hit of an injection point, at any position.
type dueFaults []*faultspec.Planned[faults.Fault]

// CountHit counts a hit of the injection point. Counts go on across restarts of a process.
func (w *World) CountHit(t *Task, point string) dueFaults {
	t.point, t.fired = point, nil
	return w.countHitOf(t.process, point)
}

func (w *World) countHitOf(p *Process, point string) dueFaults {
	if w.disruption.healed {
		return nil
	}
	due := w.faults.Due(func(f *faults.Fault) bool { return f.Point == point && w.targets(f, p) })
	return p.burst.extend(due, point, w.now)
}

func (w *World) targets(f *faults.Fault, p *Process) bool {
	return f.Process == p.name ||
		f.Process == faults.AnyProcess && !slices.Contains(w.journal.Processes, faults.AnyProcess) // unless one has that name
}

// Inject applies the due faults of this position; of serverFaults, only those that are supported.
// It reports whether the in-flight message is lost. If the process is killed it does not return.
func (w *World) Inject(t *Task, due dueFaults, position faults.Position, supported ...faults.Kind) (lost bool) {
	if t.sending && position == unanswered {
		w.packetSent(t)
	}
	t.lost = false
	for _, p := range due {
		kind := p.Fault.Kind
		if p.Done || p.Fault.Position != position || slices.Contains(serverFaults, kind) && !slices.Contains(supported, kind) {
			continue
		}
		if kind.IsAction() {
			p.Done = w.act(t, p.Fault)
			continue
		}
		p.Done, t.fired = true, append(t.fired, p.Fault)
		w.recordFault(t, p.Fault)
		if apply := effects[kind]; apply != nil {
			apply(t, p.Fault)
		}
	}
	if position != after && !t.lost {
		t.addLatency()
	}
	return t.lost
}

func (w *World) recordFault(t *Task, fault faults.Fault) {
	w.RecordTask(journal.FaultStruck, t, &journal.Fault{Fault: fault})
	if w.Fired != nil {
		w.Fired(t.process, fault)
	}
}

// Injected returns the fault of a kind that has fired at the task's current call. t may be nil.
func (t *Task) Injected(kind faults.Kind) (_ faults.Fault, fired bool) {
	if t != nil {
		for _, fault := range slices.Backward(t.fired) {
			if fault.Kind == kind {
				return fault, true
			}
		}
	}
	return faults.Fault{}, false
}

// Take is injected for a fault that acts only once in a call.
func (t *Task) Take(kind faults.Kind) (fault faults.Fault, fired bool) {
	if fault, fired = t.Injected(kind); fired {
		t.fired = slices.DeleteFunc(t.fired, func(f faults.Fault) bool { return f.Kind == kind })
	}
	return fault, fired
}

// HoldRun calls onEnd after a fault's duration, and keeps the run open until then. No run waits for
// a fault that never ends.
func (w *World) HoldRun(span time.Duration, onEnd func()) *timer {
	if span >= faults.Forever {
		return w.After(span, onEnd)
	}
	return w.startFaultTimer(&w.activeFaults, span, onEnd)
}

// holder is HoldRun or holdForLatency.
type holder func(span time.Duration, onEnd func()) *timer

// holdForLatency is HoldRun for a delay that is no fault of its own; see LastFault.
func (w *World) holdForLatency(span time.Duration, onEnd func()) *timer {
	w.activeFaults++
	return w.After(span, func() {
		w.activeFaults--
		w.lastDelayEnd = w.now
		onEnd()
	})
}

// OnlyRestartsHoldRun reports whether no fault is active, apart from pending restarts.
func (w *World) OnlyRestartsHoldRun() bool {
	held := w.activeFaults + w.ambientFaults
	for _, p := range w.processes {
		if p.restart != nil {
			held--
		}
	}
	return held == 0
}

// HoldWhileAlive is holdRun for a fault of the environment, which matters only while a process is
// alive.
func (w *World) HoldWhileAlive(span time.Duration, onEnd func()) {
	w.startFaultTimer(&w.ambientFaults, span, onEnd)
}

func (w *World) startFaultTimer(counter *int, span time.Duration, onEnd func()) *timer {
	*counter++
	w.faultEnds = append(slices.DeleteFunc(w.faultEnds, func(end time.Duration) bool { return end <= w.now }), w.now+span)
	return w.After(span, func() {
		*counter--
		w.lastFaultEnd = w.now
		onEnd()
	})
}
