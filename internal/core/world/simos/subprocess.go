package simos

// Subprocesses that are Go programs of the test. They share the host, the disk and the injection
// points of the process that started them, and end with it, as in a container.

import (
	"path"
	"strings"
	"syscall"
)

// Command is the program that stands for a command of os/exec.
type Command struct {
	Image *Image
	Main  func()
	Args  []string // precede the caller's
	Env   []string // is added to the caller's
}

// family relates a process to its subprocesses.
type family struct {
	parent       *Process
	descendants  []*Process     // only the first process of a host has any
	ending       chan struct{}  // of a subprocess: it gets a value when the process is to be killed
	status       uint32         // as wait4 returns it
	group        int            // of a subprocess; 0 for that of the first process
	orphanSignal syscall.Signal // Pdeathsig
	streams      map[int]int    // the real descriptors behind 0, 1 and 2, where those are redirected
	reaped       bool
	ended        event
}

// descriptor returns the real descriptor for one that the process uses.
func (f *family) descriptor(number int) int {
	if real, redirected := f.streams[number]; redirected {
		return real
	}
	return number
}

func exitStatus(code int) uint32 { return uint32(code&0xff) << 8 }

// AddCommand lets a program stand for every command with that file name.
func (k *Kernel) AddCommand(name string, command Command) { k.commands[name] = command }

// CommandPath is exec.LookPath for the commands that a program stands for. Otherwise it returns "".
func (p *Process) CommandPath(name string) string {
	if _, known := p.kernel.commands[path.Base(name)]; !known || p == p.kernel.services {
		return ""
	} else if strings.Contains(name, "/") {
		return name
	}
	return "/usr/bin/" + name
}

// Exit is Link.Exit. The end of a subprocess concerns only its parent.
func (p *Process) Exit(failure error, report func()) {
	if p.parent == nil {
		p.Link.Exit(failure, report)
		return
	}
	if failure != nil {
		report()
	}
	select {
	case p.ending <- struct{}{}:
	default:
	}
}
