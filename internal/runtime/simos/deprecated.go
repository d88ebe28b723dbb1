package simos

import (
	"runtime"
	"slices"
	"strings"
)

// Muted reports whether the process's output is discarded. It stays because the signature of
// sim.Relay.Dial exposes Process.
//
// Deprecated: Use [Process.Capture].
func (p *Process) Muted() bool {
	return p.kernel.Quiet && !slices.ContainsFunc(callers(), func(pc uintptr) bool {
		return strings.HasPrefix(runtime.FuncForPC(pc).Name(), "testing.")
	})
}
