package runtime

// Goroutines that keep virtual time from advancing.

import "unsafe"

const (
	// simPatience is how many operations a process may make at one instant. Below it, nothing here
	// changes a schedule.
	simPatience = 1 << 20
	// simSampleEvery is prime, so that samples reach every operation of a loop.
	simSampleEvery = 8191
)

// simBusyState is part of every goroutine.
type simBusyState struct {
	operations int   // since its process lost patience
	polled     int64 // when it last woke in SimProcess.Busy
	uncounted  int   // the depth of nested calls of simSuspendCount
	inBusy     bool
	settling   bool // in SimSettle
}

func simSuspendCount() { getg().sim.uncounted++ }

func simResumeCount() { getg().sim.uncounted-- }

// simCount is called before each operation with which a loop may poll.
func simCount() {
	gp := getg()
	p := gp.sim.process
	if p == nil || gp.bubble == nil || gp.sim.uncounted > 0 {
		return
	}
	now := gp.bubble.now
	if p.Instant != now {
		p.Instant, p.Operations = now, 0
	}
	if p.Operations++; p.Operations <= simPatience && gp.sim.polled != now {
		return
	}
	if gp.sim.operations++; gp.sim.operations%simSampleEvery != 0 || gp.sim.inBusy || !simMayCallHarness() {
		return
	}
	gp.sim.inBusy = true
	if p.Busy(gp.sim.id) {
		gp.sim.polled = gp.bubble.now
	}
	gp.sim.inBusy = false
}

func simMayCallHarness() bool {
	gp := getg()
	return simMortal() && gp.m.locks == 0 && gp.m.mallocing == 0 && !gp.sim.inKernel
}

func simAllocating(bytes uintptr) {
	if bytes >= SimHugeAllocation && simMayCallHarness() {
		getg().sim.process.Allocating(bytes)
	}
}

func simBubble() unsafe.Pointer { return unsafe.Pointer(getg().bubble) }

func simClock(bubble unsafe.Pointer) int64 { return (*synctestBubble)(bubble).now }

// simInterrupt relies on stopping the world, which leaves the goroutine with the turn runnable and
// all others of the bubble waiting.
func simInterrupt(bubble unsafe.Pointer, inspect func(*SimProcess, []uintptr) bool) {
	w, stack, depth := &(*synctestBubble)(bubble).sim, make([]uintptr, 64), 0
	stopped := stopTheWorld(stwAllGoroutinesStack)
	gp := w.all.ptr()
	for gp != nil && (gp.sim.process == nil || readgstatus(gp) != _Grunnable) {
		gp = gp.sim.next.ptr()
	}
	if gp == nil {
		inspect(nil, nil)
	} else {
		systemstack(func() { depth = gcallers(gp, 0, stack) })
		if inspect(gp.sim.process, stack[:depth]) {
			gp.sim.killed, gp.sim.doomed = true, true
		}
	}
	startTheWorld(stopped)
}

// simGoroutines counts those of the caller's process.
func simGoroutines() (count int) {
	me := getg()
	for gp := simOf(me).all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		if gp.sim.process == me.sim.process {
			count++
		}
	}
	return count
}

func simTurn(bubble unsafe.Pointer) uint64 {
	if w := &(*synctestBubble)(bubble).sim; w.listed {
		return w.checksum
	}
	return 0
}
