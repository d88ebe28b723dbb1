package simos

// Unix stream sockets. Each has a real file, so that it can be listed, removed or left behind by a
// crash. Its connections are simulated.

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
)

// unixSocket is a name that has been bound.
type unixSocket struct {
	name     *net.UnixAddr
	id       socketID
	listener *listener
}

// socketID is a file, or else an abstract name on a host.
type socketID struct {
	device, inode uint64
	abstract      string
	host          int
}

// maxSocketPath is the room in sockaddr_un.
const maxSocketPath = 107

func (p *Process) socketID(path string) (socketID, error) {
	if strings.HasPrefix(path, "@") {
		return socketID{abstract: path, host: p.host}, nil
	}
	return p.socketFile(path)
}

// boundTo returns the last socket with the ID, since the number of an inode can be reused.
func (k *Kernel) boundTo(id socketID) *listener {
	for _, s := range slices.Backward(k.unixSockets) {
		if s.id == id {
			return s.listener
		}
	}
	return nil
}

func unixError(operation, call string, name *net.UnixAddr, err error) error {
	if number, is := err.(syscall.Errno); is {
		err = os.NewSyscallError(call, number)
	}
	return &net.OpError{Op: operation, Net: "unix", Addr: name, Err: err}
}

func (p *Process) listenUnix(path string) (net.Listener, error) {
	k, s := p.kernel, &unixSocket{name: &net.UnixAddr{Net: "unix", Name: path}}
	var err error
	switch {
	case path == "":
		err = p.refuse("unnamed socket", "a process listens on a Unix socket without a name")
	case p.state.Confined && len(path) > maxSocketPath: // other paths begin with a folder of ours
		err = syscall.EINVAL
	case path[0] != '@':
		err = p.makeSocketFile(path)
	}
	if err == nil {
		s.id, err = p.socketID(path)
	}
	if l := k.boundTo(s.id); err == syscall.EEXIST || s.id.abstract != "" && l != nil && !l.closed {
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, unixError("listen", "bind", s.name, err)
	}
	s.listener = &listener{owner: p, address: &net.TCPAddr{Port: -1}, unix: s, tcpTimers: linuxTimers}
	k.BoundFixedAddress = true
	k.listeners, k.unixSockets = append(k.listeners, s.listener), append(k.unixSockets, s)
	return s.listener, nil
}

func (p *Process) dialUnix(path string) (net.Conn, error) {
	id, err := p.socketID(path)
	switch l := p.kernel.boundTo(id); {
	case err != nil:
	case l == nil && id.abstract == "":
		err = errors.Join(syscall.ECONNREFUSED, p.refuse("foreign socket", "a process dials a Unix socket that no process of the run has made"))
	case l == nil || l.closed:
		err = syscall.ECONNREFUSED
	case l.owner.host != p.host && l.owner != p.kernel.services:
		err = p.refuse("remote socket", "a process dials a Unix socket of another host, "+l.owner.Host())
	default:
		return stream{l.connect(p, &net.UnixAddr{Net: "unix", Name: "@"}, l.unix.name)}, nil
	}
	return nil, unixError("dial", "connect", &net.UnixAddr{Net: "unix", Name: path}, err)
}
