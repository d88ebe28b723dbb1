//go:build linux || darwin || freebsd || netbsd || openbsd

package simos

import (
	"os"
	"syscall"
)

// unlock releases a file's flock. It fails only for a closed file, or one that cannot have any.
func unlock(file *os.File) {
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(func(descriptor uintptr) { _ = syscall.Flock(int(descriptor), syscall.LOCK_UN) })
	}
}
