//go:build !linux

package seccomp

import (
	"errors"
	"os/exec"
)

// Available returns the reason why system calls cannot be answered here.
func Available() error { return errors.New("that needs Linux") }

// Supervisor answers the calls of one child and its descendants.
type Supervisor struct{}

// Start fails.
func Start(*exec.Cmd, []Rule, func() error) (*Supervisor, error) { return nil, Available() }

// State reports whether a call waits for its answer, and whether all processes have exited.
func (*Supervisor) State() (isPending, hasEnded bool) { return false, true }
