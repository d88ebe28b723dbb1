package runtime

// Goroutines that nothing can wake. The collector's leak detection finds them: it scans the stack
// of a blocked goroutine only once what that goroutine waits for is marked. It does not know the
// waits of a simulation, so these functions answer for every goroutine in a bubble.

import "unsafe"

// simLeakState is part of every goroutine.
type simLeakState struct {
	started     []uintptr // the stack of its go statement
	suspect     bool      // its stack is no root
	unreachable bool      // it was a suspect that nothing could wake
	mutex       uintptr   // that a suspect waits for
}

// simStarter returns the stack of a goroutine that is starting another. A timer has none.
func simStarter(parent *g) []uintptr {
	if gp := getg(); parent == gp || parent != gp.m.curg {
		return nil
	}
	stack := make([]uintptr, 16)
	return stack[:gcallers(parent, 0, stack)]
}

func (gp *g) simSuspectAtChannel() bool {
	reason := gp.waitreason
	return gp.sim.suspect && (reason == waitReasonSynctestChanReceive ||
		reason == waitReasonSynctestChanSend || reason == waitReasonSynctestSelect)
}

func (gp *g) simSuspectAtSync() bool {
	reason := gp.waitreason
	return gp.sim.suspect && (reason == waitReasonSyncCondWait || reason == waitReasonSynctestWaitGroupWait)
}

// simMayWake reports whether the collector has reached what a goroutine waits for.
func (gp *g) simMayWake() bool {
	switch {
	case !gp.sim.suspect || readgstatus(gp) != _Gwaiting:
		return true
	case gp.simSuspectAtChannel():
		for s := gp.waiting; s != nil; s = s.waitlink {
			if isMarkedOrNotInHeap(unsafe.Pointer(s.c.get())) {
				return true
			}
		}
	case gp.simSuspectAtSync():
		return gp.waiting == nil || isMarkedOrNotInHeap(gp.waiting.elem.get())
	case gp.waitreason == waitReasonSimLock:
		return isMarkedOrNotInHeap(unsafe.Pointer(gp.sim.mutex))
	}
	return false
}

func simCanLeak(reason waitReason) bool {
	switch reason {
	case waitReasonSynctestChanReceive, waitReasonSynctestChanSend, waitReasonSynctestSelect,
		waitReasonChanReceiveNilChan, waitReasonChanSendNilChan, waitReasonSelectNoCases,
		waitReasonSyncCondWait, waitReasonSynctestWaitGroupWait, waitReasonSimLock:
		return true
	}
	return false
}

// SimMayLeak reports whether the caller can ask for the leaks of its process.
func SimMayLeak() bool { return simMortal() }

// SimLeaked returns the leaked goroutines of the caller's process. The caller's parent waits for
// the result, and so is none.
func SimLeaked() (leaked []SimGoroutine) {
	p := SimCurrent()
	ids := simUnreachableBut(p, getg().sim.parent)
	for _, g := range simBlocked(p, true) {
		for _, id := range ids {
			if g.ID == id {
				leaked = append(leaked, g)
			}
		}
	}
	return leaked
}

func simUnreachable(p *SimProcess) (ids []int) { return simUnreachableBut(p, 0) }

// simUnreachableBut takes the ID of a goroutine whose stack is a root. It keeps the turn while the
// collector runs, so its simulation stands still.
func simUnreachableBut(p *SimProcess, root int) (ids []int) {
	self := getg()
	w := simOf(self)
	for i := range w.waits {
		w.waits[i].goroutine.sim.mutex = uintptr(w.waits[i].Address)
	}
	// The lists of locks would make every mutex reachable, and the struct around it. Their pointers
	// move to this stack, which is scanned last.
	holds, waits := simHide(w.holds, p), simHide(w.waits, p)
	for gp := w.all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		gp.sim.unreachable = false
		gp.sim.suspect = gp.sim.process == p && gp != self && gp.sim.id != root && !gp.sim.queued && simCanLeak(gp.waitreason)
	}
	call, bubble := new(simLeakCall), self.bubble
	call.caller.set(self)
	self.bubble = nil
	SimGo(call)
	self.bubble = bubble
	semacquire(&call.done)
	for gp := w.all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		if gp.sim.suspect && gp.sim.unreachable {
			ids = append(ids, gp.sim.id)
		}
		gp.sim.suspect = false
	}
	simRestore(w.holds, holds)
	simRestore(w.waits, waits)
	return ids
}

func simHide(requests []simLockRequest, p *SimProcess) []unsafe.Pointer {
	addresses := make([]unsafe.Pointer, len(requests))
	for i := range requests {
		if addresses[i] = requests[i].Address; requests[i].Process == p {
			requests[i].Address = nil
		}
	}
	return addresses
}

func simRestore(requests []simLockRequest, addresses []unsafe.Pointer) {
	for i := range requests {
		requests[i].Address = addresses[i]
	}
}

type simLeakCall struct {
	caller guintptr
	done   uint32
}

// Run runs outside the bubble. Parallel simulations share a cycle of the collector if they can.
func (c *simLeakCall) Run() {
	caller := c.caller.ptr()
	for readgstatus(caller) != _Gwaiting || caller.waitreason != waitReasonSemacquire || caller.waiting == nil {
		SimBackOff()
	}
	caller.sim.suspect = true
	work.goroutineLeak.pending.Store(true)
	cycle := work.cycles.Load() // this one or the next takes the request
	gcWaitOnMark(cycle)
	gcStart(gcTrigger{kind: gcTriggerCycle, n: cycle + 1})
	gcWaitOnMark(cycle + 1)
	caller.sim.suspect = false
	semrelease(&c.done)
}

// simOwnBlock reports whether a small object without pointers needs a block of its own. Such
// objects usually share one, and a neighbour would keep a leaked mutex reachable.
func simOwnBlock(size uintptr, typ *_type) bool {
	if size == 0 || size >= maxTinySize {
		return false
	}
	p := getg().sim.process
	return p != nil && p.TraceStarts && (typ == nil || !typ.Pointers())
}
