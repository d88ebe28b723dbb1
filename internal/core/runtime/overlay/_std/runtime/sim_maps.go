package runtime

// The seeds of ranges over maps.

import (
	"internal/abi"
	_ "unsafe" // for go:linkname
)

// simMapShape groups the maps whose ranges are counted together. With one count for all, code that
// fills a cache in the first simulation only would shift the order of every later range.
type simMapShape struct {
	typ     *abi.MapType
	entries uint64
}

// simRanges counts the ranges of one turn.
type simRanges struct{ turn, count uint64 }

// simMapOffset returns the slot at which a range starts.
//
//go:linkname simMapOffset internal/runtime/maps.simOffset
func simMapOffset(typ *abi.MapType, entries uint64) uint64 {
	gp := getg()
	w, p := simOf(gp), gp.sim.process
	if w == nil || p == nil || !(p.VaryMapOrder || p.Realistic) || (p.Realistic && entries == 1) {
		return rand()
	}
	if w.ranges == nil {
		w.ranges = map[simMapShape]simRanges{}
	}
	shape := simMapShape{typ, entries}
	ranges := w.ranges[shape]
	if ranges.turn != w.maps {
		ranges = simRanges{turn: w.maps}
	}
	w.ranges[shape] = simRanges{w.maps, ranges.count + 1}
	if p.Realistic { // each slot is as likely as in Go
		return simChosen(SimMapOrder, simMix(w.maps+entries, ranges.count))
	}
	stream := simStream(w.maps + ranges.count/2)
	if entries > abi.MapGroupSlots {
		stream += simStream(ranges.count << 32)
		return stream.next()
	}
	// Most random slots of a small map are empty, and lead to the same order. So each pair of
	// ranges starts at two different entries.
	return (stream.next()>>1 + ranges.count%2) % entries
}

// simSharedSeed lists the seeds that a simulation has for instances of sync.Map from outside it.
// They are few, and the race detector would watch a map.
type simSharedSeed struct {
	address, seed uintptr
	next          *simSharedSeed
}

// SimSharedSeed returns the running simulation's seed for a sync.Map, which it draws at first use.
func SimSharedSeed(address uintptr) uintptr {
	bubble := getg().bubble
	for s := bubble.simSeeds; s != nil; s = s.next {
		if s.address == address {
			return s.seed
		}
	}
	bubble.simSeeds = &simSharedSeed{address, uintptr(rand()), bubble.simSeeds}
	return bubble.simSeeds.seed
}
