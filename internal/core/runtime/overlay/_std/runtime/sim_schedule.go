package runtime

// The seeded scheduler. Waking a goroutine of a simulation only queues it. When synctest finds the
// bubble idle, one is picked at random. Preemption, garbage collection and system calls never pass
// the turn on, so whoever has the turn may use simWorld without a lock.

import (
	"internal/runtime/atomic"
	"unsafe"
)

const (
	waitReasonSimTurn waitReason = 100 + iota
	waitReasonSimLock
)

// simWorld is part of every bubble.
type simWorld struct {
	on, began   bool
	ended       atomic.Bool
	main        guintptr // called Begin
	start       int64
	preemptible func(pc uintptr) bool
	onTest      func(SimTestCall) bool
	costly      *SimCostlyHooks

	// turn and maps restart at each turn. Code that fills a cache runs in the first simulation
	// only, and must not shift the numbers of later turns.
	order, turn, user simStream
	maps              uint64
	ranges            map[simMapShape]simRanges
	seeds             simRanges // calls of maphash.MakeSeed

	all, queue, picked guintptr // queue and picked are guarded by the bubble's mutex
	lastID             int
	holds, waits       []simLockRequest
	races              simRaceWorld
	weak               *simWeak
	simMachine

	listed         bool // see sim_switch.go
	seed, checksum uint64
	turns          []SimTurn // has spare capacity while they are traced
}

// simState is part of every goroutine.
type simState struct {
	process        *SimProcess
	id, parent     int
	previous, next guintptr // in simWorld.all
	behind         guintptr // in simWorld.queue
	queued, killed bool
	doomed         bool   // killed and picked: the next resumption is its last
	inKernel       bool   // in SimProcess.Syscall
	ran            int64  // when it last had the turn
	spins          int    // calls of Gosched at that time
	yields         int    // calls of Gosched since it last blocked
	choosing       bool   // in SimProcess.Choosing
	computing      bool   // in SimCached or SimCachedKey
	shortTimers    uint64 // see simCountShort
	priority       uint64 // 0 until it is needed
	race           simRaceState
	simLeakState
	simBusyState
	simSwitchState
}

// SimHooks is how the harness finds the overlay.
func (*Frames) SimHooks() *SimHooks {
	h := new(SimHooks)
	*h = SimHooks{
		Begin: simBegin, End: simEnd, Enter: SimEnter, Current: SimCurrent, Kill: simKill,
		Blocked: simBlocked, Outside: SimOutside, Unreachable: simUnreachable, OnTest: simOnTest,
		Packages: func() []*SimPackage { return simPackages }, Isolate: simIsolate,
		StackTop: simStackTop, Bubble: simBubble, Clock: simClock, Turn: simTurn, Interrupt: simInterrupt,
		Callers: simCallers, Races: simRaceHooks(), Switches: simSwitchHooks(),
		OnCrash: simOnCrash, OnTestEnd: simOnTestEnd, AtExit: simAtExit,
		SuspendCount: simSuspendCount, ResumeCount: simResumeCount, CacheCostly: simCacheCostly,
		SleepsFor: simSleepsFor, Spend: simSpend, RealTime: func() int64 { return nanotime() },
	}
	return h
}

// SimTestBinary is set by package testing.
var SimTestBinary bool

func simOnTest(handle func(SimTestCall) bool) { simOf(getg()).onTest = handle }

// SimReport passes a call of a test's method to the caller's simulation.
func SimReport(call SimTestCall) bool {
	handle := simOf(getg()).onTest
	return handle != nil && handle(call)
}

func simRefuseProduction() {
	if !SimTestBinary {
		print("this program was built with Fencepost's runtime overlay, which is for tests only\n")
		exit(2)
	}
}

//go:nosplit
func simOf(gp *g) *simWorld {
	if b := gp.bubble; b != nil && b.sim.on {
		return &b.sim
	}
	return nil
}

// SimOn reports whether the caller is in a simulation.
func SimOn() bool { return simOf(getg()) != nil }

func simBegin(seed uint64, preemptible func(uintptr) bool) {
	synctestWait()
	gp := getg()
	gp.timer = nil // its tie-breaker is not seeded
	w, s := &gp.bubble.sim, simStream(seed)
	w.order, w.turn, w.user = simStream(s.next()), simStream(s.next()), simStream(s.next())
	w.main.set(gp)
	w.seed = seed
	w.maps, w.start, w.preemptible = s.next(), gp.bubble.now, preemptible
	simRaceBegin()
	w.on, w.began = true, true
}

func simEnd() {
	gp := getg()
	w := simOf(gp)
	gp.sim.process = nil
	w.kill(nil)
	synctestWait()
	w.on = false
	simRaceEnd(w)
	w.weak = nil
	w.ended.Store(true)
}

type simCall struct {
	run  func()
	done uint32
}

func (c *simCall) Run() {
	defer func() {
		if raceenabled {
			racerelease(unsafe.Pointer(c))
		}
		semrelease(&c.done)
	}()
	c.run()
}

