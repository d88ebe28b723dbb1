package install

import (
	"os"
	"os/exec"
	"syscall"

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
