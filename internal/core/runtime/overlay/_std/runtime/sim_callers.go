package runtime

// The harness asks for a stack at each send and each change of a file. Unwinding one is slow, but
// following the frame pointers is fast, and is enough to recognize a stack that was unwound before.

import (
	"internal/runtime/atomic"
	"unsafe"
)

type simKnownStack struct {
	hash  uint64
	stack []uintptr
}

var simKnownStacks [1 << 12]atomic.Pointer[simKnownStack]

// simCallers is Callers. Its result must not depend on the cache, which all runs share.
//
//go:noinline
func simCallers(skip int, into []uintptr) int {
	var frames [128]uintptr
	// Neither C nor the function in which a signal became a panic has a reliable frame pointer.
	if gp := getg(); tracefpunwindoff() || gp.m.hasCgoOnStack() || gp._panic != nil {
		return callers(skip, into)
	}
	depth := fpTracebackPCs(unsafe.Pointer(getfp()), frames[:])
	if depth == len(frames) {
		return callers(skip, into)
	}
	hash := uint64(skip)<<32 | uint64(len(into))
	for _, pc := range frames[:depth] {
		mixed := simStream(hash ^ uint64(pc))
		hash = mixed.next()
	}
	slot := &simKnownStacks[hash%uint64(len(simKnownStacks))]
	known := slot.Load()
	if known == nil || known.hash != hash {
		known = new(simKnownStack)
		known.hash, known.stack = hash, append(known.stack, into[:callers(skip, into)]...)
		slot.Store(known)
	}
	return copy(into, known.stack)
}
