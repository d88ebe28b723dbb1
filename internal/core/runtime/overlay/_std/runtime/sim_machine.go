package runtime

// Time on the realistic machine: operations take some, timers are late, and so are goroutines.

const (
	// simTimerLateness is how late every timer of a test fires.
	simTimerLateness = 10e3
	// simGranularity is the shortest sleep of an idle machine, whose poller counts milliseconds.
	simGranularity = 1e6
	// simPollsAfter is how often a timer of at most simGranularity repeats before it counts as a
	// poll.
	simPollsAfter = 128
	// simExactPolls is how many polls of a pause are on time, so that a test which counts its tries
	// has the right margin. It covers the longest pause of a search.
	simExactPolls = 8192
	// simLongestBurst is for how long one goroutine may spend time while others wait for their
	// turn.
	simLongestBurst = 500e3
)

// simMachine is part of simWorld.
type simMachine struct {
	idleAt   int64 // when all goroutines were last blocked
	pollStep int64 // how far the clock moves for a poll; it grows while a pause lasts
	polls    int   // during the current pause
}

// simIsInexact reports whether the durations of a process are those of a real machine.
func simIsInexact(p *SimProcess) bool { return p != nil && p.Realistic && p.Synctests == 0 }

// simSpend usually just moves the clock. A sleep would cost more, and would end every switch.
func simSpend(nanoseconds int64) {
	gp := getg()
	if !simIsInexact(gp.sim.process) {
		return
	}
	b := gp.bubble
	end := b.now + nanoseconds
	timer := b.timers.wakeTime()
	if (timer != 0 && timer <= end) || end-b.sim.idleAt > simLongestBurst {
		timeSleep(nanoseconds)
		return
	}
	b.now = end
}

// simCountShort is called when a goroutine sets a timer.
func simCountShort(t *timer, when int64) {
	gp := getg()
	t.sim.repeats = 0
	if gp.sim.process != nil && when-gp.bubble.now <= simGranularity {
		gp.sim.shortTimers++
		t.sim.repeats = gp.sim.shortTimers
	}
}

func (t *timer) simPolls() bool {
	return t.sim.repeats > 0 && t.sim.repeats+t.sim.fired > simPollsAfter && simIsInexact(t.sim.setter)
}

// simWakeTime returns the time to which the clock of an idle bubble moves, or 0 if nothing is
// pending. timer is when its next timer is due, or 0.
func (b *synctestBubble) simWakeTime(timer int64) int64 {
	if !b.sim.on {
		return timer
	}
	wake := b.simLateTime(timer)
	for gp := b.sim.queue.ptr(); gp != nil; gp = gp.sim.behind.ptr() {
		if at := gp.sim.notBefore; at > b.now && (wake == 0 || at < wake) {
			wake = at
		}
	}
	b.sim.idleAt = max(wake, b.now)
	return wake
}

// simLateTime returns when the next timer fires.
func (b *synctestBubble) simLateTime(due int64) int64 {
	if due == 0 || due > maxWhen/2 || len(b.timers.heap) == 0 {
		return due
	}
	next := b.timers.heap[0].timer
	p := next.sim.setter
	if !simIsInexact(p) {
		return due
	}
	if !next.simPolls() {
		return due + simTimerLateness
	}
	w := &b.sim
	w.polls++
	if p.PausesBegun == p.PausesEnded {
		w.polls = 0
	}
	if w.polls > simExactPolls {
		w.pollStep = min(max(simGranularity, w.pollStep+w.pollStep/8), 1e9)
	} else {
		w.pollStep = simGranularity
	}
	late := b.now + w.pollStep
	for _, pending := range b.timers.heap {
		// A poll goes only half the way to another timer, so that a heartbeat beats its timeout.
		if t := pending.timer; t.state&timerZombie == 0 && !t.simPolls() {
			late = min(late, due+(t.when-due)/2)
		}
	}
	return max(late, due+simTimerLateness)
}

// simBeginDelay starts the pause of a goroutine that is being queued, if it has one.
func simBeginDelay(gp *g) {
	s := &gp.sim
	if s.delay > 0 && !s.killed {
		s.notBefore = gp.bubble.now + s.delay
		s.process.PausesBegun++
	}
	s.delay = 0
}

// simEndDelay is called when a goroutine gets its turn.
func simEndDelay(gp *g) {
	if s := &gp.sim; s.notBefore != 0 {
		s.notBefore = 0
		s.process.PausesEnded++
	}
}

// SimExit is os.Exit for a process. It returns only outside one.
func SimExit(code int) {
	if p := SimCurrent(); code == 0 && p != nil && p.Realistic && p.RunningTests {
		panic("unexpected call to os.Exit(0) during test")
	}
	SimDie(SimDeath{Code: code})
}

// SimMeasuring is called before a function reads the statistics of the real runtime. It reports
// whether the caller is to get fixed figures.
func SimMeasuring(function string) (fixed bool) {
	p := SimCurrent()
	if p == nil {
		return false
	}
	p.AskedMemory = true
	return p.Measuring != nil && simMayCallHarness() && p.Measuring(function)
}

// SimOverrideProcs counts a change of GOMAXPROCS, or its end.
func SimOverrideProcs(change int) { SimCurrent().ProcsOverrides += change }

// simProcs is GOMAXPROCS.
func simProcs(n int) int {
	p := SimCurrent()
	p.MisreadsProcs = p.MisreadsProcs || p.ProcsOverrides > 0
	if n > 0 {
		p.ProcsOverrides++
	}
	return 4
}

// simFixedMemStats describes a small heap. Few figures are zero, since tests divide by them.
func simFixedMemStats(m *MemStats) {
	const size, objects = 1 << 20, 1 << 10
	*m = MemStats{
		Alloc: size, HeapAlloc: size, HeapInuse: size, HeapObjects: objects,
		Sys: 8 * size, HeapSys: 4 * size, HeapIdle: 3 * size,
		StackInuse: size, StackSys: size, NextGC: 4 * size,
		TotalAlloc: 2 * size, Mallocs: 2 * objects, Frees: objects,
		NumGC: 1, EnableGC: true,
	}
}
