//go:build race

package runtime

// The race detector of simulations. The compiler's calls for -race lead here, and outside a
// simulation on to ThreadSanitizer. That one cannot judge a run: it knows no processes, reports a
// race once for each binary, and forgets at random.
//
// The entry points must not grow the stack, since their callers may hold a pointer as a uintptr.
// So an access is judged by nosplit functions, which go to the system stack only to allocate. Only
// the goroutine that has the turn uses the detector.

import (
	"internal/runtime/sys"
	"unsafe"
)

// simRaceWorld is part of every simulation.
type simRaceWorld struct {
	classify func(function, file string) SimCode // nil until the harness asks for races
	simOrder
	simShadow
	simStacks
}

// simRaceState is part of every goroutine.
type simRaceState struct {
	thread *simThread // nil for a goroutine that was never in a watched process
	frames []simFrame
	start  simPC // the go statement, or the call of WaitGroup.Go that stands for it
	hidden int   // calls whose beginning ThreadSanitizer has not seen
	muted  bool
}

func simRaceHooks() *SimRaceHooks {
	h := new(SimRaceHooks)
	h.Watch = func(classify func(function, file string) SimCode) {
		d := &simOf(getg()).races
		d.classify, d.world.epoch, d.slots = classify, 1, 1
		d.simStacks.init()
	}
	h.Found = func() []SimRace { return simOf(getg()).races.drain() }
	h.Release = func(token unsafe.Pointer) { simOrderBy(getg(), token, simMerges|simExplicit) }
	h.Acquire = func(token unsafe.Pointer) { simOrderBy(getg(), token, simAcquires) }
	h.Access = SimAccessBuffer
	return h
}

func simRaceEnd(w *simWorld) {
	simRaceLeave()
	w.races.free()
	w.races = simRaceWorld{}
}

//go:nosplit
func simWatched(gp *g) bool { return gp.sim.process != nil && gp.sim.process.WatchRaces }

// simJudges reports whether simAccess is to be called. A goroutine's stack is its own.
//
//go:nosplit
func simJudges(gp *g, addr uintptr) bool {
	return addr-gp.stack.lo >= gp.stack.hi-gp.stack.lo && simWatched(gp)
}

// simUnwatched runs code that the simulation moves to whichever goroutine needs it first.
func simUnwatched(run func()) {
	s := &getg().sim.race
	was := s.muted
	s.muted = true
	run()
	s.muted = was
}

//go:linkname __tsan_read __tsan_read
var __tsan_read byte

//go:linkname __tsan_write __tsan_write
var __tsan_write byte

// These make the compiler generate wrappers of the assembly, as race.go does for the other types.

//go:linkname simStoreUintptr sync/atomic.tsanStoreUintptr
func simStoreUintptr(addr *uintptr, v uintptr)

//go:linkname simSwapUintptr sync/atomic.tsanSwapUintptr
func simSwapUintptr(addr *uintptr, v uintptr) uintptr

//go:linkname simCompareAndSwapUintptr sync/atomic.tsanCompareAndSwapUintptr
func simCompareAndSwapUintptr(addr *uintptr, old, v uintptr) bool

//go:nosplit
func raceread(addr uintptr) {
	if gp := getg(); simOf(gp) == nil {
		simTell(&__tsan_read, addr, sys.GetCallerPC())
	} else if simJudges(gp, addr) {
		simAccess(gp, getfp(), addr, 1, 0)
	}
}

//go:nosplit
func racewrite(addr uintptr) {
	if gp := getg(); simOf(gp) == nil {
		simTell(&__tsan_write, addr, sys.GetCallerPC())
	} else if simJudges(gp, addr) {
		simAccess(gp, getfp(), addr, 1, simWrites)
	}
}

//go:nosplit
func simTell(function *byte, addr, pc uintptr) {
	if isvalidaddr(unsafe.Pointer(addr)) {
		simSetMark(simMarkAt(addr), simAccessedOutside)
		racecall(function, getg().racectx, addr, pc, 0)
	}
}

//go:nosplit
func racereadrange(addr, size uintptr) { simRange(addr, size, 0, sys.GetCallerPC()) }

//go:nosplit
func racewriterange(addr, size uintptr) { simRange(addr, size, simWrites, sys.GetCallerPC()) }

//go:nosplit
func RaceRead(addr unsafe.Pointer) { simRange(uintptr(addr), 1, 0, sys.GetCallerPC()) }

//go:nosplit
func RaceWrite(addr unsafe.Pointer) { simRange(uintptr(addr), 1, simWrites, sys.GetCallerPC()) }

//go:nosplit
func RaceReadRange(addr unsafe.Pointer, len int) {
	simRange(uintptr(addr), uintptr(len), 0, sys.GetCallerPC())
}

//go:nosplit
func RaceWriteRange(addr unsafe.Pointer, len int) {
	simRange(uintptr(addr), uintptr(len), simWrites, sys.GetCallerPC())
}

//go:nosplit
func simRange(addr, size uintptr, kind simKind, pc uintptr) {
	if simTakes(unsafe.Pointer(addr), size, kind) {
		return
	}
	if kind == simWrites {
		racewriterangepc1(addr, size, pc-1)
	} else {
		racereadrangepc1(addr, size, pc-1)
	}
}

