//go:build linux || darwin

package worker

import (
	"errors"
	"os/exec"
	"path/filepath"
	"syscall"
	"unsafe"
)

const canExec = true

// successor has the arguments of the system calls, since a dying runtime cannot allocate them.
var successor struct {
	path, dir *byte
	args, env []*byte
	failure   []byte // printed if the program cannot be executed
}

// prepareExec returns a function that replaces this process with the command.
func prepareExec(command *exec.Cmd, folder string) (execute func(), err error) {
	var errs [4]error
	successor.path, errs[0] = syscall.BytePtrFromString(command.Path)
	successor.dir, errs[1] = syscall.BytePtrFromString(command.Dir)
	successor.args, errs[2] = syscall.SlicePtrFromStrings(command.Args)
	successor.env, errs[3] = syscall.SlicePtrFromStrings(command.Env)
	successor.failure = []byte("fatal error: see " + filepath.Join(folder, crashFile) + "; fencepost cannot start " + command.Path + " again\n")
	return execSuccessor, errors.Join(errs[:]...)
}

// execSuccessor runs on the system stack after a fatal error, so it makes only raw system calls.
//
//go:norace
func execSuccessor() {
	s := &successor
	syscall.RawSyscall(syscall.SYS_CHDIR, uintptr(unsafe.Pointer(s.dir)), 0, 0)
	syscall.RawSyscall(syscall.SYS_EXECVE, uintptr(unsafe.Pointer(s.path)), uintptr(unsafe.Pointer(&s.args[0])), uintptr(unsafe.Pointer(&s.env[0])))
	syscall.RawSyscall(syscall.SYS_WRITE, 2, uintptr(unsafe.Pointer(&s.failure[0])), uintptr(len(s.failure)))
}
