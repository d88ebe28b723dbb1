package rand

import (
	"runtime"
	"sync/atomic"
	"unsafe"
)

// simGenerator returns the variable that Seed sets. Each process has its own.
func simGenerator() *atomic.Pointer[Rand] {
	if p := runtime.SimCurrent(); p != nil {
		return (*atomic.Pointer[Rand])(unsafe.Pointer(&p.GlobalRand))
	}
	return &globalRandGenerator
}