//go:nosplit
func racereadpc(addr unsafe.Pointer, callpc, pc uintptr) {
	if !simTakes(addr, 1, 0) {
		tsanracereadpc(addr, callpc, pc)
	}
}

//go:nosplit
func racewritepc(addr unsafe.Pointer, callpc, pc uintptr) {
	if !simTakes(addr, 1, simWrites) {
		tsanracewritepc(addr, callpc, pc)
	}
}

// simTakes reports whether an access is one of a simulation, and has been judged.
//
//go:nosplit
func simTakes(addr unsafe.Pointer, size uintptr, kind simKind) bool {
	gp := getg()
	if simOf(gp) == nil {
		simAccessOutside(uintptr(addr), size)
		return false
	}
	if simJudges(gp, uintptr(addr)) {
		simAccess(gp, getfp(), uintptr(addr), size, kind)
	}
	return true
}

// SimAccessBuffer stands for a system call that the harness replaces, and that would have used the
// buffer on behalf of its caller.
//
//go:nosplit
//go:noinline
func SimAccessBuffer(buffer []byte, writes bool) {
	gp, addr, kind := getg(), uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), simKind(0)
	if len(buffer) == 0 || simOf(gp) == nil || !simJudges(gp, addr) {
		return
	}
	if writes {
		kind = simWrites
	}
	for fp := getfp(); ; {
		_, caller, code := simOf(gp).races.callerOf(gp, fp)
		if code != SimHarness {
			simAccess(gp, fp, addr, uintptr(len(buffer)), kind)
			return
		}
		fp = caller
	}
}

//go:nosplit
func racefuncenter(callpc uintptr) {
	gp := getg()
	if simOf(gp) == nil {
		tsanracefuncenter(callpc)
		return
	}
	s := &gp.sim.race
	if s.hidden++; len(s.frames) > 0 {
		s.dropFrames(uint32(gp.stack.hi - *(*uintptr)(unsafe.Pointer(getfp())) - 1))
	}
}

//go:nosplit
func racefuncexit() {
	if s := &getg().sim.race; s.hidden > 0 {
		s.hidden--
	} else {
		tsanracefuncexit()
	}
}

// simSynchronize records what a lock or a channel does for a goroutine, which is the caller or one
// that it wakes. It reports whether ThreadSanitizer is to be left out.
//
//go:nosplit
func simSynchronize(gp *g, addr unsafe.Pointer, effect simEffect) bool {
	if getg().raceignore != 0 || !isvalidaddr(addr) {
		return true
	}
	simCross(gp, addr, effect)
	if simOf(gp) == nil {
		return false
	}
	if addr != gp.bubble.raceaddr() && addr != unsafe.Pointer(&labelSync) {
		simOrderBy(gp, addr, effect)
	}
	return true
}

//go:nosplit
func simOrderBy(gp *g, addr unsafe.Pointer, effect simEffect) {
	me := getg()
	if w := simOf(me); w != nil && w.races.classify != nil && gp.bubble == me.bubble && me.raceignore == 0 && isvalidaddr(addr) {
		fp, address := getfp(), uintptr(addr)
		systemstack(func() { w.races.synchronize(me, gp, fp, address, effect) })
	}
}

// SimAtomic is called by package sync/atomic after each operation.
//
//go:nosplit
func SimAtomic(addr unsafe.Pointer, loads, stores bool) {
	gp := getg()
	if gp.raceignore != 0 {
		return
	}
	if loads {
		simSynchronize(gp, addr, simAcquires)
	}
	if simOf(gp) == nil {
		return
	}
	kind := simAtomically
	if stores {
		kind |= simWrites
	}
	if simJudges(gp, uintptr(addr)) {
		simAccess(gp, getfp(), uintptr(addr), 1, kind)
	}
	if stores {
		simOrderBy(gp, addr, simReleases)
	}
}

// simTrustsPointer reports whether the caller's caller need not be checked by -d=checkptr, which
// -race turns on. Package reflect converts a pointer at every turn.
func simTrustsPointer() bool {
	gp := getg()
	w := simOf(gp)
	if w == nil || w.races.classify == nil || gp != gp.m.curg {
		return false
	}
	_, _, code := w.races.callerOf(gp, getfp())
	return code != SimUser
}

// SimMayPool reports whether a process's Pool keeps an item. Handing one over orders two
// goroutines, so the pools of the standard library and the harness keep none: any two that format
// a string would be ordered.
func SimMayPool(item any) (keep bool) {
	gp := getg()
	w := simOf(gp)
	if w == nil || !simWatched(gp) {
		return true
	}
	fp := getfp()
	systemstack(func() {
		_, caller, code := w.races.callerOf(gp, fp)
		keep = code != SimStd && !w.races.frameOf(gp, caller).forHarness(code)
	})
	if keep {
		simOrderBy(gp, efaceOf(&item).data, simMerges|simExplicit)
	}
	return keep
}

// SimUnpooled is called for an item that leaves a process's Pool.
func SimUnpooled(item any) { simOrderBy(getg(), efaceOf(&item).data, simAcquires) }
