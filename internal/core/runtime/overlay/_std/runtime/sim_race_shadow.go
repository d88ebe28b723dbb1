//go:build race

package runtime

// The last accesses to each word of memory, and the races among them.

import (
	"internal/runtime/atomic"
	"unsafe"
)

type simKind uint8

const (
	simWrites simKind = 1 << iota
	simAtomically
)

// simCell is one access. It is empty if its epoch is 0.
type simCell struct {
	epoch   uint32
	callers uint32 // a node
	pc      simPC
	slot    uint16
	bytes   uint8 // one bit for each
	kind    simKind
}

// simWord has up to three accesses of one process to eight bytes of one object. Most need one.
type simWord struct {
	stamp   simStamp
	process uint16
	more    simBlock // of simMore, or 0
	cell    simCell
}

type (
	simMore [2]simCell
	simPage [64]simWord
)

// simBlock is the place of a simPage or simMore in the chunks, in units of simBlockBytes.
type simBlock uint32

const (
	simPageBytes  = 8 * uintptr(len(simPage{}))
	simBlockBytes = unsafe.Sizeof(simMore{})
	simChunkSize  = 256 << 10
	// simLongestAccess is how much of a copy is watched. Shadow memory is several times its size.
	simLongestAccess = 512
)

// simShadow keeps its pages outside the heap. There they would put off the next collection, so
// that the program would use more addresses, which need more pages.
type simShadow struct {
	pages    simTable[uintptr]
	chunks   []uintptr
	used     uintptr // bytes of the chunks
	reported simTable[struct{}]
	found    []simConflict
}

type simConflict struct {
	process *SimProcess
	kinds   [2]simKind
	stacks  [2]uint32
	foreign bool
	at      int64
}

// simStamp tells the objects apart that have had an address: memory is reused only after a
// collection. The lowest bit says that no watched process has allocated the object.
type simStamp uint16

// simStamps is part of every arena of the heap.
type simStamps [heapArenaBytes / 8]simStamp

//go:nosplit
func simStampAt(addr uintptr) simStamp {
	if arena := simArenaOf(addr); arena != nil {
		return arena.simStamps[addr%heapArenaBytes/8]
	}
	return 0
}

// simAllocated is called for every object, also outside simulations, which may share it with one.
func simAllocated(object unsafe.Pointer, size uintptr) {
	stamp := simStamp(mheap_.sweepgen) // it is even
	if !simWatched(getg()) {
		stamp |= 1
	}
	for addr, end := uintptr(object)&^7, uintptr(object)+size; addr < end; {
		stamps := simArenaOf(addr).simStamps[addr%heapArenaBytes/8:]
		stamps = stamps[:min(uintptr(len(stamps)), (end-addr+7)/8)]
		for i := range stamps {
			stamps[i] = stamp
		}
		addr += 8 * uintptr(len(stamps))
	}
}

// simPageKey has separate pages for each owner.
//
//go:nosplit
func simPageKey(addr uintptr, owner uint16) uint64 {
	return uint64(addr/simPageBytes) ^ uint64(owner)<<40
}

//go:yeswritebarrierrec
func (s *simShadow) addPage(key uint64) {
	*s.pages.add(key) = uintptr(s.at(s.allocate(unsafe.Sizeof(simPage{}))))
}

// allocate returns zeroed memory, and never block 0.
//
//go:yeswritebarrierrec
func (s *simShadow) allocate(size uintptr) simBlock {
	if end := uintptr(len(s.chunks)) * simChunkSize; s.used+size > end {
		s.chunks, s.used = append(s.chunks, simNewChunk()), end+simBlockBytes
	}
	block := simBlock(s.used / simBlockBytes)
	s.used += size
	memclrNoHeapPointers(s.at(block), size)
	return block
}

//go:nosplit
func (s *simShadow) at(block simBlock) unsafe.Pointer {
	offset := uintptr(block) * simBlockBytes
	return unsafe.Pointer(s.chunks[offset/simChunkSize] + offset%simChunkSize)
}

// simSpareChunks saves later runs the page faults of fresh memory.
var simSpareChunks [512]atomic.Uintptr

func simNewChunk() uintptr {
	for i := range simSpareChunks {
		if spare := &simSpareChunks[i]; spare.Load() != 0 {
			if chunk := spare.Swap(0); chunk != 0 {
				return chunk
			}
		}
	}
	chunk := sysAlloc(simChunkSize, &memstats.other_sys, "simulated race detector")
	if chunk == nil {
		throw("out of memory for the race detector")
	}
	return uintptr(chunk)
}

func (s *simShadow) free() {
	i := 0
	for _, chunk := range s.chunks {
		for i < len(simSpareChunks) && !simSpareChunks[i].CompareAndSwap(0, chunk) {
			i++
		}
		if i == len(simSpareChunks) {
			sysFree(unsafe.Pointer(chunk), simChunkSize, &memstats.other_sys)
		}
	}
}

