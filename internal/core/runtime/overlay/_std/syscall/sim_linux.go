package syscall

import (
	"internal/runtime/syscall/linux"
	"runtime"
)

//go:nosplit
func simSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	r1, errno := runtime.SimIntercept(trap, a1, a2, a3, a4, a5, a6)
	// The second result is a register that the kernel leaves alone. Callers of mremap rely on it.
	switch {
	case errno != 0:
	case runtime.GOARCH == "amd64":
		r2 = a3
	case runtime.GOARCH == "arm64":
		r2 = a2
	}
	return r1, r2, Errno(errno)
}

// simRealSyscall is RawSyscall6 without the hook, whose frames would not fit the callers' stacks.
//
//go:nosplit
//go:norace
func simRealSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	r1, r2, errno := linux.Syscall6(trap, a1, a2, a3, a4, a5, a6)
	return r1, r2, Errno(errno)
}

func simSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) {
	if !runtime.SimIntercepts() {
		return rawSyscallNoError(trap, a1, a2, a3)
	}
	r1, r2, _ = simSyscall(trap, a1, a2, a3, 0, 0, 0)
	return r1, r2
}
