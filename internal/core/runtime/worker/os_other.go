//go:build !linux

package worker

import (
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
)

func dieWithParent(*exec.Cmd) (release func()) { return func() {} }

// debugged reports whether the binary was built for a debugger, without optimizations.
func debugged() bool {
	info, known := debug.ReadBuildInfo()
	return known && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-gcflags" && strings.Contains(s.Value, "-N")
	})
}
