//go:build !linux

package netguard

import "github.com/fencepost-sim/fencepost/internal/chaos/seccomp"

// Rules returns none, since only Linux could enforce them.
func (Policy) Rules() []seccomp.Rule { return nil }
