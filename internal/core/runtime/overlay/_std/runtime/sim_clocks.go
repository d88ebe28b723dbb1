package runtime

// A real bubble of synctest has a clock of its own, and its time takes none outside. SimSynctest
// shares one clock with the rest of the test. This file notices when a test can tell the
// difference, and hides the bubble's time in a control run.

import "internal/stringslite"

// simSynctestTime returns how much time has passed inside SimSynctest.
func simSynctestTime(p *SimProcess, now int64) int64 {
	if p.Synctests > 0 {
		return p.SynctestTime + now - p.SynctestBegan
	}
	return p.SynctestTime
}

// outsideSynctest reports whether a goroutine or a timer is a test's, and belongs to no bubble.
func (o simOrigin) outsideSynctest() bool { return o.test != "" && o.synctest == nil }

// simKeepsOwnTime reports whether a library's reading of the clock never reaches the test. Package
// testing and the harness time every test, and time.Since is noted at its own caller.
func simKeepsOwnTime(pc uintptr) bool {
	function := funcname(findfunc(pc))
	isHarness := stringslite.Index(function, "fencepost") >= 0
	return isHarness || stringslite.HasPrefix(function, "testing.") || stringslite.HasPrefix(function, "time.")
}

// SimNoteReading is called when a goroutine reads the clock. That includes the initializers, which
// may compute a deadline for a test.
func SimNoteReading() {
	gp := getg()
	if p := gp.sim.process; p != nil && gp.bubble != nil && gp.sim.synctest == nil {
		p.TestUsedClock = true
	}
}

// simSeesSynctestTime is SimSwitchHooks.SeesSynctestTime. A test that has used the clock before a
// bubble has many ways to see the bubble's time, such as the age of a file.
func simSeesSynctestTime(p *SimProcess) bool {
	return p.FiredEarly || (p.TimesSynctest && simSynctestTime(p, getg().bubble.now) >= simGranularity)
}

// simNoteTimer is called when a goroutine sets a timer.
func simNoteTimer(gp *g, t *timer, when int64) {
	p := gp.sim.process
	if p == nil || gp.bubble == nil {
		return
	}
	t.sim.due = when
	t.sim.synctestTime = simSynctestTime(p, gp.bubble.now)
	if gp.sim.outsideSynctest() {
		p.TestUsedClock = true
	}
	simExtendSynctest(gp, when)
}

// simExtendSynctest notes that a timer of a goroutine's bubble, if it has one, is due at some time.
func simExtendSynctest(gp *g, when int64) {
	if p := gp.sim.process; p != nil && gp.sim.synctest != nil {
		p.SynctestUntil = max(p.SynctestUntil, when)
	}
}

// simEarlyBy returns how much time has passed in bubbles since a timer outside them was set.
func (t *timer) simEarlyBy(now int64) int64 {
	if t.sim.setter == nil || !t.sim.outsideSynctest() {
		return 0
	}
	return simSynctestTime(t.sim.setter, now) - t.sim.synctestTime
}

// simIsAwaited reports whether a real bubble would let real time pass until a timer outside it is
// due. It does so if it has no timer left, or if one of its goroutines is not durably blocked.
func (t *timer) simIsAwaited(b *synctestBubble) bool {
	p := t.sim.setter
	if p.Synctests == 0 {
		return false
	}
	for gp := b.sim.all.ptr(); gp != nil; gp = gp.sim.next.ptr() {
		if gp.sim.process == p && gp.sim.synctest != nil && gp.simWaitsForOutside() {
			return true
		}
	}
	return t.sim.due > p.SynctestUntil
}

// simWaitsForOutside is for a goroutine in a bubble. Sockets wait for channels of the kernel.
func (gp *g) simWaitsForOutside() bool {
	if readgstatus(gp)&^_Gscan != _Gwaiting {
		return false
	}
	switch gp.waitreason {
	case waitReasonSimLock:
		return true
	case waitReasonSynctestChanReceive, waitReasonSynctestChanSend, waitReasonSynctestSelect:
		for s := gp.waiting; s != nil; s = s.waitlink {
			if c := s.c.get(); c != nil && !c.simInSynctest {
				return true
			}
		}
	}
	return false
}

// simMakesInSynctest reports whether a channel that the caller makes belongs to a bubble.
func simMakesInSynctest() bool {
	s := &getg().sim
	return s.synctest != nil && !s.inKernel
}

// simNoteFiring is called when a timer fires. The wait for an awaited one is no time of a bubble.
func simNoteFiring(gp *g, t *timer) {
	if t.period > 0 {
		simExtendSynctest(gp, t.when)
	}
	p := t.sim.setter
	if p == nil {
		return
	}
	now := gp.bubble.now
	switch {
	case !t.sim.outsideSynctest():
	case t.simIsAwaited(gp.bubble):
		p.SynctestBegan += now - max(p.LastFiring, p.SynctestBegan)
	case t.simEarlyBy(now) >= simGranularity:
		p.FiredEarly = true
	}
	p.LastFiring = now
}

// simPostpone is called before a locked timer fires. In a control run it gives the timer back the
// time that a bubble has taken from it. If the timer is then no longer due, it unlocks the timer
// and reports true.
func (t *timer) simPostpone(b *synctestBubble) bool {
	if p := t.sim.setter; p == nil || !p.SeparatesClocks || b == nil {
		return false
	}
	span := t.simEarlyBy(b.now)
	if span < simGranularity || t.simIsAwaited(b) {
		return false
	}
	isHeaped := t.state&timerHeaped != 0
	if isHeaped {
		// Without this, a short timer would come up very often during a long sleep.
		span += max(0, b.simNextInSynctest(t.sim.setter)-b.now)
	}
	t.when += span
	t.sim.due = t.when
	t.sim.synctestTime += span
	if t.when <= b.now {
		return false
	}
	if isHeaped {
		t.state |= timerModified
		t.updateHeap()
	}
	t.unlock()
	return true
}

// simNextInSynctest returns when the next timer inside SimSynctest is due, or 0.
func (b *synctestBubble) simNextInSynctest(p *SimProcess) (next int64) {
	for _, pending := range b.timers.heap {
		t := pending.timer
		isInside := t.sim.synctest != nil && t.state&timerZombie == 0 && t.when <= p.SynctestUntil
		if isInside && (next == 0 || t.when < next) {
			next = t.when
		}
	}
	return next
}

// simSeparateClock returns the clock of the caller, if a control run hides a bubble from it.
func simSeparateClock(b *synctestBubble) (now int64, ok bool) {
	s := &getg().sim
	if s.process == nil || !s.process.SeparatesClocks || !s.outsideSynctest() {
		return 0, false
	}
	return b.now - simSynctestTime(s.process, b.now), true
}
