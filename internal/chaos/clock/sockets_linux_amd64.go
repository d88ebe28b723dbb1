package clock

// The timeouts of blocking sockets, SO_RCVTIMEO and SO_SNDTIMEO. To see every read(2) would slow
// all programs down. So the clock notes the sockets that get a timeout, and looks for threads that
// wait on one before each skip. A stop of the process would fail such a wait with EINTR
// (signal(7)), so the clock wakes the threads of these programs one by one, with ptrace(2).

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// socketOption is a timeout of a socket, which is named as /proc links it.
type socketOption struct {
	socket string
	option uint32
}

// timedCalls has the calls that each option limits.
var timedCalls = map[uint32][]uint32{
	unix.SO_RCVTIMEO: {unix.SYS_READ, unix.SYS_READV, unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_RECVMMSG, unix.SYS_ACCEPT, unix.SYS_ACCEPT4},
	unix.SO_SNDTIMEO: {unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_SENDTO, unix.SYS_SENDMSG, unix.SYS_SENDMMSG},
}

func (c *Clock) socketRules() (rules []seccomp.Rule) {
	for option := range timedCalls {
		when := []seccomp.Condition{seccomp.Is(1, ^uint32(0), unix.SOL_SOCKET), seccomp.Is(2, ^uint32(0), option)}
		rules = append(rules, seccomp.Rule{Syscall: unix.SYS_SETSOCKOPT, When: when, Handle: c.noteSocketTimeout})
	}
	return rules
}

func (c *Clock) noteSocketTimeout(call *seccomp.Call) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.owner(call.Thread)
	// A stop under ptrace would end our own wait for a direct child, which is only ever the
	// database.
	if p == nil || p.id == p.command.id {
		return seccomp.Continue
	}
	var value unix.Timeval
	_, err := p.memory.ReadAt(unsafe.Slice((*byte)(unsafe.Pointer(&value)), unsafe.Sizeof(value)), int64(call.Args[3]))
	option := socketOption{socketOf(call), uint32(call.Args[2])}
	if span, isValid := spanOf(value); err == nil && isValid && span > 0 {
		p.command.socketTimeouts[option] = span
	} else {
		delete(p.command.socketTimeouts, option)
	}
	return seccomp.Continue
}

func socketOf(call *seccomp.Call) string {
	name, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", call.Thread, int32(call.Args[0]))) // the caller may have died
	return name
}

// findSocketWaits notes the threads that have begun to wait on a socket with a timeout since the
// last skip. All threads are asleep.
func (c *Clock) findSocketWaits() {
	for _, p := range c.processes {
		if len(p.command.socketTimeouts) == 0 {
			continue
		}
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.id)) // it may have exited
		for _, entry := range threads {
			thread, _ := strconv.Atoi(entry.Name())
			call, span := p.socketWait(thread)
			if span == 0 {
				continue
			}
			switches, known := p.switchesOf(thread), p.waits[thread]
			if known != nil && known.switches == switches {
				continue
			}
			if known != nil {
				known.end()
			}
			p.waits[thread] = &wait{call: call, deadline: c.Now().Add(span), switches: switches}
		}
	}
}

// socketWait returns the call in which a thread sleeps, and its socket's timeout, or zero.
func (p *process) socketWait(thread int) (call seccomp.Call, timeout time.Duration) {
	call.Thread = thread
	a := &call.Args
	if _, err := fmt.Sscan(string(p.readThread(thread, "syscall")), &call.Syscall, &a[0], &a[1], &a[2], &a[3], &a[4], &a[5]); err != nil {
		return call, 0
	}
	for option, calls := range timedCalls {
		if slices.Contains(calls, call.Syscall) {
			return call, p.command.socketTimeouts[socketOption{socketOf(&call), option}]
		}
	}
	return call, 0
}

// switchesOf says how often a thread has gone to sleep, which tells two equal calls apart.
func (p *process) switchesOf(thread int) string {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/status", p.id, thread)) // it may have exited
	_, rest, _ := bytes.Cut(status, []byte("\nvoluntary_ctxt_switches:"))
	count, _, _ := strings.Cut(string(rest), "\n")
	return count
}

// wakeThread interrupts the system call of one thread. With timesOut, a call that would fail with
// EINTR fails as a socket's timeout makes it.
func wakeThread(thread int, timesOut bool) error {
	runtime.LockOSThread() // the tracer is a thread
	defer runtime.UnlockOSThread()
	if err := unix.PtraceSeize(thread); err != nil {
		return err
	}
	_ = unix.PtraceInterrupt(thread) // if it has died, the wait says so
	var status unix.WaitStatus
	_, err := unix.Wait4(thread, &status, unix.WALL, nil)
	for err == unix.EINTR {
		_, err = unix.Wait4(thread, &status, unix.WALL, nil)
	}
	if err != nil || !status.Stopped() {
		return nil
	}
	var signal unix.Signal
	var registers unix.PtraceRegs
	if status>>16 != unix.PTRACE_EVENT_STOP { // a signal has come first, and must be passed on
		signal = status.StopSignal()
	} else if timesOut && unix.PtraceGetRegs(thread, &registers) == nil && int64(registers.Rax) == -int64(unix.EINTR) {
		result := -int64(unix.EAGAIN)
		registers.Rax = uint64(result)
		_ = unix.PtraceSetRegs(thread, &registers) // it may have been killed
	}
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_DETACH, uintptr(thread), 0, uintptr(signal), 0, 0); errno != 0 {
		_, _ = unix.Wait4(thread, nil, unix.WALL, nil) // it has been killed, and its parent waits for us
	}
	return nil
}
