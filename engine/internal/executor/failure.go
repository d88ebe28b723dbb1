package executor

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
)

// guard calls the handler, and describes how it failed.
func guard(handler func() error) (failure *lifecycle.Failure) {
	defer func() {
		if value := recover(); value != nil {
			host.Rethrow(value)
			failure = &lifecycle.Failure{
				Code: lifecycle.CodeHandlerError, Name: "panic", Message: process.Describe(value), Stack: panicStack(),
			}
		}
	}()
	err := handler()
	if err == nil {
		return nil
	}
	advice, cause := adviceOf(err)
	return &lifecycle.Failure{
		Code: lifecycle.CodeHandlerError, Name: fmt.Sprintf("%T", cause), Message: process.Describe(cause), Advice: advice,
	}
}

// WithAdvice wraps a handler's error with the handler's retry advice.
func WithAdvice(err error, advice lifecycle.Advice) error { return &advisedError{err, advice} }

// WithGuardRecord sets Advice.Guarded if err is a snooze, and returns any other error unchanged.
func WithGuardRecord(err error) error {
	advice, cause := adviceOf(err)
	if !advice.Snooze {
		return err
	}
	advice.Guarded = true
	return WithAdvice(cause, advice)
}

type advisedError struct {
	error
	advice lifecycle.Advice
}

func (e *advisedError) Unwrap() error { return e.error }

// adviceOf returns the error's retry advice. It also strips an outer advisedError, since the
// failure is named after the error's type.
func adviceOf(err error) (advice lifecycle.Advice, cause error) {
	cause = err
	defer func() { host.Rethrow(recover()) }() // a user's Unwrap or As may panic
	if advised, ok := errors.AsType[*advisedError](err); ok {
		advice = advised.advice
	}
	if advised, ok := err.(*advisedError); ok {
		cause = advised.error
	}
	return advice, cause
}

const maxFrames = 64

// panicStack lists package, file and line of each frame from the current panic down to guard. It is
// stored, and equal runs must store equal documents. So it omits what differs between runs,
// machines or builds: addresses, goroutine numbers, folders and the names of closures.
func panicStack() string {
	var counters [maxFrames]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(0, counters[:])])
	var b strings.Builder
	var frame runtime.Frame
	for inside, more := false, true; more; {
		frame, more = frames.Next()
		switch {
		case frame.Function == "runtime.gopanic":
			inside = true
			b.Reset() // of nested panics, keep the first
		case strings.HasSuffix(frame.Function, "/engine/internal/executor.guard"):
			return b.String()
		case inside:
			fmt.Fprintf(&b, "%s/%s:%d\n", packageOf(frame.Function), filepath.Base(frame.File), frame.Line)
		}
	}
	return b.String()
}

// packageOf returns the import path in a function's name.
func packageOf(function string) string {
	last := strings.LastIndexByte(function, '/') + 1
	name, _, _ := strings.Cut(function[last:], ".")
	return function[:last] + name
}
