//go:build linux || darwin

package worker

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"unsafe"
)

const canExec = true

// successor has the arguments of the system calls, since a dying runtime cannot allocate them.
var successor struct {
	path, dir *byte
	args, env []*byte
	// files are the descriptors that stay open. Until then, child processes do not inherit them.
	files []uintptr
	// failure is printed after the runtime's report, if the program cannot be executed. The report
	// is copied through buffer.
	failure []byte
	buffer  [4096]byte
}

// passToSuccessor keeps a file open when this process is replaced.
func passToSuccessor(file *os.File) { successor.files = append(successor.files, file.Fd()) }

// prepareExec returns a function that replaces this process with the command.
func prepareExec(command *exec.Cmd) (execute func(), err error) {
	var errs [4]error
	successor.path, errs[0] = syscall.BytePtrFromString(command.Path)
	successor.dir, errs[1] = syscall.BytePtrFromString(command.Dir)
	successor.args, errs[2] = syscall.SlicePtrFromStrings(command.Args)
	successor.env, errs[3] = syscall.SlicePtrFromStrings(command.Env)
	successor.failure = []byte("\nfencepost: the tests cannot go on after this fatal error: cannot start " + command.Path + " again\n")
	return execSuccessor, errors.Join(errs[:]...)
}

// execSuccessor runs on the system stack after a fatal error, so it makes only raw system calls.
//
//go:norace
func execSuccessor() {
	s := &successor
	for _, file := range s.files {
		syscall.RawSyscall(syscall.SYS_FCNTL, file, syscall.F_SETFD, 0)
	}
	syscall.RawSyscall(syscall.SYS_CHDIR, uintptr(unsafe.Pointer(s.dir)), 0, 0)
	syscall.RawSyscall(syscall.SYS_EXECVE, uintptr(unsafe.Pointer(s.path)), uintptr(unsafe.Pointer(&s.args[0])), uintptr(unsafe.Pointer(&s.env[0])))
	buffer := unsafe.Pointer(&s.buffer)
	syscall.RawSyscall(syscall.SYS_LSEEK, crashDescriptor, 0, 0)
	for {
		length, _, errno := syscall.RawSyscall(syscall.SYS_READ, crashDescriptor, uintptr(buffer), uintptr(len(s.buffer)))
		if errno != 0 || length == 0 {
			break
		}
		syscall.RawSyscall(syscall.SYS_WRITE, 2, uintptr(buffer), length)
	}
	syscall.RawSyscall(syscall.SYS_WRITE, 2, uintptr(unsafe.Pointer(&s.failure[0])), uintptr(len(s.failure)))
}
