//go:build amd64 || arm64

package simos

import (
	"io"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// syscall serves the calls that code makes in the callbacks of a syscall.RawConn.
func (c *conn) syscall(call *syscalls.Call) (_ syscalls.Result, known bool) {
	if c.peer == nil && call.Trap != syscall.SYS_SETSOCKOPT && call.Trap != syscall.SYS_GETSOCKOPT {
		return syscalls.Result{}, false // in a Control function
	}
	switch call.Trap {
	case syscall.SYS_READ, syscall.SYS_RECVFROM:
		data, err := c.readNow(int(call.Args[2]), call.Trap == syscall.SYS_RECVFROM && call.Int(3)&syscall.MSG_PEEK != 0)
		return syscalls.Of(call.Fill(1, data), err), true
	case syscall.SYS_WRITE, syscall.SYS_SENDTO:
		return syscalls.Of(c.Write(call.Bytes(1, int(call.Args[2])))), true
	case syscall.SYS_SETSOCKOPT:
		if call.Args[4] >= 4 {
			c.setOption(option{call.Int(1), call.Int(2)}, int(syscalls.Load[int32](call, 3)))
		}
		return syscalls.Result{}, true
	case syscall.SYS_GETSOCKOPT: // other options read as zero
		if c.peer != nil && (option{call.Int(1), call.Int(2)}) == peerCredentials && syscalls.Load[uint32](call, 4) >= syscall.SizeofUcred {
			syscalls.Store(call, 3, syscall.Ucred{Pid: int32(c.peer.owner.PID()), Uid: uint32(syscall.Geteuid()), Gid: uint32(syscall.Getegid())})
		}
		return syscalls.Result{}, true
	}
	return syscalls.Result{}, false
}

type option struct{ level, name int }

var peerCredentials = option{syscall.SOL_SOCKET, syscall.SO_PEERCRED}

// setOption ignores the options that only tune the kernel.
func (c *conn) setOption(o option, value int) {
	const reusePort, userTimeout = 15, 18 // SO_REUSEPORT, TCP_USER_TIMEOUT
	seconds := time.Duration(max(1, value)) * time.Second
	switch o {
	case option{syscall.SOL_SOCKET, reusePort}:
		c.owner.reusesPorts = true
	case option{syscall.SOL_SOCKET, syscall.SO_KEEPALIVE}:
		c.keepAlive = value != 0
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE}:
		c.idle = seconds
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL}:
		c.interval = seconds
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT}:
		c.probes = max(1, value)
	case option{syscall.IPPROTO_TCP, userTimeout}:
		c.userTimeout = time.Duration(max(0, value)) * time.Millisecond
	}
}

// readNow is a read that does not block. At the end of the stream it returns no data.
func (c *conn) readNow(size int, peek bool) (data []byte, err error) {
	switch {
	case len(c.inbox) == 0 || !passed(c.inbox[0].arrives):
		return nil, syscall.EAGAIN
	case peek:
		c.order.Acquire()
		data, err = c.inbox[0].data, c.inbox[0].end
	default:
		data = make([]byte, min(size, c.unread))
		size, err = c.take(data)
		data = data[:size]
	}
	if err == io.EOF {
		err = nil
	}
	return data, err
}
