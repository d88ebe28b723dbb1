package simos

import (
	"net"
	"net/netip"
	"os"
	"time"
)

type listener struct {
	tcpTimers
	owner    *Process
	address  *net.TCPAddr
	family   int         // as familyOf returns it
	unix     *unixSocket // if it is one; its address then has no port that can be dialed
	backlog  []*conn
	closed   bool
	changed  event
	order    Order
	deadline time.Time
	// loopbackAt is the line that has bound it to loopback, if one has.
	loopbackAt string
	// wildcard, if set, is the IP that it reports in place of its host's.
	wildcard net.IP
	// alias is what Process.aliasOf returns for its address.
	alias netip.Addr
}

// hears reports whether the listener has its port on a loopback alias, or on none.
func (l *listener) hears(alias netip.Addr) bool { return l.alias == alias || l.wildcard != nil }

// bindToLoopback keeps working the tests that give a listener's address to another process. An
// ephemeral port is unique in the simulation, so it leads here from every host. With a fixed port,
// a process of World.Go is told the address of its host.
func (l *listener) bindToLoopback(ephemeral bool) {
	p := l.owner
	if l.loopbackAt = callSite(callers()); ephemeral {
		p.kernel.loopbackPorts[l.address.Port] = p.host
	}
	if ephemeral || p.program {
		l.address.IP = ipOf(0)
	}
}

func (l *listener) Accept() (net.Conn, error) {
	defer l.order.Acquire()
	for {
		switch {
		case l.closed:
			return nil, l.failure("accept", net.ErrClosed)
		case passed(l.deadline):
			return nil, l.failure("accept", os.ErrDeadlineExceeded)
		case len(l.backlog) > 0:
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return stream{c}, nil
		}
		l.changed.wait(l.owner.kernel, l.deadline)
	}
}

func (l *listener) failure(operation string, err error) error {
	return &net.OpError{Op: operation, Net: l.Addr().Network(), Addr: l.Addr(), Err: err}
}

// SetDeadline is that of a *net.TCPListener.
func (l *listener) SetDeadline(at time.Time) error {
	if l.closed {
		return l.failure("set", net.ErrClosed)
	}
	l.deadline = at
	l.order.Release()
	l.changed.signal()
	return nil
}

func (l *listener) Addr() net.Addr {
	if l.unix != nil {
		return l.unix.name
	}
	if l.alias.IsValid() {
		return &net.TCPAddr{IP: l.alias.AsSlice(), Port: l.address.Port}
	}
	if l.wildcard != nil {
		return &net.TCPAddr{IP: l.wildcard, Port: l.address.Port}
	}
	return l.address
}

// connect returns the client's end of a new connection, and queues the other for Accept.
func (l *listener) connect(p *Process, from, to net.Addr) *conn {
	client := &conn{owner: p, address: from, tcpTimers: goTimers}
	client.peer = &conn{owner: l.owner, address: to, peer: client, tcpTimers: l.tcpTimers, accepted: true, ipv6: l.family != 4}
	p.conns = append(p.conns, client)
	l.owner.conns = append(l.owner.conns, client.peer)
	l.backlog = append(l.backlog, client.peer)
	l.order.Release()
	l.changed.signal()
	return client
}

func (l *listener) Close() error {
	if l.closed {
		return l.failure("close", net.ErrClosed)
	}
	l.close()
	return nil
}

func (l *listener) close() {
	l.order.Release()
	for _, c := range l.backlog {
		if l.owner.vanished == nil {
			c.reset()
		}
	}
	l.closed, l.backlog = true, nil
	l.owner.kernel.listeners = without(l.owner.kernel.listeners, l)
	l.changed.signal()
}
