package simos

// The descriptors of sockets, for code that sets options or probes a connection.

import (
	"net"
	"strings"
	"syscall"
)

// Control calls the function of a Dialer or ListenConfig, which may be nil. It gets the resolved
// address, since such functions often check it. An address that does not resolve never gets there.
// inherit gives a socket the options that the function has set.
func (p *Process) Control(network, address string, control func(string, string, syscall.RawConn) error) (inherit func(socket any), err error) {
	unconnected := &conn{owner: p, address: new(net.TCPAddr), tcpTimers: linuxTimers}
	inherit = func(socket any) {
		if timers, has := socket.(interface{ inherit(tcpTimers) }); has {
			timers.inherit(unconnected.tcpTimers)
		}
		if s, is := socket.(stream); is {
			s.options = unconnected.options
		}
	}
	if control != nil && network == "unix" {
		return inherit, control(network, address, unconnected.raw())
	}
	if control == nil || !strings.HasPrefix(network, "tcp") && !strings.HasPrefix(network, "udp") {
		return inherit, nil
	}
	name, port, err := net.SplitHostPort(address)
	ip := p.kernel.storeIP(name)
	if name == "" {
		ip = net.IPv4zero
	} else if host, known := p.kernel.hostNamed(name); ip == nil && known {
		ip = ipOf(host)
	}
	if err != nil || ip == nil {
		return inherit, nil
	}
	if network = network[:3] + "4"; ip.To4() == nil {
		network = network[:3] + "6"
	}
	return inherit, control(network, net.JoinHostPort(ip.String(), port), unconnected.raw())
}

// SyscallConn is that of a *net.TCPConn. Its descriptor exists only in the simulation.
func (s stream) SyscallConn() (syscall.RawConn, error) { return s.raw(), nil }

func (c *conn) raw() syscall.RawConn {
	if k := c.owner.kernel; c.descriptor == 0 {
		c.descriptor, k.sockets = firstDescriptor+len(k.sockets), append(k.sockets, c)
	}
	return rawConn{c}
}

// firstDescriptor is above every real one.
const firstDescriptor = 1 << 30

func (k *Kernel) socketOf(descriptor int) *conn {
	if i := descriptor - firstDescriptor; i >= 0 && i < len(k.sockets) {
		return k.sockets[i]
	}
	return nil
}

type rawConn struct{ *conn }

func (r rawConn) Control(use func(descriptor uintptr)) error {
	return r.Write(func(descriptor uintptr) bool {
		use(descriptor)
		return true
	})
}

func (r rawConn) Write(try func(descriptor uintptr) (done bool)) error {
	if r.closed {
		return r.failure("raw-write", net.ErrClosed)
	}
	try(uintptr(r.descriptor)) // a write blocks by itself
	return nil
}

func (r rawConn) Read(try func(descriptor uintptr) (done bool)) error {
	err := r.readError()
	for err == nil && !try(uintptr(r.descriptor)) {
		err = r.awaitData()
	}
	if err != nil {
		return r.failure("raw-read", err)
	}
	return nil
}
