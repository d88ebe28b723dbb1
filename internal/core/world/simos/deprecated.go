package simos

import "syscall"

// Muted reports whether the process's output is discarded. It stays because the signature of
// sim.Relay.Dial exposes Process.
//
// Deprecated: Use [Process.Capture].
func (p *Process) Muted() bool { return p.kernel.Quiet && !inTestLog() }

// Control calls the function of a Dialer or ListenConfig, and discards the options that it sets.
//
// Deprecated: Dial with a net.Dialer.
func (p *Process) Control(network, address string, control func(network, address string, c syscall.RawConn) error) error {
	_, err := system{p}.Control(network, address, control)
	return err
}

// SetKeepAlive turns the probes on or off.
//
// Deprecated: Use SetKeepAliveConfig.
func (c *conn) SetKeepAlive(on bool) error {
	c.keepAlive = on
	return nil
}

// OnOperation calls reached before every Operation.
//
// Deprecated: Use [Process.WatchOperations].
func (p *Process) OnOperation(reached func(Operation)) {
	p.WatchOperations(func(at Operation) func() { return func() { reached(at) } })
}
