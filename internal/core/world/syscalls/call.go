// Package syscalls reads, changes and runs the Linux system calls that the runtime overlay
// intercepts.
package syscalls

import (
	"math/rand/v2"
	"syscall"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Call is an intercepted system call. Only the goroutine that made it may use it, since its
// arguments may point into that goroutine's stack.
type Call struct {
	hooks.SimSyscall
	texts [][]byte // keeps replaced arguments alive
}

// Result is what a system call returns.
type Result struct {
	Value uintptr
	Errno syscall.Errno
}

// Fail returns the result of a call that has failed.
func Fail(errno syscall.Errno) Result { return Result{^uintptr(0), errno} }

// Of converts the results of a function of package syscall.
func Of(value int, err error) Result {
	if err == nil {
		return Result{Value: uintptr(value)}
	}
	for cause := err; ; {
		switch e := cause.(type) {
		case syscall.Errno:
			return Fail(e)
		case interface{ Unwrap() error }:
			cause = e.Unwrap()
		default:
			return Fail(syscall.EIO)
		}
	}
}

// OK reports whether the call has succeeded.
func (r Result) OK() bool { return r.Errno == 0 }

// Int returns an argument of C's type int.
func (c *Call) Int(i int) int { return int(int32(c.Args[i])) }

// Set replaces an argument.
func (c *Call) Set(i, value int) { c.Args[i], c.OnStack[i] = uintptr(value), false }

// SetText replaces an argument by a C string.
func (c *Call) SetText(i int, text string) {
	bytes := append([]byte(text), 0)
	c.texts = append(c.texts, bytes)
	c.Args[i], c.OnStack[i] = uintptr(unsafe.Pointer(&bytes[0])), false
}

// pointer may lead into the stack, so its result must never be stored in the heap.
//
//go:nosplit
func (c *Call) pointer(i int) unsafe.Pointer {
	address := c.Args[i]
	if c.OnStack[i] {
		address = hooks.Runtime.StackTop() - address
	}
	return *(*unsafe.Pointer)(unsafe.Pointer(&address))
}

// Load copies the value that an argument points to.
func (c *Call) Load[T any](i int) T { return *(*T)(c.pointer(i)) }

// Store overwrites the value that an argument points to. T must hold no pointer.
func (c *Call) Store[T any](i int, value T) { *(*T)(c.pointer(i)) = value }

// Bytes copies the buffer that an argument points to.
func (c *Call) Bytes(i, length int) []byte {
	bytes := make([]byte, length)
	if length > 0 {
		copy(bytes, unsafe.Slice((*byte)(c.pointer(i)), length))
	}
	return bytes
}

// Fill copies data into the buffer of argument i, whose size is the next argument.
func (c *Call) Fill(i int, data []byte) int {
	if len(data) == 0 || c.Args[i+1] == 0 {
		return 0
	}
	return copy(unsafe.Slice((*byte)(c.pointer(i)), c.Args[i+1]), data)
}

// FillRandom is Fill with bytes that follow the seed, as math/rand does in a process.
func (c *Call) FillRandom(i int) Result {
	data := make([]byte, min(c.Args[i+1], 32<<20)) // Linux has such a limit too
	randomize(data)
	return Of(c.Fill(i, data), nil)
}

func randomize(data []byte) {
	for k := range data {
		data[k] = byte(rand.Uint32())
	}
}

// Text copies the C string that an argument points to.
func (c *Call) Text(i int) string {
	if c.Args[i] == 0 {
		return ""
	}
	start, length := c.pointer(i), 0
	for *(*byte)(unsafe.Add(start, length)) != 0 {
		length++
	}
	return string(c.Bytes(i, length))
}
