//go:build amd64 || arm64

package simos

import (
	"syscall"
	"time"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

func (p *Process) makePipe(c *syscalls.Call) syscalls.Result {
	r := c.Real()
	if r.OK() {
		for _, descriptor := range c.Load[[2]int32](0) {
			p.addPipeEnd(int(descriptor))
		}
	}
	return r
}

func (p *Process) addPipeEnd(descriptor int) *pipeEnd {
	end := &pipeEnd{
		owner:     p,
		awaitReal: func(write bool, until time.Time) { poll(descriptor, write, until) },
		close:     func() { _ = syscall.Close(descriptor) }, // as the kernel does for a dead process
	}
	p.kernel.pipes[descriptor] = end
	return end
}

func poll(descriptor int, write bool, until time.Time) {
	request := struct {
		descriptor       int32
		events, returned int16
	}{descriptor: int32(descriptor), events: syscall.EPOLLIN}
	if write {
		request.events = syscall.EPOLLOUT
	}
	var timeout *syscall.Timespec
	if !until.IsZero() {
		timeout = new(syscall.NsecToTimespec(max(0, int64(time.Until(until)))))
	}
	// After an error the caller tries its own call again.
	ready, _, _ := syscall.Syscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(timeout)), 0, 0, 0)
	if ready == 0 {
		time.Sleep(time.Until(until)) // the deadline is in virtual time
	}
}

// pipeCall serves the calls on an end of a pipe that may block, or end a wait at the other.
func (p *Process) pipeCall(c *syscalls.Call, end *pipeEnd) (r syscalls.Result, known bool) {
	k, descriptor := p.kernel, c.Int(0)
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_READV:
		r = end.transfer(descriptor, false, c.Real)
	case syscall.SYS_WRITEV:
		r = end.transfer(descriptor, true, c.Real)
	case syscall.SYS_WRITE:
		r = end.write(descriptor, c.Bytes(1, int(c.Args[2])))
	case syscall.SYS_CLOSE:
		delete(k.pipes, descriptor)
		r = c.Real()
		k.piped.signal()
	case syscall.SYS_FCNTL, syscall.SYS_DUP:
		r = c.Real()
		if command := c.Int(1); r.OK() && (c.Trap == syscall.SYS_DUP || command == syscall.F_DUPFD || command == syscall.F_DUPFD_CLOEXEC) {
			p.addPipeEnd(int(r.Value)).external = end.external
		}
	default:
		return r, false
	}
	return r, true
}

func fcntl(descriptor, command int, argument uintptr) uintptr {
	value, _, _ := syscall.Syscall(syscall.SYS_FCNTL, uintptr(descriptor), uintptr(command), argument) // it is open
	return value
}

func blocks(descriptor int) bool {
	return fcntl(descriptor, syscall.F_GETFL, 0)&syscall.O_NONBLOCK == 0
}

// transfer makes a read or a write. If the descriptor is a blocking one, it waits in virtual time.
func (e *pipeEnd) transfer(descriptor int, write bool, attempt func() syscalls.Result) syscalls.Result {
	for k := e.owner.kernel; k.pipes[descriptor] == e; e.await(write, time.Time{}) {
		flags := fcntl(descriptor, syscall.F_GETFL, 0)
		fcntl(descriptor, syscall.F_SETFL, flags|syscall.O_NONBLOCK)
		r := attempt()
		if fcntl(descriptor, syscall.F_SETFL, flags); r.OK() {
			k.piped.signal()
		}
		if r.Errno != syscall.EAGAIN || flags&syscall.O_NONBLOCK != 0 {
			return r
		}
	}
	return syscalls.Fail(syscall.EBADF)
}

// write writes all data to a blocking descriptor, and what fits to another.
func (e *pipeEnd) write(descriptor int, data []byte) syscalls.Result {
	for done := 0; ; {
		r := e.transfer(descriptor, true, func() syscalls.Result { return syscalls.Of(syscall.Write(descriptor, data[done:])) })
		if !r.OK() && done == 0 {
			return r
		} else if r.OK() {
			done += int(r.Value)
		}
		if !r.OK() || done == len(data) || !blocks(descriptor) {
			return syscalls.Result{Value: uintptr(done)}
		}
	}
}
