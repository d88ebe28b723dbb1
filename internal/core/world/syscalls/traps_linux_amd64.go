package syscalls

import "syscall"

// The calls that package syscall does not name on every architecture.
const (
	Fstatat       = syscall.SYS_NEWFSTATAT
	Syncfs        = 306
	Renameat2     = 316
	Getrandom     = 318
	Sendmmsg      = 307
	CopyFileRange = 326
	Pwritev2      = 328
	Statx         = 332

	Utime, Utimes, Futimesat = syscall.SYS_UTIME, syscall.SYS_UTIMES, syscall.SYS_FUTIMESAT
)

// OldReads and OldEvents are calls that newer architectures lack: those that only read, and those
// that wait for events.
var (
	OldReads  = []uintptr{syscall.SYS_GETDENTS, syscall.SYS_GETPGRP}
	OldEvents = []uintptr{syscall.SYS_EPOLL_WAIT, syscall.SYS_POLL, syscall.SYS_INOTIFY_INIT}
)

// modernize replaces the old calls, which C libraries that were translated to Go still make.
func (c *Call) modernize() {
	old := c.SimSyscall
	// as builds a call from the old arguments by index; cwd stands for the current folder.
	const cwd = -1
	as := func(trap uintptr, from ...int) {
		c.Trap, c.Args, c.OnStack = trap, [6]uintptr{}, [6]bool{}
		for i, k := range from {
			if k == cwd {
				c.Set(i, CurrentFolder)
			} else {
				c.Args[i], c.OnStack[i] = old.Args[k], old.OnStack[k]
			}
		}
	}
	switch c.Trap {
	case syscall.SYS_OPEN:
		as(syscall.SYS_OPENAT, cwd, 0, 1, 2)
	case syscall.SYS_CREAT:
		as(syscall.SYS_OPENAT, cwd, 0, 1, 1)
		c.Set(2, syscall.O_CREAT|syscall.O_WRONLY|syscall.O_TRUNC)
	case syscall.SYS_STAT:
		as(Fstatat, cwd, 0, 1)
	case syscall.SYS_LSTAT:
		as(Fstatat, cwd, 0, 1)
		c.Set(3, NoFollow)
	case syscall.SYS_ACCESS:
		as(syscall.SYS_FACCESSAT, cwd, 0, 1)
	case syscall.SYS_MKDIR:
		as(syscall.SYS_MKDIRAT, cwd, 0, 1)
	case syscall.SYS_MKNOD:
		as(syscall.SYS_MKNODAT, cwd, 0, 1, 2)
	case syscall.SYS_UNLINK:
		as(syscall.SYS_UNLINKAT, cwd, 0)
	case syscall.SYS_RMDIR:
		as(syscall.SYS_UNLINKAT, cwd, 0)
		c.Set(2, RemoveFolder)
	case syscall.SYS_RENAME:
		as(syscall.SYS_RENAMEAT, cwd, 0, cwd, 1)
	case syscall.SYS_LINK:
		as(syscall.SYS_LINKAT, cwd, 0, cwd, 1)
	case syscall.SYS_SYMLINK:
		as(syscall.SYS_SYMLINKAT, 0, cwd, 1)
	case syscall.SYS_READLINK:
		as(syscall.SYS_READLINKAT, cwd, 0, 1, 2)
	case syscall.SYS_CHMOD:
		as(syscall.SYS_FCHMODAT, cwd, 0, 1)
	case syscall.SYS_CHOWN:
		as(syscall.SYS_FCHOWNAT, cwd, 0, 1, 2)
	case syscall.SYS_LCHOWN:
		as(syscall.SYS_FCHOWNAT, cwd, 0, 1, 2)
		c.Set(4, NoFollow)
	case syscall.SYS_PIPE:
		as(syscall.SYS_PIPE2, 0)
	case syscall.SYS_DUP2:
		if c.Args[0] != c.Args[1] {
			as(syscall.SYS_DUP3, 0, 1)
		}
	}
}
