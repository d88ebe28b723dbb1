//go:build amd64 || arm64

package simos

// Starting a subprocess, waiting for it, and sending it signals.

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// firstChild is added to the number of a subprocess, so that its PID is not that of a later life.
const firstChild = 50_000

func (p *Process) root() *Process {
	for p.parent != nil {
		p = p.parent
	}
	return p
}

// Spawn is os.StartProcess for a name that CommandPath knows.
func (p *Process) Spawn(name string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	k, root, command := p.kernel, p.root(), p.kernel.commands[path.Base(name)]
	attr = cmp.Or(attr, new(os.ProcAttr))
	sys := *cmp.Or(attr.Sys, new(syscall.SysProcAttr))
	switch simulated := (syscall.SysProcAttr{Setsid: sys.Setsid, Setpgid: sys.Setpgid, Pgid: sys.Pgid, Pdeathsig: sys.Pdeathsig}); {
	case !reflect.DeepEqual(sys, simulated):
		return 0, p.refuse("SysProcAttr", "a process sets a SysProcAttr other than Setsid, Setpgid, Pgid or Pdeathsig for the subprocess "+path.Base(name))
	case len(attr.Files) > 3:
		return 0, p.refuse("extra files", "a process passes more than three files to the subprocess "+path.Base(name))
	case attr.Dir != "" && !p.state.Confined:
		return 0, p.refuse("subprocess folder", "a process of World.Go sets the folder of the subprocess "+path.Base(name))
	}
	child := k.Start(p.host, firstChild+len(k.processes), p.Link)
	child.parent, child.ending, root.descendants = p, make(chan struct{}, 1), append(root.descendants, child)
	child.program, child.state.Program, child.state.Confined = true, true, p.state.Confined
	child.state.ClockOffset, child.state.PreemptAtomics, child.state.VaryMapOrder = p.state.ClockOffset, p.state.PreemptAtomics, p.state.VaryMapOrder
	if child.group, child.orphanSignal, child.streams = p.group, sys.Pdeathsig, map[int]int{}; sys.Setpgid || sys.Setsid {
		child.group = cmp.Or(sys.Pgid, child.PID())
	}
	child.files.Inherit(p.files)
	if child.Run(func() { err = child.inherit(attr) }); err != nil {
		child.Kill()
		return 0, err
	}
	inherited := attr.Env
	if inherited == nil {
		inherited = os.Environ()
	}
	first := min(1, len(argv))
	args, env := slices.Concat(argv[:first], command.Args, argv[first:]), slices.Concat(inherited, command.Env)
	p.Note("starts the subprocess " + path.Base(name))
	if len(argv) > 1 { // output, unlike a note, is redacted, and may differ between runs
		p.Print("+ " + strings.Join(strings.Fields(strings.Join(argv, " ")), " ") + "\n")
	}
	child.Run(func() {
		go child.Main(func() {
			child.setZone(env)
			child.Boot(command.Image, args, env)
			command.Main()
			child.died(hooks.SimDeath{})
			child.halt()
		})
	})
	Detached(func() { go child.awaitEnd(path.Base(name)) })
	return child.PID(), nil
}

// inherit runs in the subprocess. A stream that is the test's own stays in the timeline.
func (p *Process) inherit(attr *os.ProcAttr) error {
	if attr.Dir != "" {
		if err := syscall.Chdir(attr.Dir); err != nil {
			return err
		}
	}
	streams := []**os.File{&os.Stdin, &os.Stdout, &os.Stderr}
	for i, file := range attr.Files {
		if file == nil || file == os.Stdin || file == os.Stdout || file == os.Stderr {
			continue
		}
		descriptor, err := syscall.Dup(p.parent.descriptor(int(file.Fd())))
		if err != nil {
			return err
		}
		p.state.Locals[streams[i]] = new(os.NewFile(uintptr(descriptor), (*streams[i]).Name()))
		p.streams[i] = descriptor
	}
	return nil
}

// streamPaths has the names of descriptors 0, 1 and 2, in turns.
var streamPaths = strings.Fields(`/dev/stdin /dev/stdout /dev/stderr /dev/fd/0 /dev/fd/1 /dev/fd/2
	/proc/self/fd/0 /proc/self/fd/1 /proc/self/fd/2`)

