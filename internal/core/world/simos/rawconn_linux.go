//go:build amd64 || arm64

package simos

import (
	"io"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// syscall serves the calls that code makes in the callbacks of a syscall.RawConn.
func (c *conn) syscall(call *syscalls.Call) (_ syscalls.Result, known bool) {
	const reusePort = 15 // SO_REUSEPORT
	if c.peer == nil && call.Trap != syscall.SYS_SETSOCKOPT && call.Trap != syscall.SYS_GETSOCKOPT {
		return syscalls.Result{}, false // in a Control function
	}
	switch call.Trap {
	case syscall.SYS_READ, syscall.SYS_RECVFROM:
		data, err := c.readNow(int(call.Args[2]), call.Trap == syscall.SYS_RECVFROM && call.Int(3)&syscall.MSG_PEEK != 0)
		return syscalls.Of(call.Fill(1, data), err), true
	case syscall.SYS_WRITE, syscall.SYS_SENDTO:
		return syscalls.Of(c.Write(call.Bytes(1, int(call.Args[2])))), true
	case syscall.SYS_SETSOCKOPT, syscall.SYS_GETSOCKOPT: // options have no effect, and read as zero
		if call.Trap == syscall.SYS_SETSOCKOPT && call.Int(1) == syscall.SOL_SOCKET && call.Int(2) == reusePort {
			c.owner.reusesPorts = true
		}
		return syscalls.Result{}, true
	}
	return syscalls.Result{}, false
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
