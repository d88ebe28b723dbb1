package simos

// What a crash table observes of a process's connections.

// Connections counts those that the process has open. p may be nil.
func (p *Process) Connections() int {
	if p == nil {
		return 0
	}
	return len(p.conns)
}

// StaleWrites counts the connections that the process has dialed, and has written to after their
// other end was gone. p may be nil.
func (p *Process) StaleWrites() int {
	if p == nil {
		return 0
	}
	return p.stale
}

func (c *conn) countIfStale() {
	ended := len(c.inbox) > 0 && c.inbox[len(c.inbox)-1].end != nil
	gone := ended || c.broken || c.silence != nil || !c.timesOut.IsZero()
	if gone && !c.accepted && !c.stale && !c.closed {
		c.stale = true
		c.owner.stale++
	}
}
