//go:build amd64 || arm64

package syscalls

import (
	"syscall"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Constants that package syscall lacks, and that are the same on every architecture.
const (
	Openat2, Faccessat2, Fchmodat2 = 437, 439, 452
	PidfdSendSignal, PidfdOpen     = 424, 434

	CurrentFolder = -100   // AT_FDCWD
	NoFollow      = 0x100  // AT_SYMLINK_NOFOLLOW
	Follow        = 0x400  // AT_SYMLINK_FOLLOW
	RemoveFolder  = 0x200  // AT_REMOVEDIR
	EmptyPath     = 0x1000 // AT_EMPTY_PATH
)

// New returns the call in the form that every architecture has, such as openat for open.
func New(intercepted hooks.SimSyscall) *Call {
	c := &Call{SimSyscall: intercepted}
	c.modernize()
	return c
}

// Real makes the call on the machine.
func (c *Call) Real() Result {
	args := c.Args
	value, errno := c.enterKernel(&args)
	return Result{value, errno}
}

// enterKernel turns offsets into addresses, after which the stack must not move. The arguments are
// in its caller's frame, or a debug build (-N -l) would exceed the linker's limit for nosplit.
//
//go:nosplit
func (c *Call) enterKernel(a *[6]uintptr) (value uintptr, errno syscall.Errno) {
	top := hooks.Runtime.StackTop()
	for i := range a {
		if c.OnStack[i] {
			a[i] = top - a[i]
		}
	}
	value, _, errno = syscall.Syscall6(c.Trap, a[0], a[1], a[2], a[3], a[4], a[5])
	return value, errno
}

// Gather copies the buffers of a call such as writev. Their number is the next argument.
func (c *Call) Gather(i int) (data []byte) {
	if c.Int(i+1) <= 0 {
		return nil
	}
	for _, part := range unsafe.Slice((*syscall.Iovec)(c.pointer(i)), c.Int(i+1)) {
		data = append(data, unsafe.Slice(part.Base, part.Len)...)
	}
	return data
}

// ScatterRandom is FillRandom for the buffers of a call such as readv.
func (c *Call) ScatterRandom(i int) (r Result) {
	for _, part := range unsafe.Slice((*syscall.Iovec)(c.pointer(i)), max(0, c.Int(i+1))) {
		randomize(unsafe.Slice(part.Base, part.Len))
		r.Value += uintptr(part.Len)
	}
	return r
}
