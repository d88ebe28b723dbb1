//go:build amd64 || arm64

package simos

// The boundary of a process. Each of its system calls is simulated, harmless, or refused and named.

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// harmless calls only read, or change nothing that outlives the process.
var harmless = append([]uintptr{
	syscall.SYS_READ, syscall.SYS_PREAD64, syscall.SYS_READV, syscall.SYS_PREADV, syscall.SYS_LSEEK,
	syscall.SYS_FADVISE64, syscall.SYS_READAHEAD, syscall.SYS_SYNC_FILE_RANGE, syscall.SYS_FGETXATTR, syscall.SYS_FLISTXATTR,
	syscall.SYS_MADVISE, syscall.SYS_MPROTECT, syscall.SYS_MINCORE, syscall.SYS_MLOCK, syscall.SYS_MUNLOCK, syscall.SYS_BRK,
	syscall.SYS_GETPPID, syscall.SYS_GETTID, syscall.SYS_GETUID, syscall.SYS_GETEUID, syscall.SYS_GETGID, syscall.SYS_GETEGID,
	syscall.SYS_GETRESUID, syscall.SYS_GETRESGID, syscall.SYS_GETGROUPS, syscall.SYS_CAPGET, syscall.SYS_GETPRIORITY,
	syscall.SYS_GETPGID, syscall.SYS_GETSID, syscall.SYS_UNAME, syscall.SYS_SYSINFO, syscall.SYS_GETRUSAGE, syscall.SYS_TIMES,
	syscall.SYS_CLOCK_GETRES, syscall.SYS_SCHED_GETAFFINITY, syscall.SYS_SCHED_YIELD,
}, syscalls.OldReads...)

// ofSubprocesses are the calls with which a process of World.Go handles its real subprocesses.
var ofSubprocesses = []uintptr{syscall.SYS_WAITID, syscall.SYS_WAIT4, syscalls.PidfdSendSignal}

// ofEvents touch only descriptors of their own. A process of World.Go may make them, and is told.
var ofEvents = append([]uintptr{
	syscall.SYS_EVENTFD2, syscall.SYS_EPOLL_CREATE1, syscall.SYS_EPOLL_CTL, syscall.SYS_EPOLL_PWAIT, syscall.SYS_PPOLL,
	syscall.SYS_INOTIFY_INIT1, syscall.SYS_INOTIFY_ADD_WATCH, syscall.SYS_INOTIFY_RM_WATCH, syscall.SYS_SOCKETPAIR,
}, syscalls.OldEvents...)

var trapNames = map[uintptr]string{
	syscall.SYS_SOCKET: "socket", syscall.SYS_SOCKETPAIR: "socketpair", syscall.SYS_EPOLL_CREATE1: "epoll_create1",
	syscall.SYS_EPOLL_CTL: "epoll_ctl", syscall.SYS_EPOLL_PWAIT: "epoll_pwait", syscall.SYS_PPOLL: "ppoll",
	syscall.SYS_INOTIFY_INIT1: "inotify_init1", syscall.SYS_INOTIFY_ADD_WATCH: "inotify_add_watch",
	syscall.SYS_EVENTFD2: "eventfd2", syscall.SYS_IOCTL: "ioctl", syscall.SYS_PRCTL: "prctl", syscall.SYS_CLONE: "clone",
	syscall.SYS_EXECVE: "execve", syscall.SYS_WAIT4: "wait4", syscall.SYS_SETSID: "setsid", syscall.SYS_SETPGID: "setpgid",
	syscall.SYS_CHROOT: "chroot", syscall.SYS_MOUNT: "mount", syscall.SYS_UNSHARE: "unshare",
	syscall.SYS_SETPRIORITY: "setpriority", syscall.SYS_SCHED_SETAFFINITY: "sched_setaffinity",
	syscall.SYS_RT_SIGACTION: "rt_sigaction", syscall.SYS_RT_SIGPROCMASK: "rt_sigprocmask",
}

func init() {
	if !Available() {
		return
	}
	// Package os probes the kernel once, with a child that shares its memory and does not tell the
	// runtime. That child's system calls must not be intercepted.
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release() // it only closes a descriptor
	}
	processorTime = func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
}

