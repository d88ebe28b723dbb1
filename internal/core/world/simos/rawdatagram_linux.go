//go:build amd64 || arm64

package simos

// The descriptors of UDP sockets, on which golang.org/x/net/ipv4 sends and receives messages.

import (
	"errors"
	"net"
	"os"
	"slices"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// firstDatagramDescriptor is above those of streams. The socket's port is added to it.
const firstDatagramDescriptor = firstDescriptor + 1<<29

// SyscallConn is that of a *net.UDPConn.
func (s *udpSocket) SyscallConn() (syscall.RawConn, error) { return rawDatagrams{s}, nil }

type rawDatagrams struct{ socket *udpSocket }

// Control lets code that sets options go on as if there was nothing to do.
func (rawDatagrams) Control(func(uintptr)) error { return nil }

func (r rawDatagrams) Write(try func(descriptor uintptr) (done bool)) error {
	if r.socket.closed {
		return r.socket.failure("raw-write", net.ErrClosed)
	}
	try(uintptr(firstDatagramDescriptor + int(r.socket.local.Port())))
	return nil
}

func (r rawDatagrams) Read(try func(descriptor uintptr) (done bool)) error {
	for s := r.socket; ; {
		if s.closed {
			return s.failure("raw-read", net.ErrClosed)
		} else if passed(s.readDeadline) {
			return s.failure("raw-read", os.ErrDeadlineExceeded)
		} else if try(uintptr(firstDatagramDescriptor + int(s.local.Port()))) {
			return nil
		}
		until := s.readDeadline
		if len(s.box.queue) > 0 {
			until = earlier(until, s.box.queue[0].arrives)
		}
		s.changed.wait(s.owner.kernel, until)
	}
}

// datagramCall serves a call on the descriptor of a UDP socket. It refuses those that it lacks.
func (p *Process) datagramCall(c *syscalls.Call) (_ syscalls.Result, known bool) {
	i := slices.IndexFunc(p.udpSockets, func(s *udpSocket) bool { return c.Int(0) == firstDatagramDescriptor+int(s.local.Port()) })
	if i < 0 {
		return syscalls.Result{}, false
	}
	switch s := p.udpSockets[i]; {
	case c.Trap == syscall.SYS_RECVMSG && c.Int(2)&syscall.MSG_PEEK == 0:
		return syscalls.Of(s.receiveMessage(c)), true
	case c.Trap == syscall.SYS_RECVMMSG && c.Int(2) > 0 && c.Int(3)&syscall.MSG_PEEK == 0:
		length, err := s.receiveMessage(c)
		c.SetLength(0, length)
		return syscalls.Of(1, err), true
	case c.Trap == syscall.SYS_SENDMSG:
		return syscalls.Of(s.sendMessage(c, 0)), true
	case c.Trap == syscalls.Sendmmsg:
		for n := range c.Int(2) {
			length, err := s.sendMessage(c, n)
			if err != nil && n == 0 {
				return syscalls.Of(0, err), true
			} else if err != nil {
				return syscalls.Of(n, nil), true
			}
			c.SetLength(n, length)
		}
		return syscalls.Of(c.Int(2), nil), true
	}
	return p.refuseCall("raw UDP", "a process makes a raw system call on a UDP socket, other than recvmsg and sendmsg", syscall.ENOSYS), true
}

func (s *udpSocket) receiveMessage(c *syscalls.Call) (int, error) {
	for q := &s.box.queue; len(*q) > 0 && passed((*q)[0].arrives) && s.remote.IsValid() && !s.hears((*q)[0].from); {
		*q = (*q)[1:]
	}
	if !s.refused && (len(s.box.queue) == 0 || !passed(s.box.queue[0].arrives)) {
		return 0, syscall.EAGAIN
	}
	data := make([]byte, largestDatagram)
	length, from, err := s.Receive(data)
	if err != nil {
		return 0, errnoOf(err)
	}
	return c.FillMessage(data[:length], from), nil
}

func (s *udpSocket) sendMessage(c *syscalls.Call, n int) (int, error) {
	length, err := s.Send(c.Message(n))
	if err != nil {
		return 0, errnoOf(err)
	}
	return length, nil
}

func errnoOf(err error) syscall.Errno {
	if errno, is := errors.AsType[syscall.Errno](err); is {
		return errno
	}
	return syscall.EINVAL
}
