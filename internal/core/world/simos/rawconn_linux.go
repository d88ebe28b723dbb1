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
			c.setOption(option{call.Int(1), call.Int(2)}, int(call.Load[int32](3)))
		}
		return syscalls.Result{}, true
	case syscall.SYS_GETSOCKOPT:
		if o, size := (option{call.Int(1), call.Int(2)}), call.Load[uint32](4); size == 4 {
			call.Store(3, int32(c.getOption(o)))
		} else if c.peer != nil && o == peerCredentials && size >= syscall.SizeofUcred {
			call.Store(3, syscall.Ucred{Pid: int32(c.peer.owner.PID()), Uid: uint32(syscall.Geteuid()), Gid: uint32(syscall.Getegid())})
		}
		return syscalls.Result{}, true
	}
	return syscalls.Result{}, false
}

var peerCredentials = option{syscall.SOL_SOCKET, syscall.SO_PEERCRED}

const reusePort, userTimeout = 15, 18 // SO_REUSEPORT, TCP_USER_TIMEOUT

// getOption returns 0 for an option that has no effect and was not set.
func (c *conn) getOption(o option) int {
	switch o {
	case option{syscall.SOL_SOCKET, syscall.SO_KEEPALIVE}:
		return map[bool]int{true: 1}[c.keepAlive]
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE}:
		return int(c.idle.Seconds())
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL}:
		return int(c.interval.Seconds())
	case option{syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT}:
		return c.probes
	case option{syscall.IPPROTO_TCP, userTimeout}:
		return int(c.userTimeout.Milliseconds())
	}
	return c.options[o]
}

// setOption only remembers the options that tune the kernel.
func (c *conn) setOption(o option, value int) {
	defer c.timersChanged(c.tcpTimers)
	if c.options == nil {
		c.options = map[option]int{}
	}
	c.options[o] = value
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
