package runtime

// An ordinary test as a process: its main function, its clock, and synctest inside a simulation.

// SimInTest reports whether the caller belongs to a process that runs an ordinary test.
func SimInTest() bool {
	p := SimCurrent()
	return p != nil && p.Test
}

// SimMain calls the main function of the test binary.
func SimMain() {
	main := main_main // indirectly, as the runtime does
	main()
}

// SimWork lets a little time pass when a test reads the clock, so that no duration is zero. A loop
// that polls the clock still counts as one instant, and is left to simCount.
func SimWork(pc uintptr) {
	gp := getg()
	p := gp.sim.process
	if p == nil || !p.Test || !simMayCallHarness() {
		return
	}
	isUsers := simOf(gp).scopeOf(p, pc) == SimAllOperations
	if isUsers || !simKeepsOwnTime(pc) {
		SimNoteReading()
	}
	if !isUsers || p.Synctests > 0 {
		return
	}
	p.Gaps += p.ReadingGap
	nanoseconds := SimReadingTime + int64(simChoose(SimClockReading, pc)%1000)
	if simCount(); p.Operations <= simPatience && gp.sim.polled != gp.bubble.now {
		gp.bubble.now += nanoseconds
		p.Instant = gp.bubble.now
	}
}

// SimSynctest stands in for a bubble, since bubbles do not nest. The simulation's time is virtual
// already, so it only sets the date, and turns off what would make durations inexact.
func SimSynctest(run func()) {
	const year2000 = 946684800e9
	gp, p := getg(), SimCurrent()
	if p.Synctests++; p.Synctests == 1 {
		p.ClockOffset = year2000 - gp.bubble.now
		p.SynctestBegan = gp.bubble.now
		p.TimesSynctest = p.TestUsedClock
	}
	gp.sim.synctest = new(byte)
	defer func() {
		gp.sim.synctest = nil
		if p.Synctests--; p.Synctests == 0 {
			p.ClockOffset = 0
			p.SynctestTime += gp.bubble.now - p.SynctestBegan
		}
	}()
	run()
	SimSettle()
	for other := simOf(gp).all.ptr(); other != nil; other = other.sim.next.ptr() {
		if other != gp && other.sim.process == p && other.sim.synctest == gp.sim.synctest {
			panic(synctestDeadlockError{reason: SimSynctestLeaks})
		}
	}
}

// SimCheckSynctest panics as synctest.Test does, if the goroutines of the caller's SimSynctest are
// blocked, and no timer can wake them.
func SimCheckSynctest(ended chan bool) {
	gp := getg()
	for other := simOf(gp).all.ptr(); other != nil; other = other.sim.next.ptr() {
		if other.sim.queued && other.sim.synctest == gp.sim.synctest {
			return
		}
	}
	for _, pending := range gp.bubble.timers.heap {
		if t := pending.timer; t.sim.synctest == gp.sim.synctest && t.state&timerZombie == 0 {
			return
		}
	}
	if len(ended) == 0 {
		panic(synctestDeadlockError{reason: SimSynctestBlocked})
	}
}

// simPanicking tells the harness of each panic of a test, also of one that will be recovered.
func simPanicking(value any) {
	if p := getg().sim.process; p != nil && p.Panicking != nil && simMayCallHarness() {
		p.Panicking(value)
	}
}

// SimSettle is synctest.Wait: it returns when the other goroutines of the process are blocked.
func SimSettle() {
	gp := getg()
	w, p := simOf(gp), gp.sim.process
	for {
		gp.sim.settling = true
		busy := false
		lock(&gp.bubble.mu)
		for other := w.queue.ptr(); other != nil; other = other.sim.behind.ptr() {
			busy = busy || (other.sim.process == p && !other.sim.settling && other.sim.notBefore <= gp.bubble.now)
		}
		unlock(&gp.bubble.mu)
		if !busy {
			break
		}
		gp.sim.priority, gp.sim.late = 1, simLast // after all others
		simYield()
	}
	gp.sim.settling, gp.sim.priority = false, 0
	simRaceSettle(gp)
}
