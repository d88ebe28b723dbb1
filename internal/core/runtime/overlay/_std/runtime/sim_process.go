package runtime

// Simulated processes: their clock, their boundary, and their end.

import (
	"internal/abi"
	"internal/runtime/sys"
)

// SimCurrent returns the caller's process, or nil.
func SimCurrent() *SimProcess { return getg().sim.process }

// SimEnter moves the caller into a process. It returns when that process may run.
func SimEnter(p *SimProcess) {
	gp := getg()
	if simOf(gp) == nil {
		return
	}
	gp.paniconfault = gp.paniconfault || p != nil
	if p != nil && gp.sim.lineage == 0 {
		p.Entered++
		gp.sim.lineage = simMix(uint64(p.PID), p.Entered)
	}
	if gp.sim.process = p; p != nil && (p.Frozen || p.Halted || p.Dead) {
		gp.sim.killed = p.Dead
		simYield()
	}
}

// SimVariable returns the caller's process's own copy of a package variable, or nil outside a
// process. It starts at 0.
func SimVariable(name string) *int64 {
	p := SimCurrent()
	if p == nil {
		return nil
	}
	value, known := p.Locals[name].(*int64)
	if !known {
		value = new(int64)
		p.Locals[name] = value
	}
	return value
}

// SimPID returns the PID that a process sees.
func SimPID(p *SimProcess) int {
	if p.AskedPID = true; p.ReusedPID != 0 {
		return p.ReusedPID
	}
	return p.PID
}

// simNow includes a monotonic reading, so that a skewed wall clock leaves time.Since alone.
func simNow(b *synctestBubble) (sec int64, nsec int32, mono int64) {
	if now, ok := simSeparateClock(b); ok {
		return now / 1e9, int32(now % 1e9), now - b.sim.start + 1e9
	}
	wall := b.now
	mono = b.now - b.sim.start + 1e9
	if p := SimCurrent(); p != nil {
		if p.ClockFloor != nil {
			wall = max(wall, *p.ClockFloor)
		}
		wall += p.ClockOffset
		if p.Synctests == 0 {
			wall += p.Gaps
			mono += p.Gaps
		}
	}
	return wall / 1e9, int32(wall % 1e9), mono
}

// simMortal reports whether the caller is a goroutine that can end with its process.
func simMortal() bool {
	gp := getg()
	w := simOf(gp)
	return w != nil && gp.sim.process != nil && gp == gp.m.curg && gp != w.main.ptr()
}

// SimDie halts the caller's process until the harness kills it. It returns only outside a process.
func SimDie(death SimDeath) {
	gp := getg()
	if !simMortal() || gp.m.locks > 0 {
		return
	}
	p := gp.sim.process
	p.Died(death)
	p.Halted = true
	simOf(gp).unlockAll(p)
	simYield()
}

// SimMisuse ends a process that uses something from outside its simulation.
func SimMisuse(what string) { SimDie(SimDeath{Misuse: what}) }

func simPanicked(value any) {
	if simMortal() {
		runningPanicDefers.Add(-1)
		SimDie(SimDeath{Panic: value})
	}
}

// simCrossing is called when a channel is used outside its bubble, and reports whether that is
// fatal. A goroutine outside of any simulation waits for the end of the channel's instead.
func simCrossing(c *hchan) (fatal bool) {
	SimMisuse("a channel that was made in another run")
	w := &c.bubble.sim
	if !w.began || getg().bubble != nil {
		return true
	}
	for !w.ended.Load() {
		timeSleep(1e6)
	}
	return false
}

const simForeignChannel = "a channel that was made outside the simulation"

// simCheckWait is called, with the channel locked, before the caller blocks on it.
func simCheckWait(c *hchan) {
	if c.bubble == nil && simMortal() {
		unlock(&c.lock)
		SimMisuse(simForeignChannel)
	}
}

func simKill(p *SimProcess) {
	p.Dead = true
	simOf(getg()).kill(p)
}

// kill queues the goroutines of a process, or with nil all, for simDestroy.
func (w *simWorld) kill(p *SimProcess) {
	for gp := w.all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		if gp != getg() && (p == nil || gp.sim.process == p) {
			gp.sim.killed = true
			simQueue(gp)
		}
	}
	w.unlockAll(p)
}

