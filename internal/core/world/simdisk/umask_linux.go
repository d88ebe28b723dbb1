//go:build amd64 || arm64

package simdisk

// Each process has its own umask. The kernel has only one for the test binary.

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// usualUmask is that of a confined process at its start.
const usualUmask = 0o022

// machineUmask is read from /proc, since the system call would change it for a moment.
var machineUmask = func() int {
	status, _ := os.ReadFile("/proc/self/status") // without it the parsing fails
	_, rest, _ := strings.Cut(string(status), "Umask:\t")
	mask, err := strconv.ParseInt(rest[:min(len(rest), 4)], 8, 0)
	if err != nil {
		return usualUmask
	}
	return int(mask)
}()

// overrideUmask gives a new file the permissions that only the machine's umask has taken away.
func (p *Process) overrideUmask(real string, mode int) {
	if mode&machineUmask != 0 {
		_ = syscall.Chmod(real, uint32(mode)) // the process has just made it
	}
}
