//go:build race

package runtime

// The stack of an access, and on whose behalf it is made. Both come from frame pointers.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"unsafe"
)

// simPC is a return address, as its offset in the program's text. 0 is none.
type simPC uint32

// simStacks stores each stack once, as a node of a tree. Node 0 is the empty one.
type simStacks struct {
	codes    []SimCode // simCodes
	nodes    []simNode
	children simTable[uint32]
	walked   []simFrame
}

type simNode struct {
	parent uint32
	pc     simPC
}

// simFrame remembers the callers of a running function. The first of a goroutine stands for its go
// statement.
type simFrame struct {
	depth   uint32 // of its frame pointer, from the end of the stack
	caller  simPC
	node    uint32 // 0 until an access needs it
	code    SimCode
	harness bool // the innermost caller that is no library is the harness
}

// simCodes has the SimCode of each call plus one, or 0 until it is needed. No two return addresses
// are closer than simCallBytes.
var simCodes atomic.Pointer[[]SimCode]

const simCallBytes = 4

func (s *simStacks) init() {
	if simCodes.Load() == nil {
		codes := new([]SimCode)
		*codes = make([]SimCode, (firstmoduledata.maxpc-firstmoduledata.minpc)/simCallBytes)
		simCodes.CompareAndSwap(nil, codes)
	}
	s.codes, s.nodes = *simCodes.Load(), make([]simNode, 1)
}

// learn classifies the call that returns to pc. Of inlined functions the innermost counts that is
// the user's or the harness's.
//
//go:yeswritebarrierrec
func (d *simRaceWorld) learn(pc uintptr) {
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
	d.codes[(pc-firstmoduledata.minpc)/simCallBytes] = code + 1
}

// knownCaller is callerOf for the usual case, in which that is the frame's own. Otherwise the code
// is SimPrimitive. It is small enough to be inlined.
//
//go:nosplit
func (s *simStacks) knownCaller(fp uintptr) (pc simPC, caller uintptr, code SimCode) {
	offset := *(*uintptr)(unsafe.Pointer(fp + goarch.PtrSize)) - firstmoduledata.minpc
	if i := offset / simCallBytes; i < uintptr(len(s.codes)) && s.codes[i] != 0 {
		code = s.codes[i] - 1
	}
	return simPC(offset), *(*uintptr)(unsafe.Pointer(fp)), code
}

// callerOf returns the nearest call above a frame that is not one of the runtime or of package
// sync, and the frame that makes it. Both are 0 at the end of the stack.
//
//go:nosplit
func (d *simRaceWorld) callerOf(gp *g, fp uintptr) (pc simPC, caller uintptr, code SimCode) {
	for ; gp.stack.lo <= fp && fp < gp.stack.hi; fp = caller {
		address := *(*uintptr)(unsafe.Pointer(fp + goarch.PtrSize))
		if i := (address - firstmoduledata.minpc) / simCallBytes; i < uintptr(len(d.codes)) && d.codes[i] == 0 {
			systemstack(func() { d.learn(address) })
		}
		if pc, caller, code = d.knownCaller(fp); code != SimPrimitive {
			return pc, caller, code
		}
	}
	return 0, 0, SimStd
}

// forHarness reports whether code that runs in the frame acts for the harness.
//
//go:nosplit
func (f *simFrame) forHarness(code SimCode) bool {
	return code == SimHarness || f.harness && code != SimUser
}

// dropFrames forgets the functions that have returned.
//
//go:nosplit
func (s *simRaceState) dropFrames(below uint32) {
	n := len(s.frames)
	for n > 0 && s.frames[n-1].depth > below {
		n--
	}
	s.frames = s.frames[:n]
}

// frameOf makes a frame the last of its goroutine's, and walks the stack only as far as it has
// changed.
//
//go:nosplit
func (d *simRaceWorld) frameOf(gp *g, fp uintptr) *simFrame {
	s, walked := &gp.sim.race, 0
	for ; ; walked++ {
		depth := uint32(0)
		if gp.stack.lo <= fp && fp < gp.stack.hi {
			depth = uint32(gp.stack.hi - fp)
		}
		if walked == len(d.walked) || len(s.frames)+walked >= cap(s.frames) {
			systemstack(func() { d.growFrames(gp, walked) })
		}
		if s.dropFrames(depth); s.frames[len(s.frames)-1].depth == depth {
			break
		}
		pc, caller, code := d.callerOf(gp, fp)
		d.walked[walked], fp = simFrame{depth: depth, caller: pc, code: code}, caller
	}
	last := len(s.frames) - 1
	s.frames = s.frames[:last+1+walked]
	for ; walked > 0; walked, last = walked-1, last+1 {
		f := &s.frames[last+1]
		*f = d.walked[walked-1]
		f.harness = s.frames[last].forHarness(f.code)
	}
	return &s.frames[last]
}

//go:yeswritebarrierrec
func (s *simStacks) growFrames(gp *g, walked int) {
	if walked == len(s.walked) {
		s.walked = append(s.walked, simFrame{})
	}
	frames := &gp.sim.race.frames
	if len(*frames)+walked >= cap(*frames) {
		*frames = append(make([]simFrame, 0, 2*cap(*frames)+32), *frames...)
	}
	if len(*frames) == 0 {
		start := gp.sim.race.start
		if start == 0 {
			start = simPC(gp.gopc - firstmoduledata.minpc)
		}
		*frames = append(*frames, simFrame{caller: start})
	}
}

// nodeOf returns the stack of the last frame's callers.
//
//go:nosplit
func (s *simStacks) nodeOf(frames []simFrame) (node uint32) {
	known := len(frames)
	for ; known > 0 && node == 0; known-- {
		node = frames[known-1].node
	}
	for i := known; i < len(frames); i++ {
		if frames[i].node == 0 {
			frames[i].node = s.step(node, frames[i].caller)
		}
		node = frames[i].node
	}
	return node
}

// step adds a call to the callers of the function that makes it.
//
//go:nosplit
func (s *simStacks) step(node uint32, pc simPC) uint32 {
	if pc == 0 {
		return node
	}
	key := uint64(node)<<32 | uint64(pc)
	if child := s.children.find(key); child != nil {
		return *child
	}
	systemstack(func() { s.addNode(key) })
	return uint32(len(s.nodes) - 1)
}

//go:yeswritebarrierrec
func (s *simStacks) addNode(key uint64) {
	*s.children.add(key) = uint32(len(s.nodes))
	s.nodes = append(s.nodes, simNode{uint32(key >> 32), simPC(key)})
}

func (s *simStacks) stackOf(node uint32) (stack []uintptr) {
	const deepest = 64
	for ; node != 0 && len(stack) < deepest; node = s.nodes[node].parent {
		stack = append(stack, firstmoduledata.minpc+uintptr(s.nodes[node].pc))
	}
	return stack
}
