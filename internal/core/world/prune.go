package world

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
)

// statePruner detects that two runs will continue identically, without reading any document. A
// process's behavior depends only on when its tasks ran and on the database's contents at those
// times. The contents depend only on which process wrote and what it had seen. So running hashes of
// task resumptions and of writes cover the whole state.
type statePruner struct {
	writes        digest.Sum
	limit         *timer          // of the run
	externalState []func() uint64 // see Outlives
	isKnown       func(future uint64) bool
}

// EndIf sets a function that is called once, when all faults are over and no task is ready. It
// receives a digest of the state, and ends the run early by returning true. Runs with equal digests
// continue identically, given the same processes, seed and configuration.
func (w *World) EndIf(known func(future uint64) bool) { w.isKnown = known }

// EndedEarly reports whether the function passed to EndIf ended the run.
func (w *World) EndedEarly() bool { return w.ended == endedEarly }

const endedEarly = "early"

// Outlives adds external state, which survives a crash, to the digest of EndIf. The function
// returns a hash of that state.
func (w *World) Outlives(state func() uint64) { w.externalState = append(w.externalState, state) }

func (p *Process) digestTurn(t *Task) {
	if p.world.isKnown == nil {
		return // pruning is off, or already decided
	}
	p.history = p.history.Numbers(int64(p.world.writes), int64(p.world.now), int64(t.number)).Flags(t.woken, t.timedOut)
}

// DigestWrite hashes a write to any store. Process 0 is the database itself.
func (w *World) DigestWrite(process int) {
	if w.isKnown == nil {
		return
	}
	w.writes = w.writes.Numbers(int64(w.now), int64(process))
	if process > 0 {
		w.writes = w.writes.Numbers(int64(w.processes[process-1].history))
	}
}

// DigestFault hashes a fault like a write. A crash already shows in its process's state.
func (w *World) DigestFault(fault faults.Fault) {
	if fault.Kind != faults.Crash {
		w.writes = w.writes.Numbers(int64(w.now)).Text(fault.String())
	}
}

func (w *World) endsEarly() bool {
	if w.isKnown == nil || w.closing || w.hasPendingFaults() {
		return false
	}
	future, complete := w.stateDigest()
	if !complete {
		return false
	}
	known := w.isKnown
	if w.isKnown = nil; known(uint64(future)) {
		w.ended = endedEarly
	}
	return w.ended != ""
}

// stateDigest hashes the world's state. It is incomplete while something that it does not cover is
// in progress.
func (w *World) stateDigest() (sum digest.Sum, complete bool) {
	if !w.config.Plugin.Digestible() || !w.listed() || len(w.choices) > 0 || len(w.waiting) > 0 {
		return 0, false
	}
	sum = w.writes.Numbers(int64(w.now), int64(max(w.lastFaultEnd, w.lastDelayEnd)), int64(w.config.Plugin.Writes()))
	for _, state := range w.externalState {
		sum = sum.Numbers(int64(state()))
	}
	for _, p := range w.processes {
		if p.frozen > 0 || p.partitions > 0 || p.clock != (clock{}) {
			return 0, false
		}
		sum = sum.Numbers(int64(p.incarnation)).Flags(p.dead)
		if !p.dead { // a dead process has no memory
			sum = sum.Numbers(int64(p.history))
		}
	}
	return w.digestTimers(sum)
}

func (w *World) digestTimers(sum digest.Sum) (_ digest.Sum, known bool) {
	timers := slices.SortedFunc(slices.Values(w.timers), (*timer).compare)
	for _, t := range timers {
		sum = sum.Numbers(int64(t.at))
		restarts := slices.IndexFunc(w.processes, func(p *Process) bool { return p.restart == t })
		switch {
		case t.task != nil:
			sum = sum.Numbers(int64(t.task.process.index), int64(t.task.number))
		case t.periodic, t == w.limit, restarts >= 0:
			sum = sum.Numbers(int64(restarts))
		default:
			return 0, false
		}
	}
	return sum, true
}
