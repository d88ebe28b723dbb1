//go:build unix

package rig

import (
	"os/exec"
	"syscall"
)

const (
	sigStop = syscall.SIGSTOP
	sigCont = syscall.SIGCONT
)

// setProcessGroup gives the process its own group, so that its children get the same signals and a
// terminal's Ctrl-C does not reach it.
func setProcessGroup(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func (p *Process) signal(s syscall.Signal) error { return syscall.Kill(-p.Cmd.Process.Pid, s) }
