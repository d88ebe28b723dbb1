package net

// The connections and listeners of this package as shells around the sockets of a simulation.

import (
	"context"
	"internal/stringslite"
	"net/netip"
	"syscall"
	"time"
)

// simSocket is part of every netFD. At most one field is set.
type simSocket struct {
	conn     Conn
	listener Listener
}

func (c *conn) simulated() bool         { return c.ok() && c.fd.sim.conn != nil }
func (l *TCPListener) simulated() bool  { return l.ok() && l.fd.sim.listener != nil }
func (l *UnixListener) simulated() bool { return l.ok() && l.fd.sim.listener != nil }

// simFD has no descriptor, so an operation that is not forwarded fails.
func simFD(network string, socket simSocket, local, remote Addr) *netFD {
	fd := &netFD{sim: socket, net: network, family: syscall.AF_INET, laddr: local, raddr: remote}
	fd.pfd.Sysfd--
	return fd
}

func simTCP(c Conn, err error) (*TCPConn, error) {
	if err != nil {
		return nil, err
	}
	if shell, is := c.(*TCPConn); is {
		return shell, nil
	}
	return &TCPConn{conn{simFD("tcp", simSocket{conn: c}, c.LocalAddr(), c.RemoteAddr())}}, nil
}

func simUDP(c Conn, err error) (*UDPConn, error) {
	if err != nil {
		return nil, err
	}
	return &UDPConn{conn{simFD("udp", simSocket{conn: c}, c.LocalAddr(), c.RemoteAddr())}}, nil
}

func simListener(l Listener, err error) (*TCPListener, error) {
	if err != nil {
		return nil, err
	}
	return &TCPListener{fd: simFD("tcp", simSocket{listener: l}, l.Addr(), nil)}, nil
}

func simUnix(c Conn, err error) (*UnixConn, error) {
	if err != nil {
		return nil, err
	}
	return &UnixConn{conn{simFD("unix", simSocket{conn: c}, c.LocalAddr(), c.RemoteAddr())}}, nil
}

func simUnixListener(l Listener, err error) (*UnixListener, error) {
	if err != nil {
		return nil, err
	}
	return &UnixListener{fd: simFD("unix", simSocket{listener: l}, l.Addr(), nil), path: l.Addr().String(), unlink: true}, nil
}

func (c *UnixConn) simWriteMessage(data, control []byte) (n, controlBytes int, err error) {
	if len(control) > 0 {
		return 0, 0, simNoFile()
	}
	n, err = simCause(c.Write(data))
	return n, 0, err
}

// simCause removes the OpError that the caller is going to add again.
func simCause[T any](value T, err error) (T, error) {
	if outer, is := err.(*OpError); is {
		err = outer.Err
	}
	return value, err
}

