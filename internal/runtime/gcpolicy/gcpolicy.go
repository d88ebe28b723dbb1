// Package gcpolicy tunes the garbage collector for programs that run thousands of worlds: simrun
// and the tests. A run allocates megabytes within milliseconds and retains almost nothing, so at
// the default GOGC, collection takes more than half of its time.
package gcpolicy

import (
	"os"
	"runtime/debug"
)

// CollectSeldom lets the heap grow further between collections, unless GOGC is set.
func CollectSeldom() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(800)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(1 << 30) // collect more often when the live heap is large
	}
}
