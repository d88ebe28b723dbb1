//go:build amd64 || arm64

package simos

import "syscall"

// makeSocketFile goes through the process's system calls, and so to its disk.
func (p *Process) makeSocketFile(path string) error {
	return syscall.Mknod(path, syscall.S_IFSOCK|0o777, 0)
}

func (p *Process) socketFile(path string) (socketID, error) {
	var s syscall.Stat_t
	err := syscall.Stat(path, &s)
	if err == nil && s.Mode&syscall.S_IFMT != syscall.S_IFSOCK {
		err = syscall.ECONNREFUSED
	}
	return socketID{device: uint64(uint32(s.Dev)), inode: s.Ino}, err // each process has its own upper half
}
