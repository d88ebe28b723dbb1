package runtime

// Listed switches. In this mode a goroutine runs until it blocks, and the next is the one that has
// waited longest, unless the harness has held it back. No decision draws from a stream that
// goroutines share, so removing one switch from a plan leaves the others meaningful.

// simLast is the rank of a goroutine that yields to all others.
const simLast = 1 << 30

// simSwitchState is part of every goroutine.
type simSwitchState struct {
	lineage  uint64    // a hash of its ancestors, which is the same under any schedule
	children uint64    // that it has started, and timers that it has made
	turns    int       // how often it has started or woken
	pc       uintptr   // its last operation in the user's code
	late     int       // the rank with which its next wakeup, or its next child, is held back
	due      int       // its rank in the queue; 0 unless it is held back
	ties     simStream // simWorld.turn, while it is held back in the middle of a turn
	visit    SimVisit  // SimOperation, unless it is about to run a go statement or a sleep
	// delay is the pause that goes with late. notBefore is its end, or 0 until it has begun.
	delay, notBefore int64
	watchdog         bool // see SimSwitchHooks.IsWatchdog
	simOrigin
}

// simOrigin is what a goroutine passes on to the goroutines and timers that it makes.
type simOrigin struct {
	test     string
	synctest *byte // identifies a call of SimSynctest
}

// simTimerState is part of every timer.
type simTimerState struct {
	lineage, fired uint64
	simOrigin
	setter      *SimProcess
	site        uintptr // see SimProcess.SettingTimer
	owner       SimTimerOwner
	goroutine   int32 // the ID of its setter. It fits into padding, as pollDesc has no room left.
	pausesEnded int   // when it was set
	// due is when it first fires. synctestTime had passed inside synctest.Test when it was set.
	due, synctestTime int64
	// repeats is 0 unless the timer is very short. It counts those that its setter has set.
	repeats uint64
}

//go:nosplit
func simMix(a, b uint64) uint64 {
	s := simStream(a)
	s = simStream(s.next() + b)
	return s.next()
}

func (s *simSwitchState) nextChild() uint64 {
	s.children++
	return simMix(s.lineage, s.children)
}

// simInherit names a new goroutine. Those of the harness get their names when they enter a process.
func simInherit(child, parent *g) {
	if child.sim.process != nil {
		child.sim.lineage, child.sim.simOrigin = parent.sim.nextChild(), parent.sim.simOrigin
		child.sim.watchdog = parent.sim.watchdog
		if parent.sim.visit == SimGoStatement {
			child.sim.late, child.sim.pc = parent.sim.late, parent.sim.pc
			parent.sim.late, parent.sim.visit = 0, SimOperation
			child.sim.delay = parent.sim.delay
			parent.sim.delay = 0
		}
	}
}

// pickListed returns the goroutine that has waited longest. One that is held back comes last.
func (w *simWorld) pickListed(now int64) (chosen *guintptr) {
	for at := &w.queue; *at != 0; at = &at.ptr().sim.behind {
		s := &at.ptr().sim
		if s.killed {
			return at
		}
		if s.notBefore > now {
			continue
		}
		if p := s.process; (p == nil || !p.Frozen && !p.Halted) && (chosen == nil || s.due <= chosen.ptr().sim.due) {
			chosen = at
		}
	}
	return chosen
}

// beginListedTurn gives a goroutine random numbers that depend only on its own history.
func (w *simWorld) beginListedTurn(gp *g) {
	s := &gp.sim
	s.due = 0
	w.turn = simStream(simMix(w.seed+s.lineage, uint64(s.turns)))
	if w.maps = w.turn.next(); s.ties != 0 {
		w.turn, s.ties = s.ties, 0
	}
}

// recordTurn adds a scheduling decision to the checksum.
func (w *simWorld) recordTurn(gp *g, now int64) {
	s := &gp.sim
	if s.ties == 0 {
		s.turns++
	}
	if s.process == nil || s.killed {
		return
	}
	turn := SimTurn{Goroutine: s.lineage, Time: now - w.start, PC: s.pc}
	offset := uint64(0)
	if s.pc != 0 { // the program may be loaded anywhere
		offset = uint64(s.pc - firstmoduledata.text)
	}
	w.checksum = simMix(simMix(w.checksum+turn.Goroutine, uint64(turn.Time)), offset)
	if n := len(w.turns); n < cap(w.turns) {
		w.turns = w.turns[:n+1]
		w.turns[n] = turn
	}
}