func (p *Process) interceptSyscalls() {
	p.state.UnmapTrap = syscall.SYS_MUNMAP
	p.state.Syscall = func(intercepted hooks.SimSyscall) (value, errno uintptr) {
		call := syscalls.New(intercepted)
		r := p.syscall(call)
		runtime.KeepAlive(call)
		return r.Value, uintptr(r.Errno)
	}
}

func (p *Process) syscall(c *syscalls.Call) syscalls.Result {
	if p.parent != nil {
		p.redirectStreams(c)
	}
	if socket := p.kernel.socketOf(c.Int(0)); socket != nil {
		if r, known := socket.syscall(c); known {
			return r
		}
	}
	if r, known := p.datagramCall(c); known {
		return r
	}
	if end := p.kernel.pipes[c.Int(0)]; end != nil {
		if r, known := p.pipeCall(c, end); known {
			return r
		}
	}
	if r, known := p.onItself(c); known {
		return r
	}
	if r, known := p.onSources(c); known {
		return r
	}
	if p == p.kernel.services { // the test's own files are real
		return simdisk.RealUnlessRandom(c)
	}
	if r, known := p.files.Syscall(c); known {
		return r
	}
	switch c.Trap {
	case syscall.SYS_PIPE2:
		return p.makePipe(c)
	case syscall.SYS_IOCTL:
		return p.ioctl(c)
	}
	return p.notSimulated(c)
}

// onSources serves the calls for the time and for random numbers.
func (p *Process) onSources(c *syscalls.Call) (r syscalls.Result, known bool) {
	switch c.Trap {
	case syscall.SYS_NANOSLEEP:
		span := c.Load[syscall.Timespec](0)
		time.Sleep(time.Duration(span.Nano()))
	case syscall.SYS_CLOCK_GETTIME:
		const realtime, processCPU, threadCPU, realtimeCoarse, realtimeAlarm, tai = 0, 2, 3, 5, 8, 11
		now := trueNow().UnixNano() // a step of the wall clock moves no other
		switch c.Int(0) {
		case realtime, realtimeCoarse, realtimeAlarm, tai:
			now = time.Now().UnixNano()
		case processCPU, threadCPU: // they advance, since a loop may wait for that
			now -= p.began.UnixNano()
		}
		c.Store(1, syscall.NsecToTimespec(now))
	case syscall.SYS_GETTIMEOFDAY:
		if c.Args[0] != 0 {
			c.Store(0, syscall.NsecToTimeval(time.Now().UnixNano()))
		}
	case syscalls.Getrandom:
		r = c.FillRandom(0)
	default:
		return r, false
	}
	return r, true
}

// onItself serves the calls that would act on the whole test binary.
func (p *Process) onItself(c *syscalls.Call) (r syscalls.Result, known bool) {
	switch c.Trap {
	case syscall.SYS_EXIT_GROUP, syscall.SYS_EXIT:
		p.died(hooks.SimDeath{Code: c.Int(0)})
		p.halt()
	case syscall.SYS_GETPID:
		r.Value, p.state.AskedPID = uintptr(p.PID()), true
	case syscall.SYS_GETPPID:
		if p.parent == nil {
			return r, false
		} else if r.Value = uintptr(p.parent.PID()); p.parent.state.Dead {
			r.Value = 1 // init adopts an orphan
		}
	case syscall.SYS_GETPGID:
		of := p.relative(cmp.Or(c.Int(0), p.PID()))
		if of == nil {
			return r, false
		}
		r.Value = uintptr(of.processGroup())
	case syscall.SYS_WAITID, syscall.SYS_WAIT4:
		return p.wait(c)
	case syscall.SYS_KILL:
		r = p.kill(c, c.Int(0), syscall.Signal(c.Int(1)))
	case syscall.SYS_TGKILL:
		r = p.kill(c, c.Int(0), syscall.Signal(c.Int(2)))
	case syscall.SYS_TKILL:
		r = p.kill(c, p.PID(), syscall.Signal(c.Int(1)))
	case syscalls.PidfdOpen:
		r = syscalls.Fail(syscall.ENOSYS) // package os falls back to kill
	case syscall.SYS_GETRLIMIT:
		r = p.resourceLimit(c, 0, none, 1)
	case syscall.SYS_SETRLIMIT:
		r = p.resourceLimit(c, 0, 1, none)
	case syscall.SYS_PRLIMIT64:
		if pid := c.Int(0); pid != 0 && pid != p.PID() {
			return p.notSimulated(c), true
		}
		r = p.resourceLimit(c, 1, 2, 3)
	case syscall.SYS_MLOCKALL, syscall.SYS_MUNLOCKALL: // a simulation does not swap
	default:
		return r, false
	}
	return r, true
}

