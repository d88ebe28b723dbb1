package clock

// The processes that follow a clock: how they join it, and whether they are idle.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// Available returns the reason why no process can follow a clock here, or nil.
func Available() error { return available() }

var available = sync.OnceValue(func() error {
	if err := seccomp.Available(); err != nil {
		return err
	}
	c := &Clock{}
	shell := exec.Command("sh", "-c", ":")
	if err := c.Start(shell, shell.Start); err != nil {
		return err
	}
	err := shell.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.lastErr, err)
})

// machine is the state of a clock's processes. The clock's lock guards it.
type machine struct {
	supervisors []*seccomp.Supervisor
	processes   map[int]*process
	lastCPUTime int64
	// lastErr says why a process has not joined, which may only be that it has died. denied is such
	// an error for a process that lives on.
	lastErr, denied error
}

// command is what the processes of one Start share.
type command struct {
	id             int // of its exec.Cmd's process
	isFrozen       bool
	socketTimeouts map[socketOption]time.Duration
}

// process is one that has joined the clock.
type process struct {
	id       int
	handle   *os.Process // which signals no other process that gets the ID
	command  *command
	memory   *os.File
	offsetAt int64
	waits    map[int]*wait // by thread: the last timed one
	alarm    alarm
}

// Start calls start, which must start the command, and makes the command and its descendants follow
// the clock. A process can have only one filter, so Start takes its other rules too.
func (c *Clock) Start(cmd *exec.Cmd, start func() error, others ...seccomp.Rule) error {
	defer c.Busy()()
	started := &command{socketTimeouts: map[socketOption]time.Duration{}}
	rules := slices.Concat(c.waitRules(), c.alarmRules(), c.socketRules(), others)
	// Before it reads the time, a new program or a forked child makes one of these calls. The C
	// libraries make the first two, and Go the last.
	join := func(call *seccomp.Call) seccomp.Answer { return c.join(call, started) }
	for _, first := range []uint32{unix.SYS_SET_TID_ADDRESS, unix.SYS_SET_ROBUST_LIST, unix.SYS_SCHED_GETAFFINITY} {
		rules = append(rules, seccomp.Rule{Syscall: first, Handle: join})
	}
	supervisor, err := seccomp.Start(cmd, rules, func() error {
		err := start()
		if err == nil {
			started.id = cmd.Process.Pid
		}
		return err
	})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.supervisors = append(c.supervisors, supervisor)
	c.add(supervisor.Process, started) // it is busy before it joins
	return nil
}

// Err returns an error if a process runs that cannot follow the clock.
func (c *Clock) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.denied
}

// Freeze tells the clock that the processes of a command get SIGSTOP, or SIGCONT. It must be called
// before the first, since the clock would otherwise continue them.
func (c *Clock) Freeze(cmd *exec.Cmd, isFrozen bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.processes {
		if p.command.id == cmd.Process.Pid {
			p.command.isFrozen = isFrozen
		}
	}
}

func (c *Clock) add(id int, of *command) *process {
	if c.processes == nil {
		c.processes = map[int]*process{}
	}
	if c.processes[id] == nil {
		handle, _ := os.FindProcess(id) // that never fails on Linux
		c.processes[id] = &process{id: id, handle: handle, command: of, waits: map[int]*wait{}}
	}
	return c.processes[id]
}

// join gives the clock to a process's first thread. After exec(2) that has new memory.
func (c *Clock) join(call *seccomp.Call, of *command) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if processOf(call.Thread) != call.Thread {
		return seccomp.Continue
	}
	p := c.add(call.Thread, of)
	memory, err := call.Memory()
	if err == nil {
		_ = p.memory.Close() // it may be nil
		p.memory = memory
		err = p.patch(c.Skipped())
	}
	c.lastErr = cmp.Or(err, c.lastErr)
	if errors.Is(err, fs.ErrPermission) {
		c.denied = err
	}
	return seccomp.Continue
}

// processOf returns the ID of a thread's process, or 0 if it has exited.
func processOf(thread int) (id int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread))
	_, rest, _ := strings.Cut(string(status), "Tgid:")
	_, _ = fmt.Sscan(rest, &id)
	return id
}

// isIdle reports whether every thread waits. The threads are read one by one, so that holds only if
// no process has used the CPU meanwhile.
func (c *Clock) isIdle() bool {
	before := c.cpuTime()
	if before != c.lastCPUTime { // which saves reading the threads of processes that are at work
		c.lastCPUTime = before
		return false
	}
	for _, p := range c.processes {
		if p.isRunning() {
			return false
		}
	}
	return !c.hasPendingCall() && c.cpuTime() == before
}

// hasPendingCall reports whether a thread waits for a supervisor, and forgets those that have
// ended.
func (c *Clock) hasPendingCall() (isPending bool) {
	c.supervisors = slices.DeleteFunc(c.supervisors, func(s *seccomp.Supervisor) bool {
		waits, hasEnded := s.State()
		isPending = isPending || waits
		return hasEnded
	})
	return isPending
}

// cpuTime sums that of the processes, and forgets those that have exited.
func (c *Clock) cpuTime() (nanoseconds int64) {
	for id, p := range c.processes {
		const schedulerClock = 2 // see clock_getcpuclockid(3)
		var used unix.Timespec
		if unix.ClockGettime(int32(^id<<3|schedulerClock), &used) != nil {
			_ = p.memory.Close() // it may be nil
			c.arm(p, 0, 0)
			_ = p.handle.Release()
			delete(c.processes, id)
		}
		nanoseconds += used.Nano()
	}
	return nanoseconds
}

// isRunning reports whether a thread runs, or waits for a CPU or a disk.
func (p *process) isRunning() bool {
	folder, err := os.Open("/proc/" + strconv.Itoa(p.id) + "/task")
	if err != nil {
		return true // it has just exited
	}
	defer folder.Close()
	threads, _ := folder.Readdirnames(0) // likewise
	buffer := make([]byte, 128)
	for _, thread := range threads {
		stat := readShort(int(folder.Fd()), thread+"/stat", buffer)
		if at := bytes.LastIndexByte(stat, ')') + 2; at >= len(stat) || stat[at] == 'R' || stat[at] == 'D' {
			return true
		}
	}
	return false
}

// readShort returns the start of a file, or nothing. A skip reads a hundred of them, for which
// os.ReadFile makes twice the system calls.
func readShort(folder int, name string, buffer []byte) []byte {
	file, err := unix.Openat(folder, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(file)
	n, _ := unix.Read(file, buffer)
	return buffer[:max(0, n)]
}

// readThread returns the start of a thread's file in /proc.
func (p *process) readThread(thread int, name string) []byte {
	return readShort(unix.AT_FDCWD, fmt.Sprintf("/proc/%d/task/%d/%s", p.id, thread, name), make([]byte, 160))
}

// announce gives each process the new offset, calls answer, and only then ends the waits that are
// due.
func (c *Clock) announce(answer func()) {
	for _, p := range c.processes {
		if p.offsetAt != 0 {
			_ = p.setOffset(c.Skipped()) // it may have exited
		}
	}
	answer()
	for _, p := range c.processes {
		for _, w := range p.waits {
			c.schedule(p, w)
		}
		c.ring(p)
	}
}

func hasUnreadBytes(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	unread := 0
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }) // a closed one has none
	}
	return unread > 0
}
