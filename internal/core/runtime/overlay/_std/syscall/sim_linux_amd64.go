package syscall

import (
	"runtime"
	"unsafe"
)

// The assembly of golang.org/x/sys/unix jumps here too.
//
//go:linkname gettimeofday
func gettimeofday(tv *Timeval) (err Errno) {
	if !runtime.SimIntercepts() {
		return realGettimeofday(tv)
	}
	_, _, err = RawSyscall(SYS_GETTIMEOFDAY, uintptr(unsafe.Pointer(tv)), 0, 0)
	return err
}
