package worker

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// dieWithParent ends a command when this process is killed. The kernel watches the thread that
// starts it, so the caller keeps that thread until it calls release.
func dieWithParent(command *exec.Cmd) (release func()) {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}

// debugged reports whether a debugger is attached.
func debugged() bool {
	status, err := os.ReadFile("/proc/self/status")
	return err == nil && strings.Contains(string(status), "TracerPid:") && !strings.Contains(string(status), "TracerPid:\t0\n")
}
