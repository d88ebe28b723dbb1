// Package gcpolicy tunes the garbage collector for programs that run thousands of worlds: simrun
// and the tests. A run allocates megabytes within milliseconds and retains almost nothing, so at
// the default GOGC, collection takes more than half of its time.
package gcpolicy

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Between two collections the heap may grow by mostPercent, but by no more than headroom for each
// core, since each has a run of its own. A soft memory limit would bound it too, but would collect
// all the time once the runs of a large subject hold that much.
const (
	mostPercent  = 800
	leastPercent = 100 // Go's default
	headroom     = 128 << 20
)

func percentFor(live uint64, cores int) int {
	return int(min(max(uint64(cores)*headroom*100/max(live, 1), leastPercent), mostPercent))
}

// CollectSeldom lets the heap grow further between collections for good, unless GOGC is set.
func CollectSeldom() { Borrow() }

var (
	mutex     sync.Mutex
	borrowers int
	active    *tuner // nil without borrowers, or if GOGC is set
)

// Borrow is CollectSeldom for a while. The setting belongs to the whole program, so it is restored
// when the last of overlapping borrowers has called release.
func Borrow() (release func()) {
	mutex.Lock()
	defer mutex.Unlock()
	if borrowers++; borrowers == 1 && os.Getenv("GOGC") == "" {
		active = &tuner{percent: wantedPercent()}
		active.original = debug.SetGCPercent(active.percent)
		active.awaitCollection()
	}
	return func() {
		mutex.Lock()
		defer mutex.Unlock()
		if borrowers--; borrowers == 0 && active != nil {
			debug.SetGCPercent(active.original)
			active = nil
		}
	}
}

// tuner adapts the GC percent to the live heap after each collection, while it is the active one.
type tuner struct{ original, percent int }

// awaitCollection leaves garbage with a cleanup. A pointer keeps it out of the allocator for tiny
// objects, where a neighbour could keep it alive.
func (t *tuner) awaitCollection() { runtime.AddCleanup(new(*int), (*tuner).retune, t) }

func (t *tuner) retune() {
	mutex.Lock()
	defer mutex.Unlock()
	if t != active {
		return
	}
	if wanted := wantedPercent(); wanted != t.percent { // setting it stops the world
		t.percent = wanted
		debug.SetGCPercent(wanted)
	}
	t.awaitCollection()
}

func wantedPercent() int { return percentFor(LiveHeap(), runtime.GOMAXPROCS(0)) }

// LiveHeap returns the bytes that the last collection has found in use.
func LiveHeap() uint64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return live[0].Value.Uint64()
}
