package simos

// Muted reports whether the process's output is discarded. It stays because the signature of
// sim.Relay.Dial exposes Process.
//
// Deprecated: Use [Process.Capture].
func (p *Process) Muted() bool { return p.kernel.Quiet && !inTestLog() }
