package clock

// The kernel times a wait by the real clock, so after a skip it would end too late. The clock
// therefore notes the deadline of each timed wait, and interrupts the thread once that has come:
// SIGSTOP followed by SIGCONT does so without a handler. epoll_wait(2) then returns EINTR, after
// which every event loop reads the clock. The kernel restarts any other wait, which the filter
// sees, and which is then answered as timed out.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// wait is a timed system call of a thread.
type wait struct {
	call     seccomp.Call
	deadline time.Time // zero if it is endless
	// isOver says that the thread has left the wait, or has been told to. A signal can make it miss
	// that answer and ask again, so the deadline stays.
	isOver bool
	// left is the real time that the kernel was last told to wait.
	left  time.Duration
	timer *time.Timer
	// isInterrupted says that the clock has stopped the thread's process since then.
	isInterrupted bool
	// hasExpired says that the thread was asleep in the call at its deadline, and not stopped.
	hasExpired bool
	// switches is set for a wait on a socket; see process.switchesOf.
	switches string
}

// timeoutFormat says how a system call takes its timeout.
type timeoutFormat struct {
	argument int
	// unit is that of the argument itself, or with isPointer that of the fraction behind its
	// seconds.
	unit      time.Duration
	isPointer bool
	// countsDown says that the kernel restarts the call with the time that is left in that place.
	countsDown bool
}

var timeoutFormats = map[uint32]timeoutFormat{
	unix.SYS_POLL:            {argument: 2, unit: time.Millisecond},
	unix.SYS_EPOLL_WAIT:      {argument: 3, unit: time.Millisecond},
	unix.SYS_EPOLL_PWAIT:     {argument: 3, unit: time.Millisecond},
	unix.SYS_EPOLL_PWAIT2:    {argument: 3, unit: time.Nanosecond, isPointer: true},
	unix.SYS_NANOSLEEP:       {argument: 0, unit: time.Nanosecond, isPointer: true},
	unix.SYS_CLOCK_NANOSLEEP: {argument: 2, unit: time.Nanosecond, isPointer: true},
	unix.SYS_FUTEX:           {argument: 3, unit: time.Nanosecond, isPointer: true},
	unix.SYS_PPOLL:           {argument: 2, unit: time.Nanosecond, isPointer: true, countsDown: true},
	unix.SYS_PSELECT6:        {argument: 4, unit: time.Nanosecond, isPointer: true, countsDown: true},
	unix.SYS_SELECT:          {argument: 4, unit: time.Microsecond, isPointer: true, countsDown: true},
}

// The bits of futex(2)'s second argument.
const futexOperation, futexWait, futexWaitBitset, futexRealtime = 0x7f, 0, 9, 0x100

// waitRules choose the waits that have a timeout.
func (c *Clock) waitRules() []seccomp.Rule {
	rules := []seccomp.Rule{{Syscall: unix.SYS_RESTART_SYSCALL, Handle: c.restart}}
	add := func(number uint32, when ...seccomp.Condition) {
		rules = append(rules, seccomp.Rule{Syscall: number, When: when, Handle: c.begin})
	}
	for number, format := range timeoutFormats {
		hasTimeout := seccomp.IsNot(format.argument, 0)
		switch {
		case number == unix.SYS_FUTEX:
			add(number, hasTimeout, seccomp.Is(1, futexOperation, futexWait))
			add(number, hasTimeout, seccomp.Is(1, futexOperation, futexWaitBitset))
		case format.isPointer:
			add(number, hasTimeout)
		default:
			const sign = 1 << 31
			add(number, hasTimeout, seccomp.Is(format.argument, sign, 0))
		}
	}
	return rules
}

// absoluteClock returns the clock by which a call gives its deadline. ok is false for a duration.
func absoluteClock(call *seccomp.Call) (id int32, ok bool) {
	switch {
	case call.Syscall == unix.SYS_CLOCK_NANOSLEEP:
		return int32(call.Args[0]), call.Args[1]&unix.TIMER_ABSTIME != 0
	case call.Syscall != unix.SYS_FUTEX || call.Args[1]&futexOperation == futexWait:
		return 0, false
	case call.Args[1]&futexRealtime != 0:
		return unix.CLOCK_REALTIME, true
	}
	return unix.CLOCK_MONOTONIC, true
}

// timeout returns the value that a call gives. ok is false if that is as good as endless.
func (p *process) timeout(call *seccomp.Call) (_ time.Duration, ok bool) {
	format := timeoutFormats[call.Syscall]
	if !format.isPointer {
		return time.Duration(int32(call.Args[format.argument])) * format.unit, true
	}
	var raw [16]byte
	_, err := p.memory.ReadAt(raw[:], int64(call.Args[format.argument]))
	seconds, fraction := binary.LittleEndian.Uint64(raw[:]), binary.LittleEndian.Uint64(raw[8:])
	return time.Duration(seconds)*time.Second + time.Duration(fraction)*format.unit, err == nil && seconds < math.MaxUint32
}

