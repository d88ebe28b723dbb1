//go:build !linux || !amd64

package clock

import (
	"errors"
	"net"
	"os/exec"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// Available returns the reason why no process can follow a clock here.
func Available() error { return errors.New("that needs Linux on x86-64") }

type machine struct{}

// Start fails.
func (*Clock) Start(*exec.Cmd, func() error, ...seccomp.Rule) error { return Available() }

// Freeze does nothing.
func (*Clock) Freeze(*exec.Cmd, bool) {}

// Err returns nil.
func (*Clock) Err() error { return nil }

func (*Clock) isIdle() bool     { return false }
func (*Clock) findSocketWaits() {}
func (*Clock) announce(func())  {}

func hasUnreadBytes(net.Conn) bool { return false }
