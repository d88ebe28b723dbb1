package rand

import (
	"runtime"
	"unsafe"
)

// simSource follows the seed in every simulation but the one that made it. A generator in a package
// variable would otherwise carry its state from run to run.
type simSource struct {
	Source
	owner uint64
}

func simWrap(source Source) Source { return simSource{source, runtime.SimID()} }

func (s simSource) Uint64() uint64 {
	if runtime.SimOn() && runtime.SimID() != s.owner {
		switch source := s.Source.(type) { // -race must see the write that this replaces
		case *PCG:
			runtime.SimAccessBuffer(unsafe.Slice((*byte)(unsafe.Pointer(source)), 1), true)
		case *ChaCha8:
			runtime.SimAccessBuffer(unsafe.Slice((*byte)(unsafe.Pointer(source)), 1), true)
		}
		return runtime.SimRand()
	}
	return s.Source.Uint64()
}
