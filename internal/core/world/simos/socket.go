package simos

// Connections to stores, which are served by the world and not by a process.

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Endpoint is the address of a store.
type Endpoint struct {
	name    string
	address net.TCPAddr
	dial    func() net.Conn
}

// Address is the host and port that processes dial.
func (e *Endpoint) Address() string { return net.JoinHostPort(e.name, strconv.Itoa(e.address.Port)) }

// Bind routes an address to dial. Nobody can dial the empty address.
func (k *Kernel) Bind(address string, dial func() net.Conn) (*Endpoint, error) {
	e := &Endpoint{dial: dial}
	if e.address.IP = net.IPv4(198, 19, 0, byte(len(k.endpoints)+1)); address == "" {
		return e, nil
	}
	name, service, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil || name == "" {
		return nil, fmt.Errorf("store address %q is not a host and a port", address)
	}
	if k.endpointAt(address) != nil {
		return nil, fmt.Errorf("two stores have the address %s: set Options.Addr", address)
	}
	if ip := k.storeIP(name); ip != nil {
		e.address.IP = ip
	}
	e.name, e.address.Port = name, int(port)
	k.endpoints = append(k.endpoints, e)
	return e, nil
}

// storeIP resolves the host of a store or an IP address. It returns nil for other names.
func (k *Kernel) storeIP(name string) net.IP {
	ip := net.ParseIP(name)
	if name == "" || name == servicesHost || ip.IsLoopback() {
		return ipOf(0)
	}
	for _, e := range k.endpoints {
		if strings.EqualFold(e.name, name) {
			return e.address.IP
		}
	}
	return ip
}

func (k *Kernel) endpointAt(address string) *Endpoint {
	name, port, _ := net.SplitHostPort(address)
	for _, e := range k.endpoints {
		if strconv.Itoa(e.address.Port) == port && e.address.IP.Equal(k.storeIP(name)) {
			return e
		}
	}
	return nil
}

func (e *Endpoint) connect(ctx context.Context, from *Process) (net.Conn, error) {
	if delay := from.PartitionedFor(); delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: &e.address, Err: ctx.Err()}
	}
	return e.dial(), nil
}

// Socket is a client's connection to a store.
type Socket struct {
	*conn
	write  func([]byte) error
	failed error // see Fail
	// CutFor is how much longer a cut link holds back what the store sends.
	CutFor func() time.Duration
}

// Socket opens a connection. closed is also called when the process dies.
func (p *Process) Socket(to *Endpoint, write func([]byte) error, closed func()) *Socket {
	c := &conn{owner: p, address: p.kernel.ephemeral(p.host), onClose: closed, tcpTimers: goTimers}
	c.peer = &conn{owner: p.kernel.services, address: &to.address, peer: c}
	p.conns = append(p.conns, c)
	return &Socket{conn: c, write: write, CutFor: func() time.Duration { return 0 }}
}

func (s *Socket) Write(data []byte) (int, error) {
	var err error
	switch {
	case s.closed:
		err = net.ErrClosed
	case passed(s.writeDeadline):
		err = os.ErrDeadlineExceeded
	case s.failed != nil:
		err = s.takeFailure()
	default:
		s.countIfStale()
		sentFrom(data)
		s.peer.order.Release()
		err = s.write(data)
	}
	if err != nil {
		return 0, s.failure("write", err)
	}
	return len(data), nil
}

// Received is called when the store acts on what the client has written, or on its closing.
func (s *Socket) Received() { s.peer.order.Acquire() }

// Deliver lets the client read data, once no partition holds it back.
func (s *Socket) Deliver(data []byte) {
	if len(data) > 0 {
		s.order.Release()
		s.peer.transmit(segment{data: bytes.Clone(data)}, s.CutFor())
	}
}

// End follows what was delivered with the end of the stream, or with a reset.
func (s *Socket) End(reset bool) {
	s.order.Release()
	end := io.EOF
	if reset {
		end = s.failure("read", syscall.ECONNRESET)
	}
	s.peer.transmit(segment{end: end}, s.CutFor())
}

// Stores returns the world of the process, for a store to attach to.
func (p *Process) Stores() backend.World { return p.kernel.Stores }

// Detached runs a function outside any process: with the true clock, and without preemption.
func Detached(run func()) {
	defer hooks.Runtime.Enter(hooks.Runtime.Current())
	hooks.Runtime.Enter(nil)
	run()
}
