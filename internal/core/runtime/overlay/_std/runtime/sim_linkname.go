package runtime

// The clocks and random numbers that libraries reach with go:linkname. See linknameEdits.

import _ "unsafe" // for go:linkname

// simLinkedRand has a stream of its own, so that it does not shift the numbers of math/rand.
func simLinkedRand() uint64 {
	if p := SimCurrent(); p != nil {
		return (*simStream)(&p.LinkedRandom).next()
	}
	return SimRand()
}

//go:linkname simLinkedRand32 runtime.cheaprand
func simLinkedRand32() uint32 {
	if SimOn() {
		return uint32(simLinkedRand())
	}
	return cheaprand()
}

//go:linkname simLinkedRand63 runtime.cheaprand64
func simLinkedRand63() int64 { return int64(simLinkedRand32())<<31 ^ int64(simLinkedRand32()) }

//go:linkname simLinkedRandN runtime.cheaprandn
func simLinkedRandN(n uint32) uint32 { return uint32(uint64(simLinkedRand32()) * uint64(n) >> 32) }

// simLinkedNanotime exceeds every real reading, which a library may have kept from its init.
//
//go:linkname simLinkedNanotime runtime.nanotime
func simLinkedNanotime() int64 {
	if SimOn() {
		return time_runtimeNano()
	}
	return nanotime()
}

//go:linkname simLinkedNow time.now
func simLinkedNow() (sec int64, nsec int32, mono int64) {
	if !SimOn() {
		return time_now()
	}
	sec, nsec, _ = time_runtimeNow()
	return sec, nsec, getg().bubble.now
}
