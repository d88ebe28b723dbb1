package runtime

// A simulated lock stands in front of each real mutex. Goroutines of one simulation wait for each
// other here, durably, so virtual time can pass. At the real mutex they meet only outsiders.

import "unsafe"

// SimMutex is a Mutex, or one side of an RWMutex.
type SimMutex struct {
	Address unsafe.Pointer
	Shared  bool
	Unlock  func(unsafe.Pointer) // of the real mutex, for when its holder is killed
	// IsFree asks the real mutex. A program may overwrite one that it holds, as in *cache =
	// Cache{}, and that frees it without an Unlock.
	IsFree func(unsafe.Pointer) bool
}

type simLockRequest struct {
	SimMutex
	SimHolder
	goroutine *g
	since     int64
	taken     bool // the real mutex too: a goroutine may be switched on its way to that
}

// simStarving is how long a waiter can be overtaken, as with the real mutex.
const simStarving = 1e6

func simRequest(m SimMutex, pc uintptr) simLockRequest {
	gp := getg()
	return simLockRequest{m, SimHolder{gp.sim.id, gp.sim.process, pc, simOf(gp).lastID}, gp, gp.bubble.now, false}
}

func (r *simLockRequest) excludes(other *simLockRequest) bool {
	return r.Address == other.Address && !(r.Shared && other.Shared)
}

// obstacles lists who keeps a request waiting: holders, and earlier waiters with precedence.
// It stops after the most that are wanted, since thousands may wait.
func (w *simWorld) obstacles(r *simLockRequest, wanted int) (all []SimHolder) {
	for i := 0; i < len(w.holds) && len(all) < wanted; i++ {
		if held := &w.holds[i]; held.excludes(r) {
			all = append(all, held.SimHolder)
		}
	}
	for i := range w.waits {
		earlier := &w.waits[i]
		if earlier.goroutine == r.goroutine || len(all) == wanted {
			break
		}
		precedes := r.Shared || earlier.Shared || getg().bubble.now-earlier.since > simStarving
		if p := earlier.Process; earlier.excludes(r) && precedes && (p == nil || !p.Frozen) {
			all = append(all, earlier.SimHolder)
		}
	}
	return all
}

func (w *simWorld) holdersAgainst(gp *g) []SimHolder {
	for i := range w.waits {
		if w.waits[i].goroutine == gp {
			return w.obstacles(&w.waits[i], 64)
		}
	}
	return nil
}

// SimLock takes the simulated lock for the call at pc. Without wait it only tries.
func SimLock(m SimMutex, pc uintptr, wait bool) bool {
	SimPreempt(pc)
	w, r := simOf(getg()), simRequest(m, pc)
	switch {
	case w.obstacles(&r, 1) == nil:
	case w.dropOverwritten(m) && w.obstacles(&r, 1) == nil:
	case !wait:
		return false
	case r.goroutine == w.main.ptr() && r.Process == nil:
		if synctestWait(); w.obstacles(&r, 1) != nil {
			panic(SimWouldBlock)
		}
	default:
		w.await(&r)
	}
	w.holds = append(w.holds, r)
	return true
}

// SimLocked follows SimLock once the caller has the real mutex.
func SimLocked() {
	gp := getg()
	holds := simOf(gp).holds
	for i := len(holds) - 1; i >= 0; i-- {
		if holds[i].goroutine == gp {
			holds[i].taken = true
			return
		}
	}
}

// dropOverwritten forgets the holders of a mutex that is free, and reports whether it is.
func (w *simWorld) dropOverwritten(m SimMutex) bool {
	if !m.IsFree(m.Address) {
		return false
	}
	for i := len(w.holds) - 1; i >= 0; i-- {
		if w.holds[i].Address == m.Address && w.holds[i].taken {
			w.holds = append(w.holds[:i], w.holds[i+1:]...)
			w.wakeWaiters(m.Address)
		}
	}
	return true
}

func (w *simWorld) await(r *simLockRequest) {
	w.waits = append(w.waits, *r)
	for w.obstacles(r, 1) != nil {
		gopark(nil, nil, waitReasonSimLock, traceBlockSync, 3)
	}
	for i := range w.waits {
		if w.waits[i].goroutine == r.goroutine {
			w.waits = append(w.waits[:i], w.waits[i+1:]...)
			return
		}
	}
}

// SimUnlock releases the simulated lock. Any goroutine may unlock, but its own hold goes first.
func SimUnlock(address unsafe.Pointer) {
	gp, found := getg(), -1
	w := simOf(gp)
	for i := range w.holds {
		if w.holds[i].Address == address && (found < 0 || w.holds[i].ID == gp.sim.id) {
			found = i
		}
	}
	if found >= 0 {
		w.holds = append(w.holds[:found], w.holds[found+1:]...)
		w.wakeWaiters(address)
	}
}

func (w *simWorld) wakeWaiters(address unsafe.Pointer) {
	woken := false
	for i := range w.waits {
		r := &w.waits[i]
		if r.Address != address {
			continue
		}
		// With listed switches, only those wake that are next in line, as with the real mutex.
		if frozen := r.Process != nil && r.Process.Frozen; w.listed && !frozen && !r.Shared {
			if !woken {
				simQueue(r.goroutine)
			}
			return
		} else if !frozen {
			woken = true
		}
		simQueue(r.goroutine)
	}
}

// unlockAll releases the mutexes of a process, or with nil of all. A mutex in a package variable
// would otherwise stay locked for the next life, and for other simulations.
func (w *simWorld) unlockAll(p *SimProcess) {
	for i := len(w.waits) - 1; i >= 0; i-- {
		if r := w.waits[i]; p == nil || r.Process == p {
			w.waits = append(w.waits[:i], w.waits[i+1:]...)
			w.wakeWaiters(r.Address)
		}
	}
	for i := len(w.holds) - 1; i >= 0; i-- {
		if r := w.holds[i]; p == nil || r.Process == p {
			w.holds = append(w.holds[:i], w.holds[i+1:]...)
			if r.taken && simIsGoMemory(r.Address) && !r.IsFree(r.Address) {
				r.Unlock(r.Address)
			}
			w.wakeWaiters(r.Address)
		}
	}
}

// simIsGoMemory is false for mapped memory, where a port of C, such as SQLite's, may free a locked
// mutex. The address may then hold other data, or be unmapped.
func simIsGoMemory(p unsafe.Pointer) bool {
	return inHeapOrStack(uintptr(p)) || isGoPointerWithoutSpan(p)
}

// SimBackOff lets other threads run, and keeps the turn.
func SimBackOff() {
	usleep(20)
	mcall(gosched_m)
}
