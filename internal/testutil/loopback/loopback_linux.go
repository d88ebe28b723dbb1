package loopback

import (
	"context"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// insideName is the first argument of a process in a new namespace, whose loopback is still down.
const insideName = "in-loopback-namespace"

func init() {
	if os.Args[0] != insideName {
		return
	}
	self, err := os.Executable()
	if err == nil {
		err = bringUp()
	}
	if err != nil {
		panic(err)
	}
	os.Args[0] = self
	isInside = true
}

func bringUp() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

func isolated(ctx context.Context, args []string) (*exec.Cmd, error) {
	namespace := &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	probe := exec.Command("true")
	probe.SysProcAttr = namespace
	if err := probe.Run(); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	command := exec.CommandContext(ctx, self, args...)
	command.Args[0] = insideName
	command.SysProcAttr = namespace
	return command, err
}
