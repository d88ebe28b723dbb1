//go:build amd64 || arm64

package simdisk

// File locks. The kernel keeps them; only the waiting is simulated.

import (
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// The commands for locks that belong to an open file description, not to a real process.
const getOFDLock, setOFDLock, awaitOFDLock = 36, 37, 38

// lock repeats an attempt that never blocks, while it meets another lock and wait is set.
func (p *Process) lock(wait bool, attempt func() error) result {
	err := attempt()
	for ; wait && err == syscall.EAGAIN; err = attempt() {
		p.host.AwaitUnlock()
	}
	if err == nil {
		p.host.Unlocked()
	}
	return syscalls.Of(0, err)
}

func (p *Process) flock(c *call, d *descriptor) result {
	if d == nil {
		return c.Real()
	}
	d.locked = true
	d.noteEdit()
	return p.lock(c.Int(1)&syscall.LOCK_NB == 0, func() error { return syscall.Flock(c.Int(0), c.Int(1)|syscall.LOCK_NB) })
}

func (p *Process) fcntl(c *call, d *descriptor) result {
	if d == nil {
		return c.Real()
	}
	number, command := c.Int(0), c.Int(1)
	switch command {
	case syscall.F_DUPFD, syscall.F_DUPFD_CLOEXEC:
		return p.duplicate(c, d)
	case syscall.F_GETLK, syscall.F_SETLK, syscall.F_SETLKW:
		var err error
		if number, err = p.lockHolder(number, d); err != nil {
			return syscalls.Of(0, err)
		}
	case getOFDLock, setOFDLock, awaitOFDLock:
		d.locked = true
	default:
		return c.Real()
	}
	d.noteEdit()
	lock := c.Load[syscall.Flock_t](2)
	lock.Pid = 0
	if command == syscall.F_GETLK || command == getOFDLock {
		err := syscall.FcntlFlock(uintptr(number), getOFDLock, &lock)
		c.Store(2, lock)
		return syscalls.Of(0, err)
	}
	waits := command == syscall.F_SETLKW || command == awaitOFDLock
	if !waits && isSQLiteWrite(d.name, lock) {
		return p.lockForSQLite(number, d, lock)
	}
	return p.lock(waits, func() error {
		return syscall.FcntlFlock(uintptr(number), setOFDLock, &lock)
	})
}

// lockHolder returns the descriptor that holds the process's fcntl locks on a file. To the kernel
// all simulated processes are one, so each needs an open file description of its own.
func (p *Process) lockHolder(number int, d *descriptor) (holder int, err error) {
	if holder, held := p.locks[d.id]; held {
		return holder, nil
	}
	if holder, err = syscall.Open(procPath(number), syscall.O_RDWR|syscall.O_CLOEXEC, 0); err != nil {
		if holder, err = syscall.Open(procPath(number), d.flags&syscall.O_ACCMODE|syscall.O_CLOEXEC, 0); err != nil {
			return 0, err
		}
	}
	if p.locks == nil {
		p.locks = map[fileID]int{}
	}
	p.locks[d.id] = holder
	return holder, nil
}

// unlock releases the locks of an open file description, which a mapping keeps alive. Neither call
// can fail for an open file.
func unlock(number int) {
	_ = syscall.Flock(number, syscall.LOCK_UN)
	_ = syscall.FcntlFlock(uintptr(number), setOFDLock, &syscall.Flock_t{Type: syscall.F_UNLCK})
}
