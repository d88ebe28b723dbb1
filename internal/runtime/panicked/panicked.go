// Package panicked says where a panic came from, in words that are the same in every run and on
// every machine: journals hold them.
package panicked

import (
	"fmt"
	"path"
	"path/filepath"
	"runtime"
	"strings"
)

// deepest is how many frames of the stack are looked at.
const deepest = 64

// Place is the file, line and function of the panic that is being recovered. It is called by the
// deferred function that recovers it.
func Place() string {
	var counters [deepest]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(0, counters[:])])
	for panicking := false; ; {
		frame, more := frames.Next()
		switch {
		case frame.Function == "runtime.gopanic":
			panicking = true
		case panicking && !strings.HasPrefix(frame.Function, "runtime."):
			return fmt.Sprintf("%s:%d (%s)", filepath.Base(frame.File), frame.Line, path.Base(frame.Function))
		}
		if !more {
			return "an unknown place"
		}
	}
}
