package simos

// A library that passes a test's panic on is not its cause.

import (
	"reflect"
	"runtime"
	"slices"
)

// testPanic is the last panic that has begun in a test's own code.
type testPanic struct {
	value any
	stack []uintptr
}

// note is hooks.SimProcess.Panicking.
func (t *testPanic) note(value any) {
	stack := make([]uintptr, 64)
	stack = stack[:runtime.Callers(1, stack)] // a signal may have left the frame pointer unreliable
	stack = firstPanic(stack)
	if lines := Sources(stack); len(lines) > 0 && lines[0].InTest && reflect.ValueOf(value).Comparable() {
		t.value, t.stack = value, stack
	}
}

// origin returns the stack at which a panic has begun. A deferred call may have passed it on, or a
// panic statement may have raised it again after it was recovered.
func (t *testPanic) origin(value any, stack []uintptr) []uintptr {
	stack = firstPanic(stack)
	if t.stack == nil || t.value != value || len(stack) < 2 {
		return stack
	}
	if caller, _ := runtime.CallersFrames(stack[1:]).Next(); !ofUser(caller) { // a new accident of that kind
		return stack
	}
	return t.stack
}

// firstPanic returns a stack from its oldest call of panic on.
func firstPanic(stack []uintptr) []uintptr {
	for i, pc := range slices.Backward(stack) {
		if f := runtime.FuncForPC(pc - 1); f != nil && f.Name() == "runtime.gopanic" {
			return stack[i:]
		}
	}
	return stack
}
