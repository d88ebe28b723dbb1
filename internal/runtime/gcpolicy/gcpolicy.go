// Package gcpolicy says how often programs that run thousands of worlds collect it: simrun, and the
// tests. A run leaves megabytes behind within milliseconds and holds next to nothing at its end, so
// that Go's default, to collect at twice what is held, was more than half of what a run cost.
package gcpolicy

import (
	"os"
	"runtime/debug"
)

// CollectSeldom lets the heap grow before it is collected, unless GOGC says when.
func CollectSeldom() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(800)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(1 << 30) // where more is held, as often as need be
	}
}
