//go:build amd64 || arm64

package simdisk

// The kernel's files whose content would differ from run to run.

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

func isRandomDevice(number int) bool {
	const random, urandom = 1<<8 | 8, 1<<8 | 9 // major and minor
	s := status(number)
	return s.Mode&syscall.S_IFMT == syscall.S_IFCHR && (s.Rdev == random || s.Rdev == urandom)
}

// The memory that a process seems to use, in pages.
const virtualPages, residentPages = 1 << 18, 1 << 13

// openStatistics opens the files in which a process reads its own memory and processor time. It
// notes the use of the kernel's other files, which are real.
func (p *Process) openStatistics(path string) (_ result, known bool) {
	if !within(path, "/proc") && !within(path, "/sys") {
		return result{}, false
	}
	pid, content := p.host.PID(), ""
	switch path = strings.Replace(path, fmt.Sprintf("/proc/%d/", pid), "/proc/self/", 1); path {
	case "/proc/self/stat": // the 52 fields of proc_pid_stat(5)
		content = fmt.Sprintf("%d (program) R 1 %[1]d %[1]d 0 -1 0 0 0 0 0 0 0 0 0 20 0 4 0 0 %d %d%s\n",
			pid, virtualPages*4096, residentPages, strings.Repeat(" 0", 28))
	case "/proc/self/statm":
		content = fmt.Sprintln(virtualPages, residentPages, "0 0 0 0 0")
	default:
		p.host.ReadsMachine(path)
		return result{}, false
	}
	number, err := memoryFile()
	if err == nil {
		if _, err = syscall.Pwrite(number, []byte(content), 0); err != nil {
			_ = syscall.Close(number) // it is empty
		}
	}
	return p.opened(syscalls.Of(number, err), place{name: path}, syscall.O_RDONLY), true
}

// memoryFile is memfd_create. simrun stress compiles the core into modules that lack x/sys.
func memoryFile() (number int, err error) {
	const closeOnExec = 1
	trap, name := map[string]uintptr{"amd64": 319, "arm64": 279}[runtime.GOARCH], []byte("statistics\x00")
	result, _, errno := syscall.Syscall(trap, uintptr(unsafe.Pointer(&name[0])), closeOnExec, 0)
	if errno != 0 {
		return -1, errno
	}
	return int(result), nil
}
