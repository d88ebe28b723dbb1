package sync

import (
	"internal/runtime/sys"
	isync "internal/sync"
	"runtime"
	"unsafe"
)

func init() { runtime.SimGo = func(call interface{ Run() }) { go call.Run() } }

type realMutex = isync.Mutex

func (m *Mutex) sim() runtime.SimMutex {
	unlock := func(p unsafe.Pointer) { (*Mutex)(p).realUnlock() }
	return runtime.SimMutex{Address: unsafe.Pointer(m), Unlock: unlock, IsFree: simMutexIsFree}
}

func (rw *RWMutex) simWriter() runtime.SimMutex {
	unlock := func(p unsafe.Pointer) { (*RWMutex)(p).realUnlock() }
	return runtime.SimMutex{Address: unsafe.Pointer(rw), Unlock: unlock, IsFree: simRWMutexIsFree}
}

func (rw *RWMutex) simReader() runtime.SimMutex {
	unlock := func(p unsafe.Pointer) { (*RWMutex)(p).realRUnlock() }
	return runtime.SimMutex{Address: unsafe.Pointer(rw), Shared: true, Unlock: unlock, IsFree: simRWMutexIsFree}
}

// A free mutex equals its zero value. Trying to lock it would order goroutines under -race.

func simMutexIsFree(p unsafe.Pointer) bool { return *(*Mutex)(p) == Mutex{} }

func simRWMutexIsFree(p unsafe.Pointer) bool { return *(*RWMutex)(p) == RWMutex{} }

func simTry(m runtime.SimMutex, pc uintptr, try func() bool) bool {
	if runtime.SimOn() && !runtime.SimLock(m, pc, false) {
		return false
	}
	locked := try()
	if locked {
		simLocked()
	} else {
		simUnlock(m.Address)
	}
	return locked
}

func simLocked() {
	if runtime.SimOn() {
		runtime.SimLocked()
	}
}

func simUnlock(address unsafe.Pointer) {
	if runtime.SimOn() {
		runtime.SimUnlock(address)
	}
}

func (m *Mutex) Lock() {
	if runtime.SimOn() {
		runtime.SimLock(m.sim(), sys.GetCallerPC(), true)
	}
	m.realLock()
	simLocked()
}

func (m *Mutex) TryLock() bool { return simTry(m.sim(), sys.GetCallerPC(), m.realTryLock) }

func (m *Mutex) Unlock() {
	simUnlock(unsafe.Pointer(m))
	m.realUnlock()
}

// Lock polls the real mutex in a simulation. As a pending writer it would block the second reader
// of a parallel simulation, whose first reader would then never get the turn back.
func (rw *RWMutex) Lock() {
	if !runtime.SimOn() {
		rw.realLock()
		return
	}
	runtime.SimLock(rw.simWriter(), sys.GetCallerPC(), true)
	for !rw.realTryLock() {
		runtime.SimBackOff()
	}
	runtime.SimLocked()
}

func (rw *RWMutex) TryLock() bool {
	return simTry(rw.simWriter(), sys.GetCallerPC(), rw.realTryLock)
}

func (rw *RWMutex) Unlock() {
	simUnlock(unsafe.Pointer(rw))
	rw.realUnlock()
}

func (rw *RWMutex) RLock() { rw.simRLock(sys.GetCallerPC()) }

func (rw *RWMutex) simRLock(pc uintptr) {
	if runtime.SimOn() {
		runtime.SimLock(rw.simReader(), pc, true)
	}
	rw.realRLock()
	simLocked()
}

func (rw *RWMutex) TryRLock() bool {
	return simTry(rw.simReader(), sys.GetCallerPC(), rw.realTryRLock)
}

func (rw *RWMutex) RUnlock() {
	simUnlock(unsafe.Pointer(rw))
	rw.realRUnlock()
}

// simPool is a process's own Pool. Pooled timers and channels must stay in their simulation.
type simPool struct{ items []any }

func (p *Pool) sim() *simPool {
	process := runtime.SimCurrent()
	if process == nil {
		return nil
	}
	own, known := process.Locals[p].(*simPool)
	if !known {
		own = new(simPool)
		process.Locals[p] = own
	}
	return own
}

func (p *simPool) put(item any) {
	if item != nil && runtime.SimMayPool(item) {
		p.items = append(p.items, item)
	}
}

func (p *simPool) get(create func() any) (item any) {
	if last := len(p.items) - 1; last >= 0 {
		item, p.items = p.items[last], p.items[:last]
		runtime.SimUnpooled(item)
	} else if create != nil {
		item = create()
	}
	return item
}

// simAbandoned reports whether cleanup code uses a WaitGroup whose goroutines were destroyed with
// their simulation.
func (wg *WaitGroup) simAbandoned() bool {
	if runtime.SimOn() {
		wg.simulated = true
		return false
	}
	return wg.simulated && wg.state.Load()&waitGroupBubbleFlag != 0
}
