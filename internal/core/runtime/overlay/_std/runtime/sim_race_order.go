//go:build race

package runtime

// Happens-before, by vector clocks. They span all processes of a simulation, since a message to
// another process and its answer can order two goroutines of one.

import "unsafe"

// simVector has, for each slot, the last epoch that is known. It is shared, and never changed.
type simVector []uint32

// simThread is the clock of a goroutine, or a copy of that at a release.
type simThread struct {
	slot  int    // or simNoSlot
	epoch uint32 // its own entry, which seen may lack
	seen  simVector
}

// simNoSlot marks the clock of a timer, and one that merges those of several goroutines.
const simNoSlot = -1

// simSpareSlots is how many goroutines must end after one before its slot is reused. The new owner
// counts as ordered after the old one.
const simSpareSlots = 64

type simOrder struct {
	// world is shared by the goroutines outside watched processes: the scheduler, with the stores
	// that it runs, and the test's servers.
	world    simThread
	slots    int
	ended    []*simThread
	released simTable[simRelease] // by address
}

type simRelease struct {
	simThread
	stamp simStamp
}

type simEffect uint8

const (
	simAcquires simEffect = 1 << iota
	simReleases           // replaces earlier releases
	simMerges             // adds to them
	simExplicit           // counts although the harness does it
)

//go:nosplit
func (t *simThread) knows(slot int, epoch uint32) bool {
	return slot == t.slot || epoch == 0 || slot < len(t.seen) && t.seen[slot] >= epoch
}

func (t *simThread) follows(other *simThread) bool {
	if other.slot != simNoSlot {
		return t.knows(other.slot, other.epoch)
	}
	for slot, epoch := range other.seen {
		if !t.knows(slot, epoch) {
			return false
		}
	}
	return true
}

func (t *simThread) join(other *simThread) {
	if t.follows(other) {
		return
	}
	seen := make(simVector, max(len(t.seen), len(other.seen), other.slot+1))
	copy(seen, t.seen)
	for slot, epoch := range other.seen {
		seen[slot] = max(seen[slot], epoch)
	}
	if other.slot != simNoSlot {
		seen[other.slot] = other.epoch
	}
	t.seen = seen
}

func (o *simOrder) fork(parent *simThread) *simThread {
	var child *simThread
	if len(o.ended) > simSpareSlots {
		child, o.ended = o.ended[0], o.ended[1:]
	} else {
		child = new(simThread)
		child.slot = o.slots
		o.slots++
	}
	child.epoch++
	child.join(parent)
	parent.epoch++
	return child
}

//go:yeswritebarrierrec
func (o *simOrder) threadOf(gp *g) *simThread {
	s := &gp.sim.race
	if s.thread == nil {
		if !simWatched(gp) {
			return &o.world
		}
		s.thread = o.fork(&o.world)
	}
	return s.thread
}

// lastRelease returns nil if there was none at the address, or for an earlier object there.
func (o *simOrder) lastRelease(addr uintptr) *simThread {
	if r := o.released.find(uint64(addr)); r != nil && r.stamp == simStampAt(addr) {
		return &r.simThread
	}
	return nil
}

// synchronize ignores the harness's own releases. Each call of a process passes its locks and
// channels, which would order all goroutines.
//
//go:yeswritebarrierrec
func (d *simRaceWorld) synchronize(caller, gp *g, fp, addr uintptr, effect simEffect) {
	t := d.threadOf(gp)
	if effect&(simReleases|simMerges) != 0 && effect&simExplicit == 0 && caller == caller.m.curg {
		if _, _, code := d.callerOf(caller, fp); code == SimHarness {
			effect &= simAcquires
		}
	}
	var last *simThread
	if effect&(simAcquires|simMerges) != 0 {
		last = d.lastRelease(addr)
	}
	before := *t
	if effect&simAcquires != 0 && last != nil {
		t.join(last)
	}
	if effect&(simReleases|simMerges) == 0 {
		return
	}
	release := before
	if effect&simMerges != 0 && last != nil && !before.follows(last) {
		release = simThread{slot: simNoSlot}
		release.join(last)
		release.join(&before)
	}
	t.epoch++
	*d.released.add(uint64(addr)) = simRelease{release, simStampAt(addr)}
}

func simRaceAdopt(child, parent *g) {
	d := &simOf(parent).races
	if d.classify == nil {
		return
	}
	if t := d.threadOf(parent); simWatched(child) {
		child.sim.race.thread = d.fork(t)
		if gp := getg(); parent != gp && parent == gp.m.curg {
			child.sim.race.start, _, _ = d.callerOf(parent, parent.sched.bp)
		}
	} else if t != &d.world {
		d.world.join(t)
		t.epoch++
	}
}

func simRaceForget(gp *g) {
	if w, t := simOf(gp), gp.sim.race.thread; w != nil && t != nil {
		w.races.ended = append(w.races.ended, t)
	}
}

// simRaceTimer orders what a timer does, on the system stack gp, after whoever has set it. A nil
// timer says that it is done.
func simRaceTimer(gp *g, t *timer) {
	gp.sim.race.thread = nil
	if w := simOf(gp); w != nil && t != nil && w.races.classify != nil {
		clock := new(simThread)
		clock.slot = simNoSlot
		if set := w.races.lastRelease(uintptr(unsafe.Pointer(t))); set != nil {
			clock.join(set)
		}
		gp.sim.race.thread = clock
	}
}
