package seccomp

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Available returns the reason why system calls cannot be answered here, or nil.
func Available() error { return available() }

// available tries the whole mechanism on a shell, since a container or an old kernel may lack any
// part of it.
var available = sync.OnceValue(func() error {
	var hasMemory atomic.Bool
	inspect := func(call *Call) Answer {
		if memory, err := call.Memory(); err == nil {
			hasMemory.Store(memory.Close() == nil)
		}
		return Continue
	}
	shell := exec.Command("sh", "-c", "cd /")
	if _, err := Start(shell, []Rule{{Syscall: unix.SYS_CHDIR, Handle: inspect}}, shell.Start); err != nil {
		return err
	}
	if shell.Wait() != nil || !hasMemory.Load() {
		return errors.New("this kernel or container does not pass system calls on for inspection")
	}
	return nil
})

// Supervisor answers the calls of one child and its descendants, until all have exited. If this
// process ends first, their calls fail, so nothing gets past.
type Supervisor struct {
	// Process is the ID of the command's own process, which start may have put below another.
	Process int
	rules   []Rule

	mu       sync.Mutex
	listener int // -1 once it is closed
}

// Start makes a command subject to the rules, and calls start, which must start it. After an error
// the command does not run.
func Start(command *exec.Cmd, rules []Rule, start func() error) (*Supervisor, error) {
	filter, err := compile(rules)
	if err != nil {
		return nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pair[0])
	theirs := os.NewFile(uintptr(pair[1]), "launcher")
	const firstExtraFile = 3
	descriptor := strconv.Itoa(firstExtraFile + len(command.ExtraFiles))
	command.ExtraFiles = append(command.ExtraFiles, theirs)
	command.Args = append([]string{launcherName, descriptor, filter, command.Path}, command.Args...)
	command.Path = "/proc/self/exe"
	if err := errors.Join(start(), theirs.Close()); err != nil {
		return nil, err
	}
	listener, process, err := receiveListener(pair[0])
	if err != nil {
		_ = command.Wait() // the launcher exits, or its context has killed it
		return nil, err
	}
	s := &Supervisor{Process: process, rules: rules, listener: listener}
	go s.serve(listener)
	return s, nil
}

func receiveListener(socket int) (listener, process int, err error) {
	text, control := make([]byte, 512), make([]byte, unix.CmsgSpace(4))
	n, controlSize, _, _, err := unix.Recvmsg(socket, text, control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:controlSize])
	if err != nil || len(messages) == 0 {
		return 0, 0, fmt.Errorf("seccomp: %s", text[:n])
	}
	descriptors, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return 0, 0, err
	}
	process, err = strconv.Atoi(string(text[:n]))
	return descriptors[0], process, err
}

// State reports whether a call waits for its answer, and whether all processes have exited.
func (s *Supervisor) State() (isPending, hasEnded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener < 0 {
		return false, true
	}
	// POLLIN is a call that has not been received, and POLLOUT one that has not been answered.
	ready := []unix.PollFd{{Fd: int32(s.listener), Events: unix.POLLIN | unix.POLLOUT}}
	_, err := unix.Poll(ready, 0)
	return err != nil || ready[0].Revents != 0, false
}

// notification is struct seccomp_notif, and response is struct seccomp_notif_resp.
type (
	notification struct {
		id         uint64
		thread, _  uint32
		syscall, _ uint32
		_          uint64 // the instruction pointer
		args       [6]uint64
	}
	response struct {
		id    uint64
		value int64
		errno int32
		flags uint32
	}
)

func (s *Supervisor) serve(listener int) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = unix.Close(listener)
		s.listener = -1
	}()
	// From Linux 6.6 on, this hands the CPU straight from a caller to the supervisor and back.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(ready, -1)
		// A signal may also interrupt the wait for the listener's lock, which shows as POLLERR.
		if errors.Is(err, unix.EINTR) || ready[0].Revents == unix.POLLERR {
			continue
		}
		if err != nil || ready[0].Revents&unix.POLLIN == 0 {
			return
		}
		var n notification
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) != nil {
			continue // the caller has died, or got a signal
		}
		reply := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		call := &Call{Thread: int(n.thread), Syscall: n.syscall, Args: n.args, listener: listener, id: n.id}
		if answer := s.answer(call); answer.isFinal {
			reply = response{id: n.id, value: answer.value, errno: -int32(answer.errno)}
		}
		if errors.Is(ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply)), unix.EINVAL) {
			return // a kernel before 5.5
		}
	}
}

func (s *Supervisor) answer(call *Call) Answer {
	for _, rule := range s.rules {
		if rule.Syscall != call.Syscall || slices.ContainsFunc(rule.When, func(c Condition) bool { return !c.holds(call) }) {
			continue
		}
		if answer := rule.Handle(call); answer.isFinal {
			return answer
		}
	}
	return Continue
}

// Replace makes a descriptor of the caller a copy of one of ours, which gets its flags. That needs
// Linux 5.9.
func (c *Call) Replace(theirs, ours int) error {
	info, err := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", c.Thread, theirs))
	if err != nil {
		return err
	}
	var position, flags uint32
	if _, err := fmt.Sscanf(string(info), "pos: %d\nflags: %o", &position, &flags); err != nil {
		return err
	}
	if err := unix.SetNonblock(ours, flags&unix.O_NONBLOCK != 0); err != nil {
		return err
	}
	request := struct { // struct seccomp_notif_addfd
		id                              uint64
		flags, source, target, newFlags uint32
	}{c.id, unix.SECCOMP_ADDFD_FLAG_SETFD, uint32(ours), uint32(theirs), flags & unix.O_CLOEXEC}
	return ioctl(c.listener, unix.SECCOMP_IOCTL_NOTIF_ADDFD, unsafe.Pointer(&request))
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}