// simAccess judges an access by a watched goroutine, from the frame fp of an entry point.
//
//go:nosplit
func simAccess(gp *g, fp, addr, size uintptr, kind simKind) {
	d, s := &gp.bubble.sim.races, &gp.sim.race
	if gp != gp.m.curg || gp.syscallsp != 0 || s.muted || !isvalidaddr(unsafe.Pointer(addr)) {
		return
	}
	pc, caller, code := d.knownCaller(fp)
	if code == SimPrimitive {
		pc, caller, code = d.callerOf(gp, fp)
	}
	if code == SimHarness {
		return
	}
	var frame *simFrame
	if n := len(s.frames); n > 0 && uintptr(s.frames[n-1].depth) == gp.stack.hi-caller {
		frame = &s.frames[n-1]
	} else {
		frame = d.frameOf(gp, caller)
	}
	if s.thread == nil {
		systemstack(func() { d.threadOf(gp) })
	}
	t := s.thread
	if frame.forHarness(code) || t.slot != int(uint16(t.slot)) {
		return
	}
	process, stamp := uint16(gp.sim.process.PID), simStamp(0)
	owner := process // other processes may use the memory in between, unless one has allocated it
	if arena := simArenaOf(addr); arena != nil {
		if stamp = arena.simStamps[addr%heapArenaBytes/8]; stamp&1 == 0 {
			owner = 0
		}
	}
	var page *simPage
	for end := addr + min(size, simLongestAccess); addr < end; addr = addr&^7 + 8 {
		if page == nil || addr%simPageBytes == 0 {
			key := simPageKey(addr, owner)
			found := d.pages.find(key)
			if found == nil {
				systemstack(func() { d.addPage(key) })
				found = d.pages.find(key)
			}
			page = (*simPage)(unsafe.Pointer(*found))
		}
		word, bytes := &page[addr%simPageBytes/8], uint8((1<<min(end-addr, 8)-1)<<(addr%8))
		fresh := word.stamp != stamp || word.process != process
		if !fresh && word.cell.repeats(t, bytes, kind) {
			continue
		}
		var more *simMore
		if word.more != 0 {
			if more = (*simMore)(d.at(word.more)); fresh {
				*more = simMore{}
			} else if more[0].repeats(t, bytes, kind) || more[1].repeats(t, bytes, kind) {
				continue
			}
		}
		if frame.node == 0 {
			d.nodeOf(s.frames)
		}
		if fresh {
			word.stamp, word.process = stamp, process
			word.cell.set(t, frame.node, pc, bytes, kind)
		} else {
			d.record(gp, word, more, frame.node, pc, bytes, kind)
		}
	}
}

//go:nosplit
func (c *simCell) set(t *simThread, callers uint32, pc simPC, bytes uint8, kind simKind) {
	c.epoch, c.callers, c.pc, c.slot, c.bytes, c.kind = t.epoch, callers, pc, uint16(t.slot), bytes, kind
}

// simCovers reports whether everything that races with the second access races with the first.
//
//go:nosplit
func simCovers(bytes uint8, kind simKind, otherBytes uint8, otherKind simKind) bool {
	return otherBytes&^bytes == 0 && otherKind&^kind&simWrites|kind&^otherKind&simAtomically == 0
}

// repeats reports whether an access would add nothing to the cell.
//
//go:nosplit
func (c *simCell) repeats(t *simThread, bytes uint8, kind simKind) bool {
	return c.epoch == t.epoch && c.slot == uint16(t.slot) && simCovers(c.bytes, c.kind, bytes, kind)
}

// record checks an access, and stores it in a cell that is empty or obsolete, or else has a read.
//
//go:nosplit
func (d *simRaceWorld) record(gp *g, word *simWord, more *simMore, callers uint32, pc simPC, bytes uint8, kind simKind) {
	var free, read *simCell
	t, i := gp.sim.race.thread, 0
	if more == nil {
		i = len(more)
	}
	for ; i <= len(more); i++ {
		c := &word.cell
		if i < len(more) {
			c = &more[i]
		}
		switch {
		case c.epoch == 0:
		case c.epoch == t.epoch && c.pc == pc && c.slot == uint16(t.slot) && c.callers == callers && c.kind == kind:
			bytes |= c.bytes
			c.epoch = 0
		case t.knows(int(c.slot), c.epoch):
			if simCovers(bytes, kind, c.bytes, c.kind) {
				c.epoch = 0
			}
		case c.bytes&bytes != 0 && (c.kind|kind)&simWrites != 0 && c.kind&kind&simAtomically == 0:
			systemstack(func() { d.report(gp, word, c, callers, pc, kind) })
		}
		if c.epoch == 0 {
			free = c
		} else if c.kind&simWrites == 0 {
			read = c
		}
	}
	switch {
	case free != nil:
	case more == nil:
		systemstack(func() { word.more = d.allocate(simBlockBytes) })
		free = &(*simMore)(d.at(word.more))[1]
	case read != nil:
		free = read
	default:
		free = &more[0]
	}
	free.set(t, callers, pc, bytes, kind)
}

//go:yeswritebarrierrec
func (d *simRaceWorld) report(gp *g, word *simWord, earlier *simCell, callers uint32, pc simPC, kind simKind) {
	stacks := [2]uint32{d.step(earlier.callers, earlier.pc), d.step(callers, pc)}
	if pair := uint64(stacks[0])<<32 | uint64(stacks[1]); d.reported.find(pair) == nil {
		d.reported.add(pair)
		kinds := [2]simKind{earlier.kind, kind}
		d.found = append(d.found, simConflict{gp.sim.process, kinds, stacks, word.stamp&1 != 0, gp.bubble.now})
	}
}

func (d *simRaceWorld) drain() (races []SimRace) {
	for _, conflict := range d.found {
		race := SimRace{Process: conflict.process, Foreign: conflict.foreign, At: conflict.at}
		for i, kind := range conflict.kinds {
			race.Accesses[i] = SimAccess{Writes: kind&simWrites != 0, Atomic: kind&simAtomically != 0, Stack: d.stackOf(conflict.stacks[i])}
		}
		races = append(races, race)
	}
	d.found = nil
	return races
}
