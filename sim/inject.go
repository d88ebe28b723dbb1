package sim

// How the faults of a plan fire. Each kind is defined with its backend, in a file faults_*.go or in
// the package of its store.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/sim/journal"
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
type effect func(t *task, fault faults.Fault)

var effects = map[faults.Kind]effect{}

func define(d definition, apply effect) {
	injection.Define(d)
	effects[d.Kind] = apply
}

// defineForServer defines a fault that fires only at the calls of the peers that support it, and
// stays pending elsewhere.
func defineForServer(d definition, peers ...*peer) {
	injection.Define(d)
	serverFaults = append(serverFaults, d.Kind)
	for _, p := range peers {
		p.faultKinds = append(p.faultKinds, d.Kind)
	}
}

var serverFaults []faults.Kind

// dueFaults are the faults planned for one hit of an injection point, at any position.
type dueFaults []*faultspec.Planned[faults.Fault]

// countHit counts a hit of the injection point. Counts go on across restarts of a process.
func (w *World) countHit(t *task, point string) dueFaults {
	t.point, t.fired = point, nil
	return w.countHitOf(t.process, point)
}

func (w *World) countHitOf(p *Process, point string) dueFaults {
	return w.faults.Due(func(f *faults.Fault) bool {
		return f.Point == point && (f.Process == p.name ||
			f.Process == faults.AnyProcess && !slices.Contains(w.journal.Processes, faults.AnyProcess)) // unless one has that name
	})
}

func (w *World) hasPendingFaults() bool {
	return slices.ContainsFunc(w.faults, func(p *faultspec.Planned[faults.Fault]) bool { return !p.Done })
}

// inject applies the due faults of this position; of serverFaults, only those that are supported.
// It reports whether the in-flight message is lost. If the process is killed it does not return.
func (w *World) inject(t *task, due dueFaults, position faults.Position, supported ...faults.Kind) (lost bool) {
	if t.sending && position == unanswered {
		w.packetSent(t)
	}
	t.lost = false
	for _, p := range due {
		kind := p.Fault.Kind
		if p.Done || p.Fault.Position != position || slices.Contains(serverFaults, kind) && !slices.Contains(supported, kind) {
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

func (w *World) recordFault(t *task, fault faults.Fault) {
	w.digestFault(fault)
	w.recordTask(journal.FaultStruck, t, &journal.Fault{Fault: fault})
}

// injected returns the fault of a kind that has fired at the task's current call. t may be nil.
func (t *task) injected(kind faults.Kind) (_ faults.Fault, fired bool) {
	if t != nil {
		for _, fault := range slices.Backward(t.fired) {
			if fault.Kind == kind {
				return fault, true
			}
		}
	}
	return faults.Fault{}, false
}

// take is injected for a fault that acts only once in a call.
func (t *task) take(kind faults.Kind) (fault faults.Fault, fired bool) {
	if fault, fired = t.injected(kind); fired {
		t.fired = slices.DeleteFunc(t.fired, func(f faults.Fault) bool { return f.Kind == kind })
	}
	return fault, fired
}

// holdRun calls onEnd after a fault's duration, and keeps the run open until then.
func (w *World) holdRun(span time.Duration, onEnd func()) *timer {
	return w.startFaultTimer(&w.activeFaults, span, onEnd)
}

// holdWhileAlive is holdRun for a fault of the environment, which matters only while a process is
// alive.
func (w *World) holdWhileAlive(span time.Duration, onEnd func()) {
	w.startFaultTimer(&w.ambientFaults, span, onEnd)
}

func (w *World) startFaultTimer(counter *int, span time.Duration, onEnd func()) *timer {
	*counter++
	return w.after(span, func() {
		*counter--
		w.lastFaultEnd = w.now
		onEnd()
	})
}