func simVisit(pc uintptr, kind SimVisit, scope SimScope) {
	gp := getg()
	p := gp.sim.process
	if p == nil || gp.m.locks > 0 || !simMortal() || simOf(gp).scopeOf(p, pc) < scope {
		return
	}
	gp.sim.delay = 0
	gp.sim.watchdog = false
	if gp.sim.pc, gp.sim.late, gp.sim.visit = pc, 0, SimOperation; p.Visiting != nil && !gp.sim.inKernel {
		simSuspendCount()
		p.Visiting(pc, kind)
		simResumeCount()
		gp.sim.visit = kind
	}
}

func simSelf() SimSelf {
	gp := getg()
	s := &gp.sim
	return SimSelf{ID: s.id, Lineage: s.lineage, NextChild: simMix(s.lineage, s.children+1), Turns: s.turns, Test: s.test}
}

// simHold holds the caller back, and reports whether another goroutine has run.
func simHold(rank int) bool {
	gp := getg()
	w := simOf(gp)
	lock(&gp.bubble.mu)
	next := w.pickListed(gp.bubble.now)
	stays := next == nil || next.ptr().sim.due > rank
	unlock(&gp.bubble.mu)
	if stays {
		return false
	}
	gp.sim.late, gp.sim.ties = rank, w.turn
	simYield()
	return true
}

func simAlone() bool {
	gp := getg()
	lock(&gp.bubble.mu)
	other := simOf(gp).queue.ptr()
	for other != nil && other.sim.process != gp.sim.process {
		other = other.sim.behind.ptr()
	}
	unlock(&gp.bubble.mu)
	return other == nil
}

func simSwitchHooks() SimSwitchHooks {
	return SimSwitchHooks{
		List: func() { simOf(getg()).listed = true }, Self: simSelf, Hold: simHold, NextTimer: simNextTimer,
		HoldNext:   func(rank int) { getg().sim.late = rank },
		Trace:      func(into []SimTurn) { simOf(getg()).turns = into[:0] },
		Checksum:   func() (uint64, []SimTurn) { w := simOf(getg()); return w.checksum, w.turns },
		DelayNext:  func(span int64) { getg().sim.delay = span },
		Alone:      simAlone,
		IsWatchdog: func() bool { return getg().sim.watchdog },

		SeesSynctestTime: simSeesSynctestTime,
	}
}

// simMakeTimer names the goroutines that a timer will start.
func simMakeTimer(t *timer) {
	if s := &getg().sim; s.process != nil {
		t.sim.lineage, t.sim.simOrigin = s.nextChild(), s.simOrigin
	}
}

// simSetSleep counts only the user's sleeps as timers, and not the pauses of the harness.
func simSetSleep(t *timer) {
	gp := getg()
	if t.sim.simOrigin = gp.sim.simOrigin; gp.sim.visit == SimSleep {
		gp.sim.visit = SimOperation
		simSetTimer(t, gp.sleepWhen)
	} else {
		t.sim.setter, t.sim.site = nil, 0
		simExtendSynctest(gp, gp.sleepWhen)
	}
}

// simSetTimer is called before a timer is set or reset.
func simSetTimer(t *timer, when int64) {
	simCountShort(t, when)
	gp := getg()
	p := gp.sim.process
	t.sim.setter, t.sim.site = p, 0
	t.sim.goroutine = int32(gp.sim.id)
	simNoteTimer(gp, t, when)
	if p != nil && p.SettingTimer != nil && simMayCallHarness() {
		t.sim.site, t.sim.owner = p.SettingTimer()
		t.sim.pausesEnded = p.PausesEnded
	}
}

// simFireTimer runs on the scheduler's stack, before the timer's function.
func simFireTimer(gp *g, t *timer) {
	t.sim.fired++
	gp.sim.lineage, gp.sim.children, gp.sim.simOrigin = t.sim.lineage, t.sim.fired, t.sim.simOrigin
	gp.sim.watchdog = t.sim.site != 0 && t.sim.owner != SimTimerOfCode
	simNoteFiring(gp, t)
	p := t.sim.setter
	if t.sim.site == 0 || p.PausesBegun <= t.sim.pausesEnded {
		return
	}
	if p.PausesBegun > p.PausesEnded {
		p.ExpiredInPause = true
	}
	if t.period == 0 {
		p.Expired[t.sim.owner] = t.sim.site
	} else {
		p.Expired[SimTimerOfCode] = t.sim.site
	}
}

// simNextTimer returns how long it is until a timer of the caller's process fires, or 0.
func simNextTimer() (wait int64) {
	gp := getg()
	b := gp.bubble
	for _, pending := range b.timers.heap {
		t := pending.timer
		if left := t.when - b.now; t.sim.setter == gp.sim.process && t.state&timerZombie == 0 && left > 0 && (wait == 0 || left < wait) {
			wait = left
		}
	}
	return wait
}