// owner returns the process of a thread, or nil.
func (c *Clock) owner(thread int) *process {
	for _, p := range c.processes {
		if p.waits[thread] != nil {
			return p
		}
	}
	return c.processes[processOf(thread)]
}

// begin notes the deadline of a wait.
func (c *Clock) begin(call *seccomp.Call) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.owner(call.Thread)
	if p == nil {
		return seccomp.Continue
	}
	w := p.waits[call.Thread]
	if w == nil {
		w = &wait{}
		p.waits[call.Thread] = w
	}
	left, ok := p.timeout(call)
	if !ok {
		w.end()
		w.deadline = time.Time{}
		return seccomp.Continue
	}
	id, isAbsolute := absoluteClock(call)
	var now unix.Timespec
	if isAbsolute && unix.ClockGettime(id, &now) == nil {
		left -= time.Duration(now.Nano()) + c.Skipped()
	}
	isRestart := timeoutFormats[call.Syscall].countsDown && w.isInterrupted && w.call.Syscall == call.Syscall && w.call.Args == call.Args && left < w.left
	if !isRestart {
		w.end()
		w.call = *call
		w.hasExpired = false
		w.switches = ""
		w.deadline = c.Now().Add(left)
	}
	w.left = left
	w.isInterrupted = false
	w.isOver = false
	if isRestart || (isAbsolute && c.Skipped() > 0) { // the kernel's timer would be late
		return c.resume(p, w)
	}
	return seccomp.Continue
}

// restart takes a wait that a signal has interrupted. It still has the arguments of its first call.
func (c *Clock) restart(call *seccomp.Call) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.owner(call.Thread)
	if p == nil {
		return seccomp.Continue
	}
	w := p.waits[call.Thread]
	if w == nil || w.deadline.IsZero() || w.call.Args != call.Args { // it has no timeout
		return seccomp.Continue
	}
	return c.resume(p, w)
}

// resume lets a wait go on, or ends it as its timeout would.
func (c *Clock) resume(p *process, w *wait) seccomp.Answer {
	if c.Now().Before(w.deadline) {
		w.isOver = false
		c.schedule(p, w)
		return seccomp.Continue
	}
	if w.call.Syscall == unix.SYS_POLL && !w.hasExpired { // after a thaw, the kernel first looks at the descriptors
		w.isOver = false
		c.scheduleIn(p, w, 0)
		return seccomp.Continue
	}
	w.end()
	if format := timeoutFormats[w.call.Syscall]; format.countsDown { // the kernel must fill in the result
		_, _ = p.memory.WriteAt(make([]byte, 16), int64(w.call.Args[format.argument])) // it may have died
		return seccomp.Continue
	}
	if w.call.Syscall == unix.SYS_FUTEX {
		return seccomp.Return(unix.ETIMEDOUT)
	}
	return seccomp.Return(0)
}

func (w *wait) end() {
	w.isOver = true
	if w.timer != nil {
		w.timer.Stop()
	}
}

// schedule interrupts a wait at its deadline.
func (c *Clock) schedule(p *process, w *wait) {
	if w.isOver {
		return
	}
	left := w.deadline.Sub(c.Now())
	if left <= 0 && c.interrupt(p, w) {
		return
	}
	c.scheduleIn(p, w, left)
}

func (c *Clock) scheduleIn(p *process, w *wait, left time.Duration) {
	left = max(left, time.Millisecond)
	if w.timer != nil {
		w.timer.Reset(left)
		return
	}
	w.timer = time.AfterFunc(left, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.schedule(p, w)
	})
}

// interrupt reports false for a thread that runs, since it may be about to enter its wait.
func (c *Clock) interrupt(p *process, w *wait) (isDone bool) {
	thread := w.call.Thread
	current := p.readThread(thread, "syscall")
	if bytes.HasPrefix(current, []byte("running")) {
		return false
	}
	a, isOnSocket := w.call.Args, w.switches != ""
	isSameCall := bytes.Contains(current, fmt.Appendf(nil, " %#x %#x %#x %#x %#x %#x ", a[0], a[1], a[2], a[3], a[4], a[5]))
	if !isSameCall || (isOnSocket && w.switches != p.switchesOf(thread)) {
		w.end() // something else has woken it
		return true
	}
	for _, each := range p.waits {
		each.isInterrupted = true
	}
	if p.command.isFrozen { // a thaw interrupts it too
		return true
	}
	if w.call.Syscall == unix.SYS_POLL {
		w.hasExpired = bytes.Contains(p.readThread(thread, "stat"), []byte(") S ")) && !c.hasPendingCall()
		if !w.hasExpired {
			return false
		}
	}
	if len(p.command.socketTimeouts) == 0 || p.id == p.command.id || wakeThread(thread, isOnSocket) != nil {
		_ = unix.Tgkill(p.id, thread, unix.SIGSTOP) // it may have died
		_ = unix.Kill(p.id, unix.SIGCONT)
	}
	return true
}