func simDial(s simNetwork, ctx context.Context, d *Dialer, network, address string) (c Conn, err error) {
	control := d.Control
	if d.ControlContext != nil {
		control = func(network, address string, c syscall.RawConn) error {
			return d.ControlContext(ctx, network, address, c)
		}
	}
	inherit, err := s.Control(network, address, control)
	if err != nil {
		return nil, &OpError{Op: "dial", Net: network, Err: err}
	}
	if stringslite.HasPrefix(network, "udp") {
		local, _ := d.LocalAddr.(*UDPAddr)
		c, err = simUDP(s.BindUDP(network, simAddress(local), address))
	} else {
		ctx, cancel := d.dialCtx(ctx)
		defer cancel()
		if c, err = s.Dial(ctx, network, address); err != nil {
			return nil, err
		}
		if _, is := c.LocalAddr().(*UnixAddr); is && network == "unix" {
			return simUnix(c, nil)
		}
		tcp, _ := simTCP(c, nil)
		inherit(tcp.fd.sim.conn)
		c, err = tcp, simStartKeepAlive(tcp.fd.sim.conn, d.KeepAlive, d.KeepAliveConfig)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func simListen(s simNetwork, config *ListenConfig, network, address string) (Listener, error) {
	inherit, err := s.Control(network, address, config.Control)
	if err != nil {
		return nil, &OpError{Op: "listen", Net: network, Err: err}
	}
	if network == "unix" {
		l, err := simUnixListener(s.Listen(network, address))
		if err != nil {
			return nil, err
		}
		return l, nil
	}
	l, err := simListener(s.Listen(network, address))
	if err != nil {
		return nil, err
	}
	inherit(l.fd.sim.listener)
	return l, simStartKeepAlive(l.fd.sim.listener, config.KeepAlive, config.KeepAliveConfig)
}

// simStartKeepAlive combines the two fields of a Dialer or ListenConfig, as newTCPConn does.
func simStartKeepAlive(socket any, idle time.Duration, config KeepAliveConfig) error {
	if !config.Enable {
		if idle < 0 {
			return nil
		}
		config = KeepAliveConfig{Enable: true, Idle: idle}
	}
	return simSetKeepAlive(socket, config)
}

func simSetKeepAlive(socket any, config KeepAliveConfig) error {
	type prober interface{ SetKeepAliveConfig(KeepAliveConfig) error }
	return simOptional(socket, func(p prober) error { return p.SetKeepAliveConfig(config) })
}

func (c *conn) simSetKeepAlivePeriod(idle time.Duration) error {
	type prober interface{ SetKeepAlivePeriod(time.Duration) error }
	return simOptional(c.fd.sim.conn, func(p prober) error { return p.SetKeepAlivePeriod(idle) })
}

func simAddress(a interface{ opAddr() Addr }) string {
	if given := a.opAddr(); given != nil {
		return given.String()
	}
	return ":0"
}

// simOptional calls a method that the sockets of some backends lack.
func simOptional[Method any](socket any, call func(Method) error) error {
	if method, has := socket.(Method); has {
		return call(method)
	}
	return nil
}

func (c *conn) simCloseRead() error {
	return simOptional(c.fd.sim.conn, interface{ CloseRead() error }.CloseRead)
}

func (c *conn) simCloseWrite() error {
	return simOptional(c.fd.sim.conn, interface{ CloseWrite() error }.CloseWrite)
}

func (c *conn) simSetLinger(seconds int) error {
	type lingerer interface{ SetLinger(int) error }
	return simOptional(c.fd.sim.conn, func(l lingerer) error { return l.SetLinger(seconds) })
}

func (l *TCPListener) simSetDeadline(at time.Time) error {
	return l.fd.sim.listener.(interface{ SetDeadline(time.Time) error }).SetDeadline(at)
}

func (c *conn) simWriteBuffers(v *Buffers) (int64, error) {
	return v.WriteTo(struct{ Conn }{c.fd.sim.conn})
}

func simRaw(socket any) (syscall.RawConn, error) {
	if raw, has := socket.(syscall.Conn); has {
		return raw.SyscallConn()
	}
	return simNoDescriptor{}, nil
}

// simNoDescriptor lets code that sets options, or probes a socket, go on as if nothing was to do.
type simNoDescriptor struct{}

func (simNoDescriptor) Control(func(uintptr)) error    { return nil }
func (simNoDescriptor) Read(func(uintptr) bool) error  { return nil }
func (simNoDescriptor) Write(func(uintptr) bool) error { return nil }

type simDatagrams interface {
	Receive(into []byte) (int, netip.AddrPort, error)
	Send(data []byte, to netip.AddrPort) (int, error)
}

func (c *UDPConn) simDatagrams() simDatagrams { return c.fd.sim.conn.(simDatagrams) }

func (c *UDPConn) simReadFrom(b []byte) (int, *UDPAddr, error) {
	n, from, err := c.simDatagrams().Receive(b)
	if err != nil {
		return n, nil, err
	}
	return n, UDPAddrFromAddrPort(from), nil
}

func simNoFile() error {
	if s := simSystem(); s != nil {
		return s.RefuseSocket("inherited")
	}
	return syscall.EINVAL
}
