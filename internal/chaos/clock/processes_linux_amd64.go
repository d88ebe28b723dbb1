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
	frozen      map[int]bool // by process group
	lastCPUTime int64
	// lastErr says why a process has not joined, which may only be that it has died. denied is such
	// an error for a process that lives on.
	lastErr, denied error
}

// process is one that has joined the clock.
type process struct {
	id       int
	memory   *os.File
	offsetAt int64
	waits    map[int]*wait // by thread: the last timed one
}

// Start calls start, which must start the command, and makes the command and its descendants follow
// the clock. A process can have only one filter, so Start takes its other rules too.
func (c *Clock) Start(command *exec.Cmd, start func() error, others ...seccomp.Rule) error {
	defer c.Busy()()
	rules := slices.Concat(c.waitRules(), others)
	// Before it reads the time, a new program or a forked child makes one of these calls. The C
	// libraries make the first two, and Go the last.
	for _, first := range []uint32{unix.SYS_SET_TID_ADDRESS, unix.SYS_SET_ROBUST_LIST, unix.SYS_SCHED_GETAFFINITY} {
		rules = append(rules, seccomp.Rule{Syscall: first, Handle: c.join})
	}
	supervisor, err := seccomp.Start(command, rules, start)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.supervisors = append(c.supervisors, supervisor)
	c.add(command.Process.Pid) // it is busy before it joins
	return nil
}

// Err returns an error if a process runs that cannot follow the clock.
func (c *Clock) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.denied
}

// Freeze tells the clock that a process group gets SIGSTOP, or SIGCONT. It must be called before
// the first, since the clock would otherwise continue the group.
func (c *Clock) Freeze(group int, isFrozen bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frozen == nil {
		c.frozen = map[int]bool{}
	}
	c.frozen[group] = isFrozen
}

func (c *Clock) add(id int) *process {
	if c.processes == nil {
		c.processes = map[int]*process{}
	}
	if c.processes[id] == nil {
		c.processes[id] = &process{id: id, waits: map[int]*wait{}}
	}
	return c.processes[id]
}

// join gives the clock to a process's first thread. After exec(2) that has new memory.
func (c *Clock) join(call *seccomp.Call) seccomp.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if processOf(call.Thread) != call.Thread {
		return seccomp.Continue
	}
	p := c.add(call.Thread)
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
	isPending := false
	c.supervisors = slices.DeleteFunc(c.supervisors, func(s *seccomp.Supervisor) bool {
		waits, hasEnded := s.State()
		isPending = isPending || waits
		return hasEnded
	})
	return !isPending && c.cpuTime() == before
}

// cpuTime sums that of the processes, and forgets those that have exited.
func (c *Clock) cpuTime() (nanoseconds int64) {
	for id, p := range c.processes {
		const schedulerClock = 2 // see clock_getcpuclockid(3)
		var used unix.Timespec
		if unix.ClockGettime(int32(^id<<3|schedulerClock), &used) != nil {
			_ = p.memory.Close() // it may be nil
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

// announce gives each process the new offset, and only then ends the waits that are due.
func (c *Clock) announce() {
	for _, p := range c.processes {
		if p.offsetAt != 0 {
			_ = p.setOffset(c.Skipped()) // it may have exited
		}
	}
	for _, p := range c.processes {
		for _, w := range p.waits {
			c.schedule(p, w)
		}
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
