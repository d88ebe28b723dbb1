//go:build amd64 || arm64

package simos

// Starting a subprocess, waiting for it, and sending it signals.

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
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
	switch attr = cmp.Or(attr, new(os.ProcAttr)); {
	case len(attr.Files) > 3:
		return 0, p.refuse("extra files", "a process passes more than three files to the subprocess "+path.Base(name))
	case attr.Dir != "" && !p.state.Confined:
		return 0, p.refuse("subprocess folder", "a process of World.Go sets the folder of the subprocess "+path.Base(name))
	}
	child := k.Start(p.host, firstChild+len(k.processes), p.Link)
	child.parent, child.ending, root.descendants = p, make(chan struct{}, 1), append(root.descendants, child)
	child.program, child.state.Program, child.state.Confined = true, true, p.state.Confined
	child.state.ClockOffset, child.state.PreemptAtomics, child.state.VaryMapOrder = p.state.ClockOffset, p.state.PreemptAtomics, p.state.VaryMapOrder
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
		descriptor, err := syscall.Dup(int(file.Fd()))
		if err != nil {
			return err
		}
		p.state.Locals[streams[i]] = new(os.NewFile(uintptr(descriptor), (*streams[i]).Name()))
	}
	return nil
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
		syscalls.Store(c, 1, child.status)
	}
	return syscalls.Result{Value: uintptr(pid)}, true
}

// signalFrom delivers a signal that another process sends to a subprocess.
func (p *Process) signalFrom(sender *Process, signal syscall.Signal) syscalls.Result {
	switch caught := p.handles(signal) || p.Ignored(signal); {
	case p.state.Dead || p.state.Halted:
	case signal == syscall.SIGKILL, !caught && deadly&setOf(signal) != 0:
		p.status, p.state.Halted = uint32(signal), true
		p.Exit(nil, nil)
	case signal == syscall.SIGSTOP, !caught && stopping&setOf(signal) != 0:
		return sender.refuseCall("stop", "a process suspends its subprocess with a signal", syscall.ENOSYS)
	default:
		p.deliver(signal)
	}
	return syscalls.Result{}
}
