package simos

// What can make two runs of one plan differ.

import (
	"slices"
	"strings"
)

// ReadsMachine records that the process has read a value of the real machine.
func (h diskHost) ReadsMachine(source string) {
	const most = 8
	k := h.kernel
	if source += " (read by " + h.state.Host + ")"; len(k.realSources) < most && !slices.Contains(k.realSources, source) {
		k.realSources = append(k.realSources, source)
	}
}

// LikelyNondeterminism says why the run may differ from another with its plan and seed. It returns
// "" if k is nil.
func (k *Kernel) LikelyNondeterminism() (causes string) {
	if k == nil {
		return ""
	}
	if hosts := k.MemoryHosts(); len(hosts) > 0 {
		causes = "runtime.ReadMemStats and runtime/metrics describe the real test binary, and are read by " +
			strings.Join(hosts, ", ") + "; if no such value is sent or stored, "
	}
	if len(k.realSources) > 0 {
		causes += "values of the real machine come from " + strings.Join(k.realSources, ", ") + "; if none is sent or stored, "
	}
	if k.busyHost != "" {
		causes += k.busyHost + " was paused as a busy loop after a million operations, and a cache that only one run fills " +
			"can move that pause; if the runs differ before it, "
	}
	if slices.ContainsFunc(k.processes, func(p *Process) bool { return p.state.Globals == nil }) {
		return causes + "runs share something, such as a file, or a package variable that Options.Isolate would separate"
	}
	return causes + "runs share something, such as a file or a variable of a test file, or the order of a map with pointer keys matters"
}