// SimOutside waits on a semaphore, which synctest counts as running: the caller keeps the turn.
func SimOutside(run func()) {
	gp, call := getg(), new(simCall)
	call.run = run
	simRaceLeave()
	bubble := gp.bubble
	gp.bubble = nil
	SimGo(call)
	gp.bubble = bubble
	if semacquire(&call.done); raceenabled {
		raceacquire(unsafe.Pointer(call))
	}
}

// SimGo is set by package sync. A goroutine that the runtime starts itself counts as a system one.
var SimGo func(interface{ Run() })

func simAdopt(child, parent *g) {
	w := simOf(parent)
	if w == nil {
		return
	}
	w.lastID++
	child.sim = simState{process: parent.sim.process, id: w.lastID, parent: parent.sim.id, next: w.all}
	if p := child.sim.process; p != nil {
		p.Spawned++
		child.paniconfault = true // a bad mapping ends only its process
		child.sim.killed = p.Dead // a timer of a dead process has fired
		if p.TraceStarts {
			child.sim.started = simStarter(parent)
		}
	}
	simInherit(child, parent)
	if w.all != 0 {
		w.all.ptr().sim.previous.set(child)
	}
	w.all.set(child)
	simRaceAdopt(child, parent)
}

func simForget(gp *g) {
	simRaceForget(gp)
	if s := &gp.sim; s.id != 0 {
		if s.previous != 0 {
			s.previous.ptr().sim.next = s.next
		} else {
			gp.bubble.sim.all = s.next
		}
		if s.next != 0 {
			s.next.ptr().sim.previous = s.previous
		}
	}
	gp.sim = simState{}
}

// simQueue queues a goroutine instead of waking it. One that is not durably blocked has kept the
// turn, and is woken as usual.
func simQueue(gp *g) bool {
	w, reason := simOf(gp), gp.waitreason
	if w == nil || !reason.isIdleInSynctest() || w.picked.ptr() == gp ||
		reason == waitReasonSynctestRun || reason == waitReasonSynctestWait {
		return false
	}
	lock(&gp.bubble.mu)
	if !gp.sim.queued {
		gp.sim.queued, gp.sim.behind = true, w.queue
		w.queue.set(gp)
		gp.sim.due, gp.sim.late = gp.sim.late, 0
		simBeginDelay(gp)
		if reason != waitReasonSimTurn {
			gp.sim.yields = 0
		}
	}
	unlock(&gp.bubble.mu)
	return true
}

// simHandOff reports whether a goroutine takes the turn from one that is leaving this thread. No
// other thread needs to wake up for it.
func simHandOff(gp *g) bool {
	w := simOf(gp)
	if w == nil || !gp.waitreason.isIdleInSynctest() {
		return false
	}
	lock(&gp.bubble.mu)
	w.picked = 0
	unlock(&gp.bubble.mu)
	return true
}

// simPick chooses the next goroutine if none has the turn. Killed ones come first, so that they
// leave the queues of channels before anybody can send to them.
func (b *synctestBubble) simPick() *g {
	w := &b.sim
	if !w.on || w.picked != 0 || b.active > 0 || b.running > 0 {
		return nil
	}
	var chosen *guintptr
	if w.listed {
		chosen = w.pickListed(b.now)
	} else {
		chosen = w.pickRandom()
	}
	if chosen == nil {
		return nil
	}
	gp := chosen.ptr()
	w.picked, *chosen = *chosen, gp.sim.behind
	gp.sim.queued, gp.sim.doomed = false, gp.sim.killed
	simEndDelay(gp)
	if gp.sim.ran != b.now {
		gp.sim.ran, gp.sim.spins = b.now, 0
	}
	if w.recordTurn(gp, b.now); w.listed {
		w.beginListedTurn(gp)
		return gp
	}
	w.turn = simStream(w.order.next())
	w.maps = w.turn.next()
	return gp
}

// pickRandom chooses a process at random, and in it a goroutine at random or by priority.
func (w *simWorld) pickRandom() (chosen *guintptr) {
	candidates := uint64(0)
	for at := &w.queue; *at != 0; at = &at.ptr().sim.behind {
		s := &at.ptr().sim
		if s.killed {
			return at
		}
		if p := s.process; p == nil || !p.Frozen && !p.Halted {
			if candidates++; candidates == 1 || w.order.next()%candidates == 0 {
				chosen = at
			}
		}
	}
	if chosen != nil {
		if p := chosen.ptr().sim.process; p != nil && p.Priorities != 0 {
			return w.highest(p)
		}
	}
	return chosen
}

// highest returns the queued goroutine of a process that has the highest priority, or nil.
func (w *simWorld) highest(p *SimProcess) (top *guintptr) {
	for at := &w.queue; *at != 0; at = &at.ptr().sim.behind {
		if gp := at.ptr(); gp.sim.process == p && (top == nil || w.priorityOf(gp) > w.priorityOf(top.ptr())) {
			top = at
		}
	}
	return top
}

func (w *simWorld) priorityOf(gp *g) uint64 {
	if gp.sim.priority == 0 {
		mixed := simStream(w.order.next() + gp.sim.process.Shuffle)
		gp.sim.priority = mixed.next() | 1
	}
	return gp.sim.priority
}

