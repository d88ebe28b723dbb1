//go:build race

package runtime

// What ThreadSanitizer must know of simulations, so that it judges the code outside them rightly.
//
// To it, all simulations are one goroutine that accesses nothing, and whose clock is kept at
// simToken. Their synchronization matters only where code outside uses the same address, and their
// allocations only where it remembers an earlier object. Marks tell both, and save the other calls.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// simMark says what has happened to eight bytes since they were allocated.
type simMark = uint8

const (
	simAccessedOutside simMark = 1 << iota
	simReleasedOutside
	simReleasedInside
)

// simMarks is part of every arena of the heap. It has room for simAnyMark to read past its end.
type simMarks [heapArenaBytes/8 + 8]simMark

var (
	// simOtherMarks are those of package variables. Two that share one only cause needless calls.
	simOtherMarks [1 << 16]simMark
	simToken      uint64
)

//go:nosplit
func simArenaOf(addr uintptr) *heapArena {
	index := arenaIndex(addr)
	if arenas := mheap_.arenas[index.l1()]; arenas != nil {
		return arenas[index.l2()]
	}
	return nil
}

//go:nosplit
func simMarkAt(addr uintptr) *simMark {
	if arena := simArenaOf(addr); arena != nil {
		return &arena.simMarks[addr%heapArenaBytes/8]
	}
	return &simOtherMarks[addr/8%uintptr(len(simOtherMarks))]
}

//go:nosplit
func simSetMark(at *simMark, mark simMark) {
	if *at&mark != mark {
		atomic.Or8(at, mark)
	}
}

// simAccessOutside must precede every access that ThreadSanitizer is told of.
//
//go:nosplit
func simAccessOutside(addr, size uintptr) {
	if !isvalidaddr(unsafe.Pointer(addr)) {
		return
	}
	for end := addr + size; addr < end; addr = addr&^7 + 8 {
		simSetMark(simMarkAt(addr), simAccessedOutside)
	}
}

// simMarksOf returns those of an object, as far as its arena goes, and the address that follows.
//
//go:nosplit
func simMarksOf(addr, end uintptr) (marks []simMark, next uintptr) {
	next = min(end, addr&^(heapArenaBytes-1)+heapArenaBytes)
	if arena := simArenaOf(addr); arena != nil {
		marks = arena.simMarks[addr%heapArenaBytes/8 : (next-1)%heapArenaBytes/8+1]
	}
	return marks, next
}

// simAnyMark returns the union of the marks, and perhaps of the next seven.
//
//go:nosplit
func simAnyMark(marks []simMark) simMark {
	var all uint64
	for i := 0; i < len(marks); i += 8 {
		all |= *(*uint64)(unsafe.Pointer(&marks[i]))
	}
	all |= all >> 32
	all |= all >> 16
	return simMark(all | all>>8)
}

// simMustReset clears the marks of a new object or stack, and reports whether ThreadSanitizer
// remembers an access there.
func simMustReset(object unsafe.Pointer, size uintptr) bool {
	var all simMark
	for addr, end := uintptr(object), uintptr(object)+size; addr < end; {
		var marks []simMark
		marks, addr = simMarksOf(addr, end)
		if some := simAnyMark(marks); some != 0 {
			all |= some
			clear(marks)
		}
	}
	return all&simAccessedOutside != 0
}

// simMustFree reports whether ThreadSanitizer keeps a clock for a dead object.
func simMustFree(object unsafe.Pointer, size uintptr) bool {
	var all simMark
	for addr, end := uintptr(object), uintptr(object)+size; addr < end; {
		var marks []simMark
		marks, addr = simMarksOf(addr, end)
		all |= simAnyMark(marks)
	}
	return all&simReleasedOutside != 0
}

// simLearn adds what a context knows to the clock of the simulations, and simTeach the reverse.
//
//go:nosplit
func simLearn(context uintptr) {
	racecall(&__tsan_release_merge, context, uintptr(unsafe.Pointer(&simToken)), 0, 0)
}

//go:nosplit
func simTeach(context uintptr) {
	racecall(&__tsan_acquire, context, uintptr(unsafe.Pointer(&simToken)), 0, 0)
}

func simRaceBegin() { simLearn(getg().racectx) }

// simRaceLeave is called before a goroutine of a simulation goes on outside, or starts one there.
func simRaceLeave() { simTeach(getg().racectx) }

// simCross passes on what synchronization by gp carries into the simulations or out of them.
// Outside, ThreadSanitizer has to be told of the operation as well.
//
//go:nosplit
func simCross(gp *g, addr unsafe.Pointer, effect simEffect) {
	mark, inside := simMarkAt(uintptr(addr)), simOf(gp) != nil
	if effect&simAcquires != 0 {
		if !inside {
			simAcquireOutside(gp.racectx, addr)
		} else if *mark&simReleasedOutside != 0 && addr != gp.bubble.raceaddr() {
			racecall(&__tsan_acquire, gp.racectx, uintptr(addr), 0, 0)
			simLearn(gp.racectx)
		}
	}
	switch {
	case effect&(simReleases|simMerges) == 0:
	case inside:
		simSetMark(mark, simReleasedInside)
	default:
		simSetMark(mark, simReleasedOutside)
	}
}

//go:nosplit
func simAcquireOutside(context uintptr, addr unsafe.Pointer) {
	if isvalidaddr(addr) && *simMarkAt(uintptr(addr))&simReleasedInside != 0 {
		simTeach(context)
	}
}

// SimPlainAtomic is called by package sync/atomic before each operation, and reports whether that
// may bypass ThreadSanitizer. Where a store outside may replace the clock, only ThreadSanitizer can
// take the value and its clock at once.
//
//go:nosplit
func SimPlainAtomic(addr unsafe.Pointer, mayStore bool) bool {
	gp := getg()
	if !isvalidaddr(addr) {
		return simOf(gp) != nil
	}
	mark := simMarkAt(uintptr(addr))
	if mayStore {
		simCross(gp, addr, simReleases)
	}
	if simOf(gp) != nil && *mark&simReleasedOutside == 0 {
		return true
	}
	simSetMark(mark, simAccessedOutside)
	return false
}
