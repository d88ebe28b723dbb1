// Package panicked reports the source location of a panic. Journals record it, so the text is the
// same in every run and on every machine.
package panicked

import (
	"fmt"
	"path"
	"path/filepath"
	"runtime"
	"strings"
)

const maxFrames = 64

// Place returns the file, line and function of the current panic. Call it from the deferred
// function that recovers.
func Place() string {
	var counters [maxFrames]uintptr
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
