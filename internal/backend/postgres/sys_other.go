//go:build !linux

package postgres

// The package compiles everywhere, so that locate can explain that it needs Linux.

import (
	"errors"
	"os/exec"
)

func unprivileged(*exec.Cmd) {}
func freeOnExit(int) error   { return errors.ErrUnsupported }