// simDestroy makes a killed goroutine resume as if its function had returned. It runs on the
// scheduler's stack while the goroutine counts as running, so the collector leaves its stack alone.
func simDestroy(gp *g) {
	if gp.asyncSafePoint { // simInterrupt has found it in a loop without calls
		xRegRestore(gp)
		gp.asyncSafePoint = false
	}
	if gp.timer != nil {
		gp.timer.stop()
	}
	switch s := gp.waiting; {
	case s == nil:
	case gp.waitreason == waitReasonSyncCondWait:
		simLeaveCond(s)
	case gp.waitreason == waitReasonSynctestWaitGroupWait:
		simLeaveSemaphore(s)
	default:
		for ; s != nil; s = s.waitlink {
			simLeaveChannel(s)
		}
	}
	gp.sim.doomed, gp.activeStackChans, gp.coroexit = false, false, false
	gp.waiting, gp.param, gp._defer, gp._panic, gp.coroarg = nil, nil, nil, nil, nil
	gp.selectDone.Store(0)
	gp.sched.sp, gp.sched.pc = gp.stktopsp, abi.FuncPCABI0(goexit)+sys.PCQuantum
	gp.sched.lr, gp.sched.bp, gp.sched.ctxt = 0, 0, nil
}

func simLeaveChannel(s *sudog) {
	c := s.c.get()
	lock(&c.lock)
	for _, queue := range [...]*waitq{&c.sendq, &c.recvq} {
		for other := queue.first; other != nil; other = other.next {
			if other == s {
				queue.dequeueSudoG(s)
				break
			}
		}
	}
	s.elem.set(nil) // it points into the stack
	unlock(&c.lock)
	if c.timer != nil {
		unblockTimerChan(c)
	}
}

func simLeaveCond(s *sudog) {
	list := (*notifyList)(s.elem.get())
	lock(&list.lock)
	list.tail = nil
	for at := &list.head; *at != nil; {
		if *at == s {
			*at = s.next
		} else {
			list.tail, at = *at, &(*at).next
		}
	}
	unlock(&list.lock)
}

// simLeaveSemaphore empties the queue. The other waiters wake up, and join it again.
func simLeaveSemaphore(s *sudog) {
	address := (*uint32)(s.elem.get())
	for root := semtable.rootFor(address); ; {
		lock(&root.lock)
		waiter, _, _ := root.dequeue(address)
		unlock(&root.lock)
		if waiter == nil {
			return
		}
		if root.nwait.Add(-1); waiter != s {
			simQueue(waiter.g)
		}
	}
}

func simBlocked(p *SimProcess, stacks bool) (all []SimGoroutine) {
	w := simOf(getg())
	for gp := w.all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		if gp.sim.process != p || gp == getg() {
			continue
		}
		one := SimGoroutine{ID: gp.sim.id, Parent: gp.sim.parent, Wait: gp.waitreason.String(), Since: gp.sim.ran, Test: gp.sim.test}
		one.External = gp.sim.queued || gp.waitreason == waitReasonSleep
		for s := gp.waiting; s != nil && s.c.get() != nil; s = s.waitlink {
			one.External = one.External || s.c.get().timer != nil || s.c.get().simMaker != p.PID
		}
		if !gp.sim.queued {
			one.Holders = w.holdersAgainst(gp)
		}
		for active := gp._panic; active != nil && one.Panic == nil; active = active.link {
			if !active.goexit && !active.recovered {
				one.Panic = active.arg
			}
		}
		if stacks {
			one.Stack, one.Started = simStack(gp), gp.sim.started
		}
		all = append(all, one)
	}
	var timers []SimTimer
	for _, pending := range getg().bubble.timers.heap {
		if t := pending.timer; t.simProcess == p && !t.isChan && t.when > 0 {
			timer := SimTimer{Setter: int(t.sim.goroutine)}
			if f, ok := t.arg.(func()); ok && f != nil {
				timer.Function = abi.FuncPCABIInternal(f)
			}
			timers = append(timers, timer)
		}
	}
	if timers != nil {
		all = append(all, SimGoroutine{ID: -1, Wait: "time.AfterFunc", External: true, Timers: timers})
	}
	return all
}

// simStack takes the scan bit, since the collector may move the stack of a waiting goroutine.
func simStack(gp *g) []uintptr {
	stack, depth := make([]uintptr, 32), 0
	systemstack(func() {
		for !castogscanstatus(gp, _Gwaiting, _Gscanwaiting) {
			osyield()
		}
		depth = gcallers(gp, 0, stack)
		casfrom_Gscanstatus(gp, _Gscanwaiting, _Gwaiting)
	})
	return stack[:depth]
}
