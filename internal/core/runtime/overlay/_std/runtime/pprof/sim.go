package pprof

// The profile goroutineleak of a simulated process.

import (
	"fmt"
	"internal/profilerecord"
	"io"
	"runtime"
	"unsafe"
)

// simLeakCount returns what Profile.Count reports in a process: the size of its last profile.
func simLeakCount() int {
	if count := runtime.SimVariable("goroutineleak"); count != nil {
		return int(*count)
	}
	return runtime_goroutineleakcount()
}

// simWriteLeaks searches on another goroutine, since the stack of the one that searches is no root.
func simWriteLeaks(w io.Writer, debug int) error {
	found := make(chan []runtime.SimGoroutine)
	go func() { found <- runtime.SimLeaked() }()
	leaked := <-found
	*runtime.SimVariable("goroutineleak") = int64(len(leaked))
	if debug >= 2 {
		return simWriteStacks(w, leaked)
	}
	profile := &runtimeProfile{labels: make([]unsafe.Pointer, len(leaked))}
	for _, g := range leaked {
		profile.stk = append(profile.stk, profilerecord.StackRecord{Stack: g.Stack})
	}
	return printCountProfile(w, debug, "goroutineleak", profile)
}

func simWriteStacks(w io.Writer, leaked []runtime.SimGoroutine) error {
	var text []byte
	for _, g := range leaked {
		text = fmt.Appendf(text, "goroutine %d [%s (leaked)]:\n", g.ID, g.Wait)
		frames := runtime.CallersFrames(g.Stack)
		for more := len(g.Stack) > 0; more; {
			var frame runtime.Frame
			frame, more = frames.Next()
			text = fmt.Appendf(text, "%s(...)\n\t%s:%d\n", frame.Function, frame.File, frame.Line)
		}
		text = append(text, '\n')
	}
	_, err := w.Write(text)
	return err
}
