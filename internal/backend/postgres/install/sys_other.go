//go:build !linux

package install

// The package compiles everywhere, so that Locate can explain that it needs Linux.

import (
	"errors"
	"os/exec"
)

func unprivileged(*exec.Cmd) {}

func freeOnExit(int) error { return errors.ErrUnsupported }
