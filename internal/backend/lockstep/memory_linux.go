package lockstep

// The memory through which the test gives turns to a server.

import (
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Map shares a T through a new file, since an earlier server may still have the old one.
func Map[T any](path string) (m *T, err error) {
	size := int(unsafe.Sizeof(*m))
	_ = os.Remove(path)
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// A hole would turn a full disk into SIGBUS.
	if _, err := file.Write(make([]byte, size)); err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return (*T)(unsafe.Pointer(unsafe.SliceData(memory))), err
}

// Unmap undoes Map.
func Unmap[T any](m *T) error {
	return unix.Munmap(unsafe.Slice((*byte)(unsafe.Pointer(m)), unsafe.Sizeof(*m)))
}

const futexWait, futexWake = 0, 1

// Wake resumes the thread that waits on a futex.
func Wake(word *uint32) {
	unix.RawSyscall(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWake, 1)
}

// WaitWhile waits in real time, and does not yield to the simulation's scheduler.
func WaitWhile(word *uint32, value uint32, limit time.Duration) {
	// Most turns are shorter than it takes Go to hand the thread's work to another.
	if atomic.LoadUint32(word) == value {
		brief := unix.NsecToTimespec(int64(10 * time.Millisecond))
		unix.RawSyscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWait, uintptr(value), uintptr(unsafe.Pointer(&brief)), 0, 0)
	}
	timeout := unix.NsecToTimespec(int64(limit))
	for atomic.LoadUint32(word) == value {
		_, _, errno := unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWait, uintptr(value), uintptr(unsafe.Pointer(&timeout)), 0, 0)
		if errno == unix.ETIMEDOUT {
			return
		}
	}
}

// Exists reports whether a process is still there.
func Exists(pid uint32) bool { return unix.Kill(int(pid), 0) != unix.ESRCH }