const none = -1 // the call lacks that argument

// resourceLimit remembers the limits that a process sets, and enforces none. The parameters are
// indexes of arguments.
func (p *Process) resourceLimit(c *syscalls.Call, resource, set, get int) syscalls.Result {
	type key struct{ resource int }
	own := key{c.Int(resource)}
	old, changed := p.state.Locals[own].(syscall.Rlimit)
	if !changed {
		if err := syscall.Getrlimit(own.resource, &old); err != nil {
			return syscalls.Of(0, err)
		}
	}
	if set != none && c.Args[set] != 0 {
		limit := c.Load[syscall.Rlimit](set)
		if limit.Cur > limit.Max {
			return syscalls.Fail(syscall.EINVAL)
		}
		p.state.Locals[own] = limit
	}
	if get != none && c.Args[get] != 0 {
		c.Store(get, old)
	}
	return syscalls.Result{}
}

// ioctl allows only queries. Other requests can change a real file or the user's terminal.
func (p *Process) ioctl(c *syscalls.Call) syscalls.Result {
	// Databases ask whether they are on F2FS. Any other file system gives this answer.
	const featuresOfF2FS = 0x8004f50c
	if uint32(c.Int(1)) == featuresOfF2FS {
		return syscalls.Fail(syscall.ENOTTY)
	}
	switch request := c.Args[1]; {
	case request == syscall.TIOCINQ:
		return c.Real()
	case request != syscall.TCGETS && request != syscall.TIOCGWINSZ:
		return p.refuseCall("system call ioctl", fmt.Sprintf("a process makes the raw system call ioctl %#x", request), syscall.ENOTTY)
	case p.program:
		return syscalls.Fail(syscall.ENOTTY) // it has no terminal
	}
	return c.Real()
}

// statistics are the harmless calls whose results differ from run to run.
var statistics = map[uintptr]string{
	syscall.SYS_GETRUSAGE: "getrusage", syscall.SYS_SYSINFO: "sysinfo", syscall.SYS_TIMES: "times", syscall.SYS_GETTID: "gettid",
}

func (p *Process) notSimulated(c *syscalls.Call) syscalls.Result {
	if name, varies := statistics[c.Trap]; varies {
		diskHost{p}.ReadsMachine("the system call " + name)
	}
	if slices.Contains(harmless, c.Trap) || !p.program && slices.Contains(ofSubprocesses, c.Trap) {
		return c.Real()
	}
	name, named := trapNames[c.Trap]
	if !named {
		name = fmt.Sprint("number ", c.Trap)
	}
	const multipathTCP = 262
	if name == "socket" && c.Int(2) == multipathTCP {
		return syscalls.Fail(syscall.EPROTONOSUPPORT) // package net tries it, and falls back to TCP
	}
	key, what := "system call "+name, "a process makes the raw system call "+name
	if p.program || !slices.Contains(ofEvents, c.Trap) {
		return p.refuseCall(key, what, syscall.ENOSYS)
	}
	p.kernel.NotSimulated(key, what+", at "+callSite(callers())+". It reaches the real kernel")
	return c.Real()
}

func (p *Process) refuseCall(key, what string, errno syscall.Errno) syscalls.Result {
	diskHost{p}.Refuse(key, what)
	return syscalls.Fail(errno)
}
