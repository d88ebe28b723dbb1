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
	epoch, node uint32
	slot        uint16
	bytes       uint8 // one bit for each
	kind        simKind
}

// simWord has accesses of one process to eight bytes of one object.
type simWord struct {
	stamp   simStamp
	process uint16
	cells   [3]simCell
}

type simPage [64]simWord

const (
	simPageBytes = 8 * uintptr(len(simPage{}))
	simChunkSize = 256 << 10
	// simLongestAccess is how much of a copy is watched. Shadow memory is five times its size.
	simLongestAccess = 512
)

// simShadow keeps its pages outside the heap. There they would put off the next collection, so
// that the program would use more addresses, which need more pages.
type simShadow struct {
	pages    simTable[uintptr]
	chunks   []uintptr
	unused   uintptr // bytes at the beginning of the last chunk
	reported simTable[struct{}]
	found    []simConflict
}

type simConflict struct {
	process *SimProcess
	cells   [2]simCell
	foreign bool
}

// simStamp tells the objects apart that have had an address: memory is reused only after a
// collection. The lowest bit says that no watched process has allocated the object.
type simStamp uint16

// simStamps is part of every arena of the heap.
type simStamps [heapArenaBytes / 8]simStamp

// simStampsFrom returns those from an address to the end of its arena, or nil outside the heap.
func simStampsFrom(addr uintptr) []simStamp {
	index := arenaIndex(addr)
	if arenas := mheap_.arenas[index.l1()]; arenas != nil && arenas[index.l2()] != nil {
		return arenas[index.l2()].simStamps[addr%heapArenaBytes/8:]
	}
	return nil
}

func simStampAt(addr uintptr) simStamp {
	if stamps := simStampsFrom(addr); stamps != nil {
		return stamps[0]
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
		stamps := simStampsFrom(addr)
		stamps = stamps[:min(uintptr(len(stamps)), (end-addr+7)/8)]
		for i := range stamps {
			stamps[i] = stamp
		}
		addr += 8 * uintptr(len(stamps))
	}
}

// pageAt has separate pages for each owner.
func (s *simShadow) pageAt(addr uintptr, owner uint16) *simPage {
	page := s.pages.add(uint64(addr/simPageBytes) ^ uint64(owner)<<40)
	if *page == 0 {
		if s.unused < unsafe.Sizeof(simPage{}) {
			s.chunks, s.unused = append(s.chunks, simNewChunk()), simChunkSize
		}
		s.unused -= unsafe.Sizeof(simPage{})
		*page = s.chunks[len(s.chunks)-1] + s.unused
		*(*simPage)(unsafe.Pointer(*page)) = simPage{}
	}
	return (*simPage)(unsafe.Pointer(*page))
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

//go:yeswritebarrierrec
func (d *simRaceWorld) access(gp *g, fp, addr, size uintptr, kind simKind) {
	pc, fp, code := d.callerOf(gp, fp)
	if code == SimHarness {
		return
	}
	frame, t, p := d.frameOf(gp, fp), d.threadOf(gp), gp.sim.process
	if frame.harness && code != SimUser || t.slot != int(uint16(t.slot)) {
		return
	}
	now, stamp := simCell{epoch: t.epoch, slot: uint16(t.slot), kind: kind}, simStampAt(addr)
	owner := uint16(0)
	if stamp&1 != 0 || simStampsFrom(addr) == nil { // other processes may use it in between
		owner = uint16(p.PID)
	}
	for end := addr + min(size, simLongestAccess); addr < end; addr = addr&^7 + 8 {
		word := &d.pageAt(addr, owner)[addr%simPageBytes/8]
		if word.stamp != stamp || word.process != uint16(p.PID) {
			*word = simWord{stamp: stamp, process: uint16(p.PID)}
		}
		if now.bytes = uint8((1<<min(end-addr, 8) - 1) << (addr % 8)); word.has(now) {
			continue
		}
		if now.node == 0 {
			now.node = d.step(frame, pc).node
		}
		d.record(p, t, word, now)
	}
}

// covers reports whether everything that races with the other access races with this one.
func (c simCell) covers(other simCell) bool {
	return other.bytes&^c.bytes == 0 && other.kind&^c.kind&simWrites == 0 && c.kind&^other.kind&simAtomically == 0
}

func (w *simWord) has(now simCell) bool {
	for i := range w.cells {
		if c := &w.cells[i]; c.epoch == now.epoch && c.slot == now.slot && c.covers(now) {
			return true
		}
	}
	return false
}

// record checks an access, and stores it in a cell that is empty or obsolete, or else has a read.
func (s *simShadow) record(p *SimProcess, t *simThread, word *simWord, now simCell) {
	var free, read *simCell
	for i := range word.cells {
		c := &word.cells[i]
		switch {
		case c.epoch == now.epoch && c.slot == now.slot && c.node == now.node && c.kind == now.kind:
			now.bytes |= c.bytes
			c.epoch = 0
		case t.knows(int(c.slot), c.epoch):
			if now.covers(*c) {
				c.epoch = 0
			}
		case c.bytes&now.bytes != 0 && (c.kind|now.kind)&simWrites != 0 && c.kind&now.kind&simAtomically == 0:
			if pair := uint64(c.node)<<32 | uint64(now.node); s.reported.find(pair) == nil {
				s.reported.add(pair)
				s.found = append(s.found, simConflict{p, [2]simCell{*c, now}, word.stamp&1 != 0})
			}
		}
		if c.epoch == 0 {
			free = c
		} else if c.kind&simWrites == 0 {
			read = c
		}
	}
	switch {
	case free != nil:
		*free = now
	case read != nil:
		*read = now
	default:
		word.cells[0] = now
	}
}

func (d *simRaceWorld) drain() (races []SimRace) {
	for _, conflict := range d.found {
		race := SimRace{Process: conflict.process, Foreign: conflict.foreign}
		for i, c := range conflict.cells {
			race.Accesses[i] = SimAccess{Writes: c.kind&simWrites != 0, Atomic: c.kind&simAtomically != 0, Stack: d.stackOf(c.node)}
		}
		races = append(races, race)
	}
	d.found = nil
	return races
}

// simTable is a hash table whose keys are not 0. A map would call the race detector.
type simTable[V any] struct {
	entries []simEntry[V]
	used    int
}

type simEntry[V any] struct {
	value V
	key   uint64
}

func (t *simTable[V]) entry(key uint64) *simEntry[V] {
	for i := (key ^ key>>32) * 0x9e3779b97f4a7c15 >> 32; ; i++ {
		if e := &t.entries[i&uint64(len(t.entries)-1)]; e.key == key || e.key == 0 {
			return e
		}
	}
}

func (t *simTable[V]) find(key uint64) *V {
	if t.used > 0 {
		if e := t.entry(key); e.key != 0 {
			return &e.value
		}
	}
	return nil
}

// add returns the value of a key, which is zero at first.
func (t *simTable[V]) add(key uint64) *V {
	if old := t.entries; 2*t.used >= len(old) {
		t.entries = make([]simEntry[V], max(256, 2*len(old)))
		for _, e := range old {
			if e.key != 0 {
				*t.entry(e.key) = e
			}
		}
	}
	e := t.entry(key)
	if e.key == 0 {
		e.key = key
		t.used++
	}
	return &e.value
}
