package simos

// UDP. Faults lose, delay and duplicate datagrams; a delay reorders them.

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// PointDatagram is the injection point of a datagram. The name of the other host follows.
const PointDatagram = "net.datagram."

const (
	largestDatagram = 65507
	mostQueued      = 1024 // more overflow the receiver's buffer
)

type datagram struct {
	arrives time.Time
	from    netip.AddrPort
	data    []byte
}

type portOf struct{ host, port int }

// mailbox holds the datagrams for a port. It outlives sockets, as those that are on their way do.
type mailbox struct {
	queue  []datagram // by arrival
	socket *udpSocket
	order  Order
}

// mailboxKey is a port of a host, on a loopback alias or on none.
type mailboxKey struct {
	portOf
	alias netip.Addr
}

func (k *Kernel) mailboxAt(port portOf, alias netip.Addr) *mailbox {
	if k.mailboxes == nil {
		k.mailboxes = map[mailboxKey]*mailbox{}
	}
	at := mailboxKey{port, alias}
	if k.mailboxes[at] == nil {
		k.mailboxes[at] = &mailbox{}
	}
	return k.mailboxes[at]
}

func (m *mailbox) put(d datagram) {
	if len(m.queue) >= mostQueued {
		return
	}
	i := len(m.queue)
	for i > 0 && d.arrives.Before(m.queue[i-1].arrives) {
		i--
	}
	if m.queue = slices.Insert(m.queue, i, d); m.socket != nil {
		m.socket.changed.signal()
	}
}

type udpSocket struct {
	owner         *Process
	box           *mailbox
	local, remote netip.AddrPort // remote is zero unless it is connected
	changed       event
	reported      net.IP // if set, LocalAddr has it in place of the host's IP
	// alias is what Process.aliasOf returns for its address.
	alias netip.Addr

	closed, refused             bool // refused: the peer's port is not open
	readDeadline, writeDeadline time.Time
}

func addrPort(host, port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(ipOf(host).To4())), uint16(port))
}

// BindUDP is net.ListenUDP, or net.DialUDP unless remote is empty.
func (p *Process) BindUDP(network, local, remote string) (net.Conn, error) {
	k, s, operation := p.kernel, &udpSocket{owner: p}, "listen"
	host, port, err := k.parse(local)
	if remote != "" {
		operation = "dial"
		var peerErr error
		s.remote, peerErr = k.udpPeer(remote)
		err = cmp.Or(err, peerErr)
		if alias := p.aliasOf(remote); alias.IsValid() {
			s.remote = netip.AddrPortFrom(alias, s.remote.Port())
		}
	}
	k.BoundFixedAddress = k.BoundFixedAddress || port != 0
	if port == 0 {
		port = k.ephemeral(p.host).Port
	}
	s.alias = p.aliasOf(local)
	s.box = k.mailboxAt(portOf{p.host, port}, s.alias)
	switch {
	case err != nil:
	case host != 0 && host != p.host:
		err = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case s.box.socket != nil:
		err = os.NewSyscallError("bind", syscall.EADDRINUSE)
	default:
		s.local, s.box.socket = addrPort(p.host, port), s
		s.box.queue = slices.DeleteFunc(s.box.queue, func(d datagram) bool { return passed(d.arrives) })
		if p.state.Realistic {
			s.reported = s.boundIP(network, local)
		}
		p.udpSockets = append(p.udpSockets, s)
		return s, nil
	}
	return nil, &net.OpError{Op: operation, Net: network, Err: err}
}

// udpPeer accepts an IP address outside the world, because connecting a UDP socket sends nothing.
// Programs do that to learn their own address. A datagram to such a peer is lost, and reported.
func (k *Kernel) udpPeer(address string) (netip.AddrPort, error) {
	if peer, err := netip.ParseAddrPort(address); err == nil && !peer.Addr().IsLoopback() && !peer.Addr().IsUnspecified() {
		return netip.AddrPortFrom(peer.Addr().Unmap(), peer.Port()), nil
	}
	host, port, err := k.parse(address)
	return addrPort(host, port), err
}

// boundIP returns the IP that Linux reports for the socket, or nil for that of the host.
func (s *udpSocket) boundIP(network, local string) net.IP {
	switch {
	case s.alias.IsValid():
		return s.alias.AsSlice()
	case isLoopback(local), s.remote.Addr().IsLoopback():
		return ipOf(0).To4()
	case s.remote.IsValid():
		return nil
	}
	return wildcardOf(network, local)
}

// Receive is ReadFromUDPAddrPort. The rest of a datagram that does not fit is lost.
func (s *udpSocket) Receive(into []byte) (int, netip.AddrPort, error) {
	n, from, err := s.receive(into)
	s.box.order.Acquire()
	receivedInto(into[:n])
	return n, from, err
}

func (s *udpSocket) receive(into []byte) (int, netip.AddrPort, error) {
	for {
		until, queue := s.readDeadline, s.box.queue
		switch {
		case s.closed:
			return 0, netip.AddrPort{}, net.ErrClosed
		case passed(until):
			return 0, netip.AddrPort{}, os.ErrDeadlineExceeded
		case s.refused:
			s.refused = false
			return 0, netip.AddrPort{}, os.NewSyscallError("read", syscall.ECONNREFUSED)
		case len(queue) == 0:
		case passed(queue[0].arrives):
			s.box.queue = queue[1:]
			if d := queue[0]; !s.remote.IsValid() {
				return copy(into, d.data), d.from, nil
			} else if s.hears(d.from) {
				return copy(into, d.data), s.remote, nil
			}
			continue
		default:
			until = earlier(until, queue[0].arrives)
		}
		s.changed.wait(s.owner.kernel, until)
	}
}

