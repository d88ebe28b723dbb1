//go:build amd64 || arm64

package simos

// The system calls that send signals.

import (
	"cmp"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

var (
	// realPID is the test binary's, which a process can learn from /proc.
	realPID = os.Getpid()
	// deadly signals end a Go program that does not handle them, and stopping ones suspend it. The
	// others have no effect.
	deadly = setOf(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGILL, syscall.SIGTRAP,
		syscall.SIGABRT, syscall.SIGSTKFLT, syscall.SIGSYS, syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE)
	stopping = setOf(syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
)

// kill takes a PID, or the number of a process group negated, or 0 for the caller's group.
func (p *Process) kill(c *syscalls.Call, target int, signal syscall.Signal) syscalls.Result {
	switch pid := max(target, -target); {
	case signal < 0 || signal > 64:
		return syscalls.Fail(syscall.EINVAL)
	case target == p.PID() || pid == realPID:
		return p.raise(signal)
	case target == 0 || target <= -firstPID:
		return p.killGroup(cmp.Or(pid, p.processGroup()), signal)
	case p.relative(target) != nil:
		return p.relative(target).signalFrom(p, signal)
	case !p.program && isChild(pid):
		return c.Real()
	case signal != 0 && pid < firstPID:
		return p.refuseCall("signal", "a process sends a signal to a process outside the simulation", syscall.ESRCH)
	}
	return syscalls.Fail(syscall.ESRCH)
}

// killGroup signals the caller last, since that may not return.
func (p *Process) killGroup(group int, signal syscall.Signal) syscalls.Result {
	r, root := syscalls.Fail(syscall.ESRCH), p.root()
	for _, member := range append([]*Process{root}, root.descendants...) {
		gone := member.reaped || member.state.Dead && member.parent != nil && member.parent.state.Dead // init has reaped it
		if member != p && member.processGroup() == group && !gone {
			r = member.signalFrom(p, signal)
		}
	}
	if p.processGroup() == group {
		return p.raise(signal)
	}
	return r
}

// isChild reports whether the test binary has started a process, and not yet waited for it.
func isChild(pid int) bool {
	const byPID = 1 // P_PID
	var info [128]byte
	_, _, errno := syscall.Syscall6(syscall.SYS_WAITID, byPID, uintptr(pid), uintptr(unsafe.Pointer(&info)),
		syscall.WEXITED|syscall.WNOHANG|syscall.WNOWAIT, 0, 0)
	return errno == 0
}

// raise sends the calling process a signal.
func (p *Process) raise(signal syscall.Signal) syscalls.Result {
	caught := p.handles(signal) || p.Ignored(signal)
	switch {
	case signal == syscall.SIGKILL, !caught && deadly&setOf(signal) != 0:
		p.dieOf(signal)
	case signal == syscall.SIGSTOP, !caught && stopping&setOf(signal) != 0:
		return p.refuseCall("stop", "a process suspends itself with a signal", syscall.ENOSYS)
	}
	p.deliver(signal)
	return syscalls.Result{}
}

// dieOf does not return. A program that has cleaned up after SIGTERM often sends it again, so that
// its parent sees why it ended. That is an orderly exit.
func (p *Process) dieOf(signal syscall.Signal) {
	p.status = uint32(signal)
	switch {
	case p == p.kernel.services:
		p.report(p.kernel.Panic, callers(), fmt.Sprintf("a server of the test ends itself with the signal %q%s", signal, formatStack(callers())))
	case signal == syscall.SIGTERM && p.terminated != 0:
		p.Exit(nil, p.CheckDeadlock)
	default:
		p.Exit(fmt.Errorf("signal: %v", signal), p.CheckDeadlock)
	}
	p.halt()
}
