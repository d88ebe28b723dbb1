// Package seccomp lets this process answer chosen system calls of a child and its descendants. It
// works for a program in any language, also a static one, and needs Linux 5.5 but no privilege.
//
// A filter makes each chosen call wait for its [Rule]'s handler, which may read and change the
// caller's memory. That guards against mistakes, and is no sandbox.
package seccomp

import (
	"fmt"
	"os"
	"syscall"
)

// Rule chooses the calls with a number for which all conditions hold. If several choose a call,
// each handles it in turn, until one ends it.
type Rule struct {
	Syscall uint32
	When    []Condition
	Handle  func(*Call) Answer
}

// Condition compares some bits of the lower half of an argument with a value.
type Condition struct {
	argument, mask, value uint32
	isNegated             bool
}

// Is holds if the masked argument has the value. Arguments count from 0.
func Is(argument int, mask, value uint32) Condition {
	return Condition{argument: uint32(argument), mask: mask, value: value}
}

// IsNot holds unless the argument has the value.
func IsNot(argument int, value uint32) Condition {
	return Condition{argument: uint32(argument), mask: ^uint32(0), value: value, isNegated: true}
}

func (c Condition) holds(call *Call) bool {
	return (uint32(call.Args[c.argument])&c.mask == c.value) != c.isNegated
}

// Call is a system call that waits for its answer.
type Call struct {
	Thread  int
	Syscall uint32
	Args    [6]uint64

	listener int
	id       uint64 // of its notification
}

// Memory opens the memory of the caller. That fails if it has become another user.
func (c *Call) Memory() (*os.File, error) {
	return os.OpenFile(fmt.Sprintf("/proc/%d/mem", c.Thread), os.O_RDWR, 0)
}

// Answer says what becomes of a call. The zero value lets the kernel run it.
type Answer struct {
	isFinal bool
	errno   syscall.Errno
	value   int64
}

// Continue lets the kernel run the call.
var Continue Answer

// Return ends the call without running it. It fails with errno, or returns 0 if that is 0.
func Return(errno syscall.Errno) Answer { return Answer{isFinal: true, errno: errno} }

// ReturnValue ends the call without running it, with a result.
func ReturnValue(value int64) Answer { return Answer{isFinal: true, value: value} }
