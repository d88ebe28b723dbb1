package simtest

import (
	"runtime"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// heap is shared by the runs of ordinary tests, except for one that measures its memory.
var heap sync.RWMutex

func (s subject) usingHeap(hooks world.Hooks, run func()) {
	switch {
	case hooks.Control.Meter != nil:
		heap.Lock()
		defer heap.Unlock()
		// The test must not see other runs' garbage being freed. A sync.Pool takes two collections.
		runtime.GC()
		runtime.GC()
	case s.test != nil:
		heap.RLock()
		defer heap.RUnlock()
	}
	run()
}
