package lockstep

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ShareCore keeps the calling thread and a server's on one core, until release is called. They
// never run at once, and waking an idle core takes longer than most turns, above all in a virtual
// machine. An error only costs that time. last is the core of the server's thread, or -1.
func ShareCore(thread uint32, last *int) (release func()) {
	runtime.LockOSThread()
	var core uint32
	var allowed, only unix.CPUSet
	_, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&core)), 0, 0)
	if errno != 0 || unix.SchedGetaffinity(0, &allowed) != nil {
		return runtime.UnlockOSThread
	}
	only.Set(int(core))
	if *last != int(core) {
		*last = int(core)
		_ = unix.SchedSetaffinity(int(thread), &only)
	}
	_ = unix.SchedSetaffinity(0, &only)
	return func() {
		_ = unix.SchedSetaffinity(0, &allowed)
		runtime.UnlockOSThread()
	}
}
