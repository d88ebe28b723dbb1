//go:build !unix

package player

import (
	"errors"
	"os/exec"
	"syscall"
)

// These signals do not exist here, so start refuses to run.
const (
	sigStop syscall.Signal = -1
	sigCont syscall.Signal = -1
)

func setProcessGroup(*exec.Cmd) {}

func (l *incarnation) signal(syscall.Signal) error { return errors.ErrUnsupported }
