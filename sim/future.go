package sim

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
)

// futures tells whether two runs go on alike, without a look at any document. What a process does
// next is decided by when its tasks had their turns, and by what the database held then; what the
// database holds is decided by who wrote, and what that process had seen. So two kinds of running
// hashes, of turns and of writes, stand for everything.
type futures struct {
	writes  digest.Sum
	expiry  *timer          // of the TTL monitor
	limit   *timer          // of the run
	outside []func() uint64 // see Outlives
	known   func(future uint64) bool
}

// EndIf sets a function that is asked once whether the run may end early: when all faults of the
// plan are over and no task is ready. Runs with equal futures go on alike, if they have the same
// processes, seed and configuration.
func (w *World) EndIf(known func(future uint64) bool) { w.known = known }

// EndedEarly tells whether the run has ended so.
func (w *World) EndedEarly() bool { return w.ended == endedEarly }

const endedEarly = "early"

// Outlives adds to the future what lies outside of the processes, so that they find it again after
// a crash: memory returns a digest of it.
func (w *World) Outlives(memory func() uint64) { w.outside = append(w.outside, memory) }

func (p *Process) noteTurn(t *task) {
	if p.world.known == nil {
		return // nobody asks, or not again
	}
	p.history = p.history.Numbers(int64(p.world.writes), int64(p.world.now), int64(t.number)).Flags(t.woken, t.timedOut)
}

// noteWrite takes in a write of a process, wherever it wrote, or of the database itself.
func (w *World) noteWrite(process int) {
	if w.known == nil {
		return
	}
	w.writes = w.writes.Numbers(int64(w.now), int64(process))
	if process > 0 {
		w.writes = w.writes.Numbers(int64(w.processes[process-1].history))
	}
}

// noteFault takes in a fault as if it had written something. A crash shows in its process.
func (w *World) noteFault(fault faults.Fault) {
	if fault.Kind != faults.Crash {
		w.writes = w.writes.Numbers(int64(w.now)).Text(fault.String())
	}
}

func (w *World) endsEarly() bool {
	if w.known == nil || len(w.pending) > 0 || w.closing {
		return false
	}
	future, whole := w.future()
	if !whole {
		return false
	}
	known := w.known
	if w.known = nil; known(uint64(future)) {
		w.ended = endedEarly
	}
	return w.ended != ""
}

// future is not whole while something is under way that it does not know.
func (w *World) future() (sum digest.Sum, whole bool) {
	if w.set != nil || !w.listed() || len(w.choices) > 0 || len(w.waiting) > 0 {
		return 0, false
	}
	sum = w.writes.Numbers(int64(w.now), int64(w.lastOver), int64(w.model.OplogLen()))
	for _, memory := range w.outside {
		sum = sum.Numbers(int64(memory()))
	}
	for _, p := range w.processes {
		if p.frozen > 0 || p.cutOff > 0 || p.clock != (clock{}) {
			return 0, false
		}
		sum = sum.Numbers(int64(p.incarnation)).Flags(p.dead)
		if !p.dead { // what the dead have seen is forgotten
			sum = sum.Numbers(int64(p.history))
		}
	}
	return w.timersAhead(sum)
}

func (w *World) timersAhead(sum digest.Sum) (_ digest.Sum, known bool) {
	timers := slices.SortedFunc(slices.Values(w.timers), (*timer).compare)
	for _, t := range timers {
		sum = sum.Numbers(int64(t.at))
		restarts := slices.IndexFunc(w.processes, func(p *Process) bool { return p.restart == t })
		switch {
		case t.task != nil:
			sum = sum.Numbers(int64(t.task.process.index), int64(t.task.number))
		case t == w.expiry, t == w.limit, restarts >= 0:
			sum = sum.Numbers(int64(restarts))
		default:
			return 0, false
		}
	}
	return sum, true
}
