package clock

// The kernel would send SIGALRM by the real clock, so the clock keeps a process's ITIMER_REAL in
// its place. Like the kernel's, that timer survives exec(2), and a forked child has none.

import (
	"encoding/binary"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// alarm is the timer of alarm(2) and setitimer(2).
type alarm struct {
	deadline time.Time // zero unless it is armed
	interval time.Duration
	timer    *time.Timer
}

func (c *Clock) alarmRules() []seccomp.Rule {
	isReal := []seccomp.Condition{seccomp.Is(0, ^uint32(0), uint32(unix.ItimerReal))}
	return []seccomp.Rule{
		{Syscall: unix.SYS_ALARM, Handle: c.handleAlarm},
		{Syscall: unix.SYS_SETITIMER, When: isReal, Handle: c.handleAlarm},
		{Syscall: unix.SYS_GETITIMER, When: isReal, Handle: c.handleAlarm},
	}
}

func (c *Clock) handleAlarm(call *seccomp.Call) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.owner(call.Thread)
	if p == nil || p.memory == nil {
		return seccomp.Continue
	}
	var left time.Duration
	if !p.alarm.deadline.IsZero() {
		left = max(p.alarm.deadline.Sub(c.Now()), time.Microsecond)
	}
	old := unix.Itimerval{Interval: unix.NsecToTimeval(int64(p.alarm.interval)), Value: unix.NsecToTimeval(int64(left))}
	switch call.Syscall {
	case unix.SYS_GETITIMER:
		return p.reportAlarm(old, call.Args[1])
	case unix.SYS_ALARM:
		c.arm(p, time.Duration(uint32(call.Args[0]))*time.Second, 0)
		if left > 0 {
			left = max(left.Round(time.Second), time.Second)
		}
		return seccomp.ReturnValue(int64(left / time.Second))
	}
	var next unix.Itimerval
	if call.Args[1] != 0 {
		if _, err := p.memory.ReadAt(unsafe.Slice((*byte)(unsafe.Pointer(&next)), unsafe.Sizeof(next)), int64(call.Args[1])); err != nil {
			return seccomp.Return(unix.EFAULT)
		}
	}
	first, isFirstValid := spanOf(next.Value)
	interval, isIntervalValid := spanOf(next.Interval)
	if !isFirstValid || !isIntervalValid {
		return seccomp.Return(unix.EINVAL)
	}
	c.arm(p, first, interval)
	return p.reportAlarm(old, call.Args[2])
}

// spanOf cuts a value that is as good as endless.
func spanOf(value unix.Timeval) (_ time.Duration, isValid bool) {
	const endless = 1 << 32
	isValid = value.Sec >= 0 && value.Usec >= 0 && value.Usec < 1e6
	return time.Duration(min(value.Sec, endless))*time.Second + time.Duration(value.Usec)*time.Microsecond, isValid
}

// reportAlarm writes a timer's value to an address, unless that is 0.
func (p *process) reportAlarm(value unix.Itimerval, at uint64) seccomp.Answer {
	if at == 0 {
		return seccomp.Return(0)
	}
	raw, _ := binary.Append(nil, binary.NativeEndian, value) // it has a fixed size
	if _, err := p.memory.WriteAt(raw, int64(at)); err != nil {
		return seccomp.Return(unix.EFAULT)
	}
	return seccomp.Return(0)
}

// arm sets the alarm. A first span of zero disarms it.
func (c *Clock) arm(p *process, first, interval time.Duration) {
	if p.alarm.timer != nil {
		p.alarm.timer.Stop()
	}
	p.alarm = alarm{}
	if first == 0 {
		return
	}
	p.alarm = alarm{deadline: c.Now().Add(first), interval: interval}
	p.alarm.timer = time.AfterFunc(first, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ring(p)
	})
}

// ring sends SIGALRM if the alarm is due, and otherwise waits for the rest.
func (c *Clock) ring(p *process) {
	if p.alarm.deadline.IsZero() {
		return
	}
	if left := p.alarm.deadline.Sub(c.Now()); left > 0 {
		p.alarm.timer.Reset(left)
		return
	}
	if p.handle.Signal(unix.SIGALRM) != nil { // it has exited
		c.arm(p, 0, 0)
		return
	}
	c.arm(p, p.alarm.interval, p.alarm.interval)
}
