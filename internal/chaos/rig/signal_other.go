//go:build !unix

package rig

import (
	"errors"
	"os/exec"
	"syscall"
)

// These signals do not exist here, so Open refuses to run.
const (
	sigStop syscall.Signal = -1
	sigCont syscall.Signal = -1
)

func setProcessGroup(*exec.Cmd) {}

func (p *Process) signal(syscall.Signal) error { return errors.ErrUnsupported }
