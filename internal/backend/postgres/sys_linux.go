package postgres

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// socket is a Unix socket outside Go's poller, so it waits in real time and does not yield to the
// simulation's scheduler.
type socket int

func newSocket(path string, listen bool) (socket, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}
	if address := (&unix.SockaddrUnix{Name: path}); listen {
		err = errors.Join(unix.Bind(fd, address), unix.Listen(fd, 1))
	} else {
		err = unix.Connect(fd, address)
	}
	if err != nil {
		socket(fd).close()
		return -1, fmt.Errorf("socket %s: %w", path, err)
	}
	return socket(fd), nil
}

// await waits until there is something to read or accept.
func (s socket) await() error {
	left := unix.NsecToTimespec(int64(responseTimeout)) // the kernel counts it down
	for {
		switch ready, err := unix.Ppoll([]unix.PollFd{{Fd: int32(s), Events: unix.POLLIN}}, &left, nil); {
		case err == unix.EINTR:
		case err == nil && ready == 0:
			return errTimeout
		default:
			return err
		}
	}
}

func (s socket) accept() (socket, error) {
	if err := s.await(); err != nil {
		return -1, err
	}
	fd, _, err := unix.Accept4(int(s), unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
	return socket(fd), err
}

// read does not wait.
func (s socket) read(into []byte) (int, error) {
	switch n, err := unix.Read(int(s), into); {
	case err == unix.EAGAIN:
		return 0, nil
	case n <= 0:
		return 0, io.EOF
	default:
		return n, nil
	}
}

// write sends what fits. The next read reports a broken socket.
func (s socket) write(data []byte) int {
	n, _ := unix.SendmsgN(int(s), data, nil, nil, unix.MSG_NOSIGNAL)
	return max(0, n)
}

func (s socket) close() { _ = unix.Close(int(s)) }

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
