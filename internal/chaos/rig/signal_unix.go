//go:build unix

package rig

import (
	"os/exec"
	"syscall"
)

// setProcessGroup gives the process its own group, so that a terminal's Ctrl-C does not reach it.
func setProcessGroup(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
