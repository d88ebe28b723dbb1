package postgres

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// shareCore keeps the calling thread and the backend on one core, until release is called. They
// never run at once, and waking an idle core takes longer than most turns, above all in a virtual
// machine. An error only costs that time.
func (p *process) shareCore() (release func()) {
	runtime.LockOSThread()
	var core uint32
	var allowed, only unix.CPUSet
	_, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&core)), 0, 0)
	if errno != 0 || unix.SchedGetaffinity(0, &allowed) != nil {
		return runtime.UnlockOSThread
	}
	only.Set(int(core))
	if p.core != int(core) {
		p.core = int(core)
		_ = unix.SchedSetaffinity(int(p.pid), &only)
	}
	_ = unix.SchedSetaffinity(0, &only)
	return func() {
		_ = unix.SchedSetaffinity(0, &allowed)
		runtime.UnlockOSThread()
	}
}