// redirectStreams rewrites a call of a subprocess that names a standard stream by number or path.
func (p *Process) redirectStreams(c *syscalls.Call) {
	switch c.Trap {
	case syscall.SYS_OPENAT:
		if real, redirected := p.streams[slices.Index(streamPaths, c.Text(1))%3]; redirected {
			c.Trap = syscall.SYS_DUP
			c.Set(0, real)
		}
	case syscall.SYS_CLOSE:
		for stream := range p.streams {
			if p.streams[stream] == c.Int(0) {
				p.streams[stream] = -1 // the number may be reused
			}
		}
	case syscall.SYS_READ, syscall.SYS_READV, syscall.SYS_WRITE, syscall.SYS_WRITEV, syscall.SYS_LSEEK, syscall.SYS_FSTAT, syscall.SYS_DUP:
		c.Set(0, p.descriptor(c.Int(0)))
	}
}

// BrokenPipe is called after each EPIPE of an os.File. It raises SIGPIPE in a subprocess, which
// ends a Go program only for standard output or error.
func (p *Process) BrokenPipe(number int) (simulated bool) {
	real := p.descriptor(number)
	if p.parent == nil {
		return false
	}
	if !p.handles(syscall.SIGPIPE) && !p.Ignored(syscall.SIGPIPE) && (real == p.descriptor(1) || real == p.descriptor(2)) {
		p.dieOf(syscall.SIGPIPE)
	}
	p.deliver(syscall.SIGPIPE)
	return true
}

// awaitEnd runs outside any process, since a goroutine cannot destroy its own.
func (p *Process) awaitEnd(name string) {
	<-p.ending
	if p.state.Dead {
		return
	}
	status := syscall.WaitStatus(p.status)
	outcome := fmt.Sprint("exits with status ", status.ExitStatus())
	if status.Signaled() {
		outcome = fmt.Sprint("ends by the signal: ", status.Signal())
	}
	p.Note("its subprocess " + name + " " + outcome)
	p.Kill()
	p.ended.signal()
	p.parent.deliver(syscall.SIGCHLD)
	for _, child := range p.root().descendants {
		if child.parent == p && child.orphanSignal != 0 {
			child.signalFrom(p, child.orphanSignal)
		}
	}
}

func (p *Process) processGroup() int { return cmp.Or(p.group, p.root().PID()) }

// relative is subprocess, and also finds the first process of the host.
func (p *Process) relative(pid int) *Process {
	if root := p.root(); root.PID() == pid {
		return root
	}
	return p.subprocess(pid)
}

// subprocess returns a subprocess on the host that nobody has waited for, or nil.
func (p *Process) subprocess(pid int) *Process {
	for _, child := range p.root().descendants {
		if child.PID() == pid && !child.reaped {
			return child
		}
	}
	return nil
}

// wait serves waitid and wait4 for one subprocess. Of waitid it has what package os needs.
func (p *Process) wait(c *syscalls.Call) (_ syscalls.Result, known bool) {
	pid, options := c.Int(0), c.Int(2)
	if c.Trap == syscall.SYS_WAITID {
		pid, options = c.Int(1), c.Int(3)
	}
	child := p.subprocess(pid)
	if child == nil || child.parent != p {
		return syscalls.Fail(syscall.ECHILD), pid >= firstPID
	}
	for !child.state.Dead {
		if options&syscall.WNOHANG != 0 {
			return syscalls.Result{}, true
		}
		child.ended.wait(p.kernel, time.Time{})
	}
	if c.Trap == syscall.SYS_WAITID {
		return syscalls.Result{}, true
	}
	if child.reaped = true; c.Args[1] != 0 {
		c.Store(1, child.status)
	}
	return syscalls.Result{Value: uintptr(pid)}, true
}

// signalFrom delivers a signal that another process of the host sends.
func (p *Process) signalFrom(sender *Process, signal syscall.Signal) syscalls.Result {
	switch caught := p.handles(signal) || p.Ignored(signal); {
	case p.state.Dead || p.state.Halted:
	case signal == syscall.SIGKILL, !caught && deadly&setOf(signal) != 0:
		p.status, p.state.Halted = uint32(signal), true
		p.Exit(fmt.Errorf("signal: %v", signal), func() {})
	case signal == syscall.SIGSTOP, !caught && stopping&setOf(signal) != 0:
		return sender.refuseCall("stop", "a process suspends another with a signal", syscall.ENOSYS)
	default:
		p.deliver(signal)
	}
	return syscalls.Result{}
}
