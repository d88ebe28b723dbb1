//go:build race

package runtime

// The race detector of simulations. The compiler's calls for -race lead here, and outside a
// simulation on to ThreadSanitizer. That one cannot judge a run: it knows no processes, reports a
// race once for each binary, and forgets at random. To it, a simulation is one goroutine that
// accesses nothing.
//
// The entry points must not grow the stack, since their callers may hold a pointer as a uintptr.
// The work is done on the system stack, by whoever has the turn.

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
	hidden int // calls whose beginning ThreadSanitizer has not seen
	muted  bool
}

func simRaceHooks() *SimRaceHooks {
	h := new(SimRaceHooks)
	h.Watch = func(classify func(function, file string) SimCode) {
		d := &simOf(getg()).races
		d.classify, d.world.epoch, d.slots, d.nodes = classify, 1, 1, make([]simNode, 1)
	}
	h.Found = func() []SimRace { return simOf(getg()).races.drain() }
	h.Release = func(token unsafe.Pointer) { simSynchronize(getg(), token, simMerges|simExplicit) }
	h.Acquire = func(token unsafe.Pointer) { simSynchronize(getg(), token, simAcquires) }
	return h
}

func simRaceEnd(w *simWorld) {
	w.races.free()
	w.races = simRaceWorld{}
}

//go:nosplit
func simWatched(gp *g) bool { return gp.sim.process != nil && gp.sim.process.WatchRaces }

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
	if gp := getg(); simOf(gp) != nil {
		simAccess(gp, addr, 1, 0)
	} else if isvalidaddr(unsafe.Pointer(addr)) {
		racecall(&__tsan_read, gp.racectx, addr, sys.GetCallerPC(), 0)
	}
}

//go:nosplit
func racewrite(addr uintptr) {
	if gp := getg(); simOf(gp) != nil {
		simAccess(gp, addr, 1, simWrites)
	} else if isvalidaddr(unsafe.Pointer(addr)) {
		racecall(&__tsan_write, gp.racectx, addr, sys.GetCallerPC(), 0)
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
	if gp := getg(); simOf(gp) != nil {
		simAccess(gp, addr, size, kind)
	} else if kind == simWrites {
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
		return false
	}
	simAccess(gp, uintptr(addr), size, kind)
	return true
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
		s.dropFrames(gp.stack.hi - *(*uintptr)(unsafe.Pointer(getfp())) - 1)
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

//go:nosplit
func simAccess(gp *g, addr, size uintptr, kind simKind) {
	if simWatched(gp) && (addr < gp.stack.lo || addr >= gp.stack.hi) && gp == gp.m.curg && gp.syscallsp == 0 &&
		!gp.sim.race.muted && isvalidaddr(unsafe.Pointer(addr)) {
		fp := getfp()
		systemstack(func() { gp.bubble.sim.races.access(gp, fp, addr, size, kind) })
	}
}

// simSynchronize records what a lock, channel or atomic operation does for a goroutine, which is
// the caller or one that it wakes.
//
//go:nosplit
func simSynchronize(gp *g, addr unsafe.Pointer, effect simEffect) {
	me := getg()
	w := simOf(me)
	if w == nil || w.races.classify == nil || gp.bubble != me.bubble || me.raceignore != 0 ||
		addr == me.bubble.raceaddr() || addr == unsafe.Pointer(&labelSync) || !isvalidaddr(addr) {
		return
	}
	fp, address := getfp(), uintptr(addr)
	systemstack(func() { w.races.synchronize(me, gp, fp, address, effect) })
}

// SimAtomic is called by package sync/atomic after each operation.
//
//go:nosplit
func SimAtomic(addr unsafe.Pointer, loads, stores bool) {
	gp := getg()
	if simOf(gp) == nil || gp.raceignore != 0 {
		return
	}
	kind := simAtomically
	if loads {
		simSynchronize(gp, addr, simAcquires)
	}
	if stores {
		kind |= simWrites
	}
	if simAccess(gp, uintptr(addr), 1, kind); stores {
		simSynchronize(gp, addr, simReleases)
	}
}

// SimMayPool reports whether a process's Pool keeps an item. Handing one over orders two
// goroutines, so the pools of the standard library and the harness keep none: any two that format
// a string would be ordered.
func SimMayPool(item any) (keep bool) {
	gp, fp := getg(), getfp()
	w := simOf(gp)
	if w == nil || !simWatched(gp) {
		return true
	}
	systemstack(func() {
		pc, caller, code := w.races.callerOf(gp, fp)
		keep = code != SimStd && !w.races.step(w.races.frameOf(gp, caller), pc).harness
	})
	if keep {
		simSynchronize(gp, efaceOf(&item).data, simMerges|simExplicit)
	}
	return keep
}

// SimUnpooled is called for an item that leaves a process's Pool.
func SimUnpooled(item any) { simSynchronize(getg(), efaceOf(&item).data, simAcquires) }