// hears reports whether a datagram comes from the peer of a connected socket.
func (s *udpSocket) hears(from netip.AddrPort) bool {
	return from == s.remote || s.remote.Addr().IsLoopback() && from == addrPort(s.owner.host, int(s.remote.Port()))
}

// Send is WriteToUDPAddrPort. A connected socket takes no address.
func (s *udpSocket) Send(data []byte, to netip.AddrPort) (int, error) {
	spend(sendTime)
	switch connected := s.remote.IsValid(); {
	case connected && to != netip.AddrPort{}:
		return 0, net.ErrWriteToConnected
	case connected:
		to = s.remote
	case to.Port() == 0:
		return 0, os.NewSyscallError("write", syscall.EDESTADDRREQ)
	}
	switch {
	case s.closed:
		return 0, net.ErrClosed
	case passed(s.writeDeadline):
		return 0, os.ErrDeadlineExceeded
	case len(data) > largestDatagram:
		return 0, os.NewSyscallError("write", syscall.EMSGSIZE)
	case s.refused:
		s.refused = false
		return 0, os.NewSyscallError("write", syscall.ECONNREFUSED)
	}
	sentFrom(data)
	name := ""
	if to.Addr().IsValid() {
		name = to.Addr().Unmap().String()
	}
	if host, err := s.owner.kernel.resolve(name); err == nil { // otherwise the result names the address
		s.send(bytes.Clone(data), portOf{host, int(to.Port())}, s.owner.aliasOf(to.String()))
	}
	return len(data), nil
}

func (s *udpSocket) send(data []byte, to portOf, alias netip.Addr) {
	p, k := s.owner, s.owner.kernel
	from := s.local
	if to.host == 0 && p.state.Realistic {
		from = netip.AddrPortFrom(cmp.Or(s.alias, addrPort(0, 0).Addr()), s.local.Port())
	}
	own := portOf{p.host, to.port}
	if all := k.mailboxAt(own, netip.Addr{}).socket; all != nil && all.reported.IsUnspecified() {
		alias = netip.Addr{} // a socket on all interfaces hears every alias
	}
	if to.host == 0 && (k.mailboxAt(to, alias).socket == nil || k.mailboxAt(own, alias).socket != nil) {
		to.host = p.host
	}
	box, name := k.mailboxAt(to, alias), k.hosts[to.host]
	box.order.Release()
	what := fmt.Sprintf("datagram to %s:%d: %s", name, to.port, preview(data))
	// The sender never learns of a loss.
	_ = p.linkTo(to.host).SendPacket(Packet{Point: PointDatagram + name, Text: what}, func(t Transit) {
		switch {
		case p.linkTo(to.host).PartitionedFor() > 0, p.CutFor(name) > 0, box.socket != nil && p.cutOffFrom(box.socket.owner) > 0:
		case box.socket == nil && t.Delay == 0:
			s.refused = s.remote.IsValid()
			s.changed.signal()
		default:
			d := datagram{time.Now().Add(t.Delay), from, data}
			if box.put(d); t.Duplicate {
				d.arrives = d.arrives.Add(time.Millisecond)
				box.put(d)
			}
		}
	})
}

func (s *udpSocket) failure(operation string, err error) error {
	if err == nil {
		return nil
	}
	return &net.OpError{Op: operation, Net: "udp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
}

func (s *udpSocket) Read(into []byte) (int, error) {
	n, _, err := s.Receive(into)
	return n, s.failure("read", err)
}

func (s *udpSocket) Write(data []byte) (int, error) {
	n, err := s.Send(data, netip.AddrPort{})
	return n, s.failure("write", err)
}

func (s *udpSocket) Close() error {
	if s.closed {
		return s.failure("close", net.ErrClosed)
	}
	s.close()
	return nil
}

func (s *udpSocket) close() {
	s.box.order.Release()
	s.closed, s.box.socket, s.owner.udpSockets = true, nil, without(s.owner.udpSockets, s)
	s.changed.signal()
}

func (s *udpSocket) LocalAddr() net.Addr {
	if s.reported != nil {
		return &net.UDPAddr{IP: s.reported, Port: int(s.local.Port())}
	}
	return net.UDPAddrFromAddrPort(s.local)
}

func (s *udpSocket) RemoteAddr() net.Addr {
	if !s.remote.IsValid() {
		return nil
	}
	return net.UDPAddrFromAddrPort(s.remote)
}

func (s *udpSocket) SetDeadline(at time.Time) error {
	s.writeDeadline = at
	return s.SetReadDeadline(at)
}

func (s *udpSocket) SetReadDeadline(at time.Time) error  { return s.set(&s.readDeadline, at) }
func (s *udpSocket) SetWriteDeadline(at time.Time) error { return s.set(&s.writeDeadline, at) }

func (s *udpSocket) set(deadline *time.Time, at time.Time) error {
	if s.closed {
		return s.failure("set", net.ErrClosed)
	}
	*deadline = at
	s.box.order.Release()
	s.changed.signal()
	return nil
}
