package postgres

import (
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// unprivileged runs the command as nobody if the test runs as root, which PostgreSQL refuses.
func unprivileged(cmd *exec.Cmd) {
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
}

// freeOnExit marks a System V segment for removal, so that a killed server does not leak it.
func freeOnExit(segment int) error {
	_, err := unix.SysvShmCtl(segment, unix.IPC_RMID, nil)
	return err
}

const sharedSize = int(unsafe.Sizeof(shared{}))

// mapShared makes a new file, since a backend of an earlier server may still have the old one.
func mapShared(path string) (*shared, error) {
	_ = os.Remove(path)
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// A hole would turn a full disk into SIGBUS.
	if _, err := file.Write(make([]byte, sharedSize)); err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(int(file.Fd()), 0, sharedSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return (*shared)(unsafe.Pointer(unsafe.SliceData(memory))), err
}

func (m *shared) unmap() error {
	return unix.Munmap(unsafe.Slice((*byte)(unsafe.Pointer(m)), sharedSize))
}

const futexWait, futexWake = 0, 1

func wake(word *uint32) {
	unix.RawSyscall(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWake, 1)
}

// waitWhile waits in real time, and does not yield to the simulation's scheduler.
func waitWhile(word *uint32, value uint32, limit time.Duration) {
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

func exists(pid uint32) bool { return unix.Kill(int(pid), 0) != unix.ESRCH }
