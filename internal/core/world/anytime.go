package world

// Faults that do not wait for a call of their process: at a given time, and when a packet arrives.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// setFaultTimers makes every process visit each point time.DURATION of the plan at that time.
func (w *World) setFaultTimers() {
	set := map[string]bool{}
	for _, fault := range w.config.Plan.Faults {
		at, timed := faultspec.TimeOf(fault.Point)
		if !timed || set[fault.Point] {
			continue
		}
		set[fault.Point] = true
		w.After(at, func() {
			for _, p := range w.processes {
				w.visit(p, fault.Point)()
			}
		})
	}
}

// packetSent makes the receiver of a task's packet visit net.receive.SENDER when it arrives.
func (w *World) packetSent(t *Task) {
	receiver, isPacket := strings.CutPrefix(t.point, simos.PointSend)
	if !isPacket || !w.plansReceipt() {
		return
	}
	for _, p := range w.processes {
		if p.name != receiver {
			continue
		}
		point := faultspec.PointReceive + t.process.name
		if delay := max(t.delay, t.process.partitionedUntil-w.now, p.partitionedUntil-w.now, w.cutFor(t.process.name, p.name)); delay > 0 {
			// At the very instant of the arrival, the reader's own timer would fire first.
			w.After(delay-1, func() { w.After(1, w.visit(p, point)) })
		} else {
			w.visit(p, point)()
		}
	}
}

func (w *World) plansReceipt() bool {
	for _, planned := range w.faults {
		if !planned.Done && strings.HasPrefix(planned.Fault.Point, faultspec.PointReceive) {
			return true
		}
	}
	return false
}

// visit takes a live process through an injection point, whatever its goroutines are doing. Faults
// of the position "before" fire at once. The others fire after leave is called, when the goroutines
// have run and blocked.
func (w *World) visit(p *Process, point string) (leave func()) {
	var due dueFaults
	if !p.dead {
		due = w.countHitOf(p, point)
		w.injectDetached(p, due)
	}
	return func() {
		for _, planned := range due {
			if position := planned.Fault.Position; position != faults.Before && !p.dead {
				w.Spawn(p, point, func() { w.Inject(w.current, dueFaults{planned}, position) })
			}
		}
	}
}

// injectDetached stops the unwinding that a crash starts: the caller is not of the dead process.
func (w *World) injectDetached(p *Process, due dueFaults) {
	defer func() {
		if value := recover(); value != nil && value != w.config.Killed {
			panic(value)
		}
	}()
	w.Inject(&Task{process: p, detached: true}, due, faults.Before)
}