// preempts reports whether a goroutine gives up its turn at a preemption point. A uniform choice
// rarely keeps one goroutine waiting for a hundred operations of another; a low priority does. The
// priorities change at random, as in PCT, so a loop that polls cannot starve what it waits for.
func (w *simWorld) preempts(gp *g) bool {
	p := gp.sim.process
	if w.listed || p.NoPreemption && p.Synctests == 0 {
		return false
	}
	if p.Priorities == 0 {
		return w.turn.next()%2 == 0
	}
	if w.turn.next()%p.Priorities == 0 {
		gp.sim.priority = 0
	}
	lock(&gp.bubble.mu)
	top := w.highest(p)
	yields := top == nil || w.priorityOf(top.ptr()) > w.priorityOf(gp)
	unlock(&gp.bubble.mu)
	return yields
}

func simYield() {
	gopark(func(gp *g, _ unsafe.Pointer) bool { return simQueue(gp) },
		nil, waitReasonSimTurn, traceBlockSync, 1)
}

// simGosched lets time pass in a loop that polls: it may be waiting for a timer or a reply.
// On the realistic machine only such a loop yields to a goroutine that is held back, since a real
// Gosched does not wait for another thread.
func simGosched() {
	const maxSpins, pause = 100, 10e6
	const maxYields = 20
	gp := getg()
	if gp.sim.spins++; gp.sim.spins > maxSpins && gp.sim.process != nil {
		timeSleep(pause)
		return
	}
	gp.sim.priority = 0
	gp.sim.yields++
	if p := gp.sim.process; p == nil || !p.Realistic || gp.sim.yields > maxYields {
		gp.sim.late = simLast
	}
	simYield()
}

// simSites caches preemptible: a program counter, shifted left, and the answer in the lowest bit.
var simSites [1 << 15]atomic.Uint64

// SimPreempt may switch goroutines before the lock or channel operation that pc calls.
func SimPreempt(pc uintptr) { simPreempt(pc, SimOperation, SimAllOperations) }

// simPreemptChannel is SimPreempt for a channel operation.
func simPreemptChannel(pc uintptr) { simPreempt(pc, SimOperation, SimMessages) }

// SimPreemptGo is SimPreempt for WaitGroup.Go, which the realistic machine takes for a go
// statement.
func SimPreemptGo(pc uintptr) {
	if p := SimCurrent(); p != nil && p.Realistic {
		simPreempt(pc, SimGoStatement, SimMessages)
	} else {
		SimPreempt(pc)
	}
}

// simPreempt visits a line that is preemptible, or has at least the given scope.
func simPreempt(pc uintptr, kind SimVisit, scope SimScope) {
	gp := getg()
	if gp.sim.process == nil || gp != gp.m.curg || gp.m.locks > 0 {
		return
	}
	simCount()
	simReach(pc, kind, scope)
	w := simOf(gp)
	if w != nil && w.queue != 0 && w.isPreemptible(pc) && w.preempts(gp) {
		simYield()
	}
}

// simReach tells the harness of a preemption point, if it has asked.
func simReach(pc uintptr, kind SimVisit, scope SimScope) {
	gp := getg()
	if p := gp.sim.process; p.Reached != nil && p.Synctests == 0 && simMortal() && gp.m.locks == 0 && simOf(gp).isPreemptible(pc) {
		simSuspendCount()
		p.Reached(pc)
		simResumeCount()
	}
	simVisit(pc, kind, scope)
}

func (w *simWorld) isPreemptible(pc uintptr) bool {
	slot := &simSites[pc%uintptr(len(simSites))]
	site := slot.Load()
	if site>>1 != uint64(pc) {
		if site = uint64(pc) << 1; w.preemptible(pc) {
			site |= 1
		}
		slot.Store(site)
	}
	return site&1 == 1
}

// simScopes caches SimProcess.Scope, as simSites does, with the answer in the lowest two bits.
var simScopes [1 << 15]atomic.Uint64

// scopeOf returns the operations of a line at which the goroutines of a process switch.
func (w *simWorld) scopeOf(p *SimProcess, pc uintptr) SimScope {
	if w.isPreemptible(pc) {
		return SimAllOperations
	}
	if p.Scope == nil {
		return SimNoOperation
	}
	slot := &simScopes[pc%uintptr(len(simScopes))]
	site := slot.Load()
	if site>>2 != uint64(pc) {
		site = uint64(pc)<<2 | uint64(p.Scope(pc))
		slot.Store(site)
	}
	return SimScope(site & 3)
}

// SimPreemptAtomic is SimPreempt for the operations that only some plans preempt.
func SimPreemptAtomic(pc uintptr) {
	switch p := getg().sim.process; {
	case p == nil:
	case p.PreemptAtomics:
		SimPreempt(pc)
	case !p.UsedAtomics && p.Spawned > 0 && SimOn():
		p.UsedAtomics = simOf(getg()).isPreemptible(pc)
		fallthrough
	default:
		simCount()
		simReach(pc, SimOperation, SimAllOperations)
	}
}
