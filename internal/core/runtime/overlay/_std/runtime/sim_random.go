package runtime

import _ "unsafe" // for go:linkname

// simStream is SplitMix64.
type simStream uint64

//go:nosplit
func (s *simStream) next() uint64 {
	*s += 0x9e3779b97f4a7c15
	z := uint64(*s)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// SimRand is behind math/rand and crypto/rand. Each process has its own stream, so a fault in one
// does not change the numbers of another.
//
//go:linkname SimRand
func SimRand() uint64 {
	gp := getg()
	switch w := simOf(gp); {
	case w == nil:
		return rand()
	case gp.sim.process == nil:
		return w.user.next()
	}
	return simChosen(SimRandomNumber, (*simStream)(&gp.sim.process.Random).next())
}

// SimSeed tells apart the seeds of package maphash, which come from rand and so would be equal
// within a turn. The count restarts at each turn, since a library may make a seed in the first
// simulation only.
func SimSeed(random uint64) uint64 {
	w := simOf(getg())
	if w == nil {
		return random
	}
	random = simChosen(SimRandomNumber, random)
	if w.seeds.turn != w.maps {
		w.seeds = simRanges{turn: w.maps}
		return random
	}
	w.seeds.count++
	stream := simStream(random + w.seeds.count)
	return stream.next()
}

// SimID identifies the caller's simulation. It is 0 outside.
func SimID() uint64 {
	if gp := getg(); simOf(gp) != nil {
		return gp.bubble.id
	}
	return 0
}

// simRealRand names temporary files, which parallel simulations must not share.
//
//go:linkname simRealRand
func simRealRand() uint64 {
	if p := SimCurrent(); p != nil && p.Confined {
		return SimRand()
	}
	if SimOn() {
		return uint64(cheaprand64())
	}
	return rand()
}

// simTie breaks ties between select cases, and between timers.
func simTie() uint32 {
	if w := simOf(getg()); w != nil {
		return uint32(w.turn.next())
	}
	return cheaprand()
}
