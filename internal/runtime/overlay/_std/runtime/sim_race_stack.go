//go:build race

package runtime

// The stack of an access, and on whose behalf it is made. Both come from frame pointers.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"unsafe"
)

// simStacks stores each stack once, as a node of a tree. Node 0 is the empty one.
type simStacks struct {
	nodes    []simNode
	children simTable[uint32]
	walked   []simUnresolved
}

type simNode struct {
	parent uint32
	pc     uintptr
}

// simFrame remembers the callers of a running function.
type simFrame struct {
	depth   uintptr // of its frame pointer, from the end of the stack
	node    uint32
	harness bool // the innermost caller that is no library is the harness
}

type simUnresolved struct{ depth, callerPC uintptr }

// simCodes caches codeAt: a program counter, shifted left, and the answer in the lowest byte.
var simCodes [1 << 17]atomic.Uint64

// codeAt classifies the call that returns to pc. Of inlined functions the innermost counts that is
// the user's or the harness's.
func (d *simRaceWorld) codeAt(pc uintptr) SimCode {
	slot := &simCodes[pc%uintptr(len(simCodes))]
	if known := slot.Load(); known>>8 == uint64(pc) {
		return SimCode(known)
	}
	code, g0 := SimStd, getg()
	was := g0.bubble
	if was == nil {
		g0.bubble = g0.m.curg.bubble // classify is instrumented
	}
	if f := findfunc(pc - 1); f.valid() {
		for u, at := newInlineUnwinder(f, pc-1); at.valid() && code != SimUser && code != SimHarness; at = u.next(at) {
			file, _ := u.fileLine(at)
			code = d.classify(u.srcFunc(at).name(), file)
		}
	}
	g0.bubble = was
	slot.Store(uint64(pc)<<8 | uint64(code))
	return code
}

// callerOf returns the nearest call above a frame that is not one of the runtime or of package
// sync, and the frame that makes it. Both are 0 at the end of the stack.
func (d *simRaceWorld) callerOf(gp *g, fp uintptr) (pc, caller uintptr, code SimCode) {
	for gp.stack.lo <= fp && fp < gp.stack.hi {
		pc, fp = *(*uintptr)(unsafe.Pointer(fp + goarch.PtrSize)), *(*uintptr)(unsafe.Pointer(fp))
		if code = d.codeAt(pc); code != SimPrimitive {
			return pc, fp, code
		}
	}
	return 0, 0, SimStd
}

// step adds a call to the callers of the function that makes it.
func (d *simRaceWorld) step(f simFrame, pc uintptr) simFrame {
	if pc == 0 {
		return f
	}
	child := d.children.add(uint64(f.node)<<32 | uint64(uint32(pc)))
	if *child == 0 {
		*child, d.nodes = uint32(len(d.nodes)), append(d.nodes, simNode{f.node, pc})
	}
	code := d.codeAt(pc)
	return simFrame{node: *child, harness: code == SimHarness || f.harness && code != SimUser}
}

// dropFrames forgets the functions that have returned.
//
//go:nosplit
func (s *simRaceState) dropFrames(below uintptr) {
	for len(s.frames) > 0 && s.frames[len(s.frames)-1].depth > below {
		s.frames = s.frames[:len(s.frames)-1]
	}
}

// frameOf walks the stack only as far as it has changed.
func (d *simRaceWorld) frameOf(gp *g, fp uintptr) (f simFrame) {
	s := &gp.sim.race
	for d.walked = d.walked[:0]; fp != 0; {
		depth := gp.stack.hi - fp
		if s.dropFrames(depth); len(s.frames) > 0 && s.frames[len(s.frames)-1].depth == depth {
			f = s.frames[len(s.frames)-1]
			break
		}
		var pc uintptr
		pc, fp, _ = d.callerOf(gp, fp)
		d.walked = append(d.walked, simUnresolved{depth, pc})
	}
	if fp == 0 {
		s.frames, f = s.frames[:0], simFrame{node: d.step(f, gp.gopc).node}
	}
	for i := len(d.walked) - 1; i >= 0; i-- {
		f = d.step(f, d.walked[i].callerPC)
		f.depth = d.walked[i].depth
		s.frames = append(s.frames, f)
	}
	return f
}

func (s *simStacks) stackOf(node uint32) (stack []uintptr) {
	const deepest = 64
	for ; node != 0 && len(stack) < deepest; node = s.nodes[node].parent {
		stack = append(stack, s.nodes[node].pc)
	}
	return stack
}
