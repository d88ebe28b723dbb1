//go:build amd64 || arm64

package simos

// The system calls of a process that are not about files.

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/runtime/syscalls"
)

// harmless calls only read, or change nothing that outlives the process.
var harmless = []uintptr{
	syscall.SYS_READ, syscall.SYS_PREAD64, syscall.SYS_READV, syscall.SYS_PREADV, syscall.SYS_LSEEK,
	syscall.SYS_FADVISE64, syscall.SYS_SYNC_FILE_RANGE, syscall.SYS_IOCTL,
	syscall.SYS_MADVISE, syscall.SYS_MPROTECT, syscall.SYS_MLOCK, syscall.SYS_MUNLOCK, syscall.SYS_BRK,
	syscall.SYS_GETPID, syscall.SYS_GETTID, syscall.SYS_GETUID, syscall.SYS_GETEUID, syscall.SYS_GETGID,
	syscall.SYS_GETEGID, syscall.SYS_UNAME, syscall.SYS_SYSINFO, syscall.SYS_GETRLIMIT, syscall.SYS_PRLIMIT64,
	syscall.SYS_GETRUSAGE, syscall.SYS_SCHED_GETAFFINITY, syscall.SYS_SCHED_YIELD, syscalls.Getrandom,
}

var trapNames = map[uintptr]string{
	syscall.SYS_SOCKET: "socket", syscall.SYS_SOCKETPAIR: "socketpair", syscall.SYS_EPOLL_CREATE1: "epoll_create1",
	syscall.SYS_INOTIFY_INIT1: "inotify_init1", syscall.SYS_EVENTFD2: "eventfd2",
	syscall.SYS_PPOLL: "ppoll", syscall.SYS_PIPE2: "pipe2", syscall.SYS_UMASK: "umask",
}

// Package os probes the kernel once, with a child that shares its memory and does not tell the
// runtime. That child's system calls must not be intercepted.
func init() {
	if Available() {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Release() // it only closes a descriptor
		}
	}
}

func (p *Process) interceptSyscalls() {
	p.state.Syscall = func(intercepted hooks.SimSyscall) (value, errno uintptr) {
		call := syscalls.New(intercepted)
		r := p.syscall(call)
		runtime.KeepAlive(call)
		return r.Value, uintptr(r.Errno)
	}
}

func (p *Process) syscall(c *syscalls.Call) syscalls.Result {
	if socket := p.kernel.socketOf(c.Int(0)); socket != nil {
		if r, known := socket.syscall(c); known {
			return r
		}
	}
	if r, known := p.signalCall(c); known {
		return r
	}
	if p == p.kernel.services { // the test's own files are real
		return c.Real()
	}
	if r, known := p.files.Syscall(c); known {
		return r
	}
	switch now := time.Now().UnixNano(); c.Trap {
	case syscall.SYS_NANOSLEEP:
		span := syscalls.Load[syscall.Timespec](c, 0)
		time.Sleep(time.Duration(span.Nano()))
	case syscall.SYS_CLOCK_GETTIME:
		syscalls.Store(c, 1, syscall.NsecToTimespec(now))
	case syscall.SYS_GETTIMEOFDAY:
		if c.Args[0] != 0 {
			syscalls.Store(c, 0, syscall.NsecToTimeval(now))
		}
	default:
		p.nameSyscall(c.Trap)
		return c.Real()
	}
	return syscalls.Result{}
}

// nameSyscall reports a call that user code makes by itself. Those of the standard library belong
// to something that has its own report.
func (p *Process) nameSyscall(trap uintptr) {
	if slices.Contains(harmless, trap) {
		return
	}
	if stack := callers(); rawSyscall(stack) {
		name, named := trapNames[trap]
		if !named {
			name = fmt.Sprint("number ", trap)
		}
		p.kernel.NotSimulated("system call "+name,
			"a process makes the raw system call "+name+", at "+callSite(stack)+". It reaches the real kernel")
	}
}

// syscall serves the calls that code makes in the callbacks of a syscall.RawConn.
func (c *conn) syscall(call *syscalls.Call) (_ syscalls.Result, known bool) {
	switch call.Trap {
	case syscall.SYS_READ, syscall.SYS_RECVFROM:
		data, err := c.readNow(int(call.Args[2]), call.Trap == syscall.SYS_RECVFROM && call.Int(3)&syscall.MSG_PEEK != 0)
		return syscalls.Of(call.Fill(1, data), err), true
	case syscall.SYS_WRITE, syscall.SYS_SENDTO:
		return syscalls.Of(c.Write(call.Bytes(1, int(call.Args[2])))), true
	case syscall.SYS_SETSOCKOPT, syscall.SYS_GETSOCKOPT: // options have no effect, and read as zero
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

// SyscallConn is that of a *net.TCPConn. Its descriptor exists only in the simulation.
func (s stream) SyscallConn() (syscall.RawConn, error) {
	c := s.conn
	if k := c.owner.kernel; c.descriptor == 0 {
		c.descriptor, k.sockets = firstDescriptor+len(k.sockets), append(k.sockets, c)
	}
	return rawConn{c}, nil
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
