package lockstep

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"
)

// Socket is a Unix socket outside Go's poller, so it waits in real time and does not yield to the
// simulation's scheduler.
type Socket int

// NewSocket connects to a path, or listens on it.
func NewSocket(path string, listen bool) (Socket, error) {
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
		Socket(fd).Close()
		return -1, fmt.Errorf("socket %s: %w", path, err)
	}
	return Socket(fd), nil
}

// Await waits until there is something to read or accept.
func (s Socket) Await() error {
	left := unix.NsecToTimespec(int64(ResponseTimeout)) // the kernel counts it down
	for {
		switch ready, err := unix.Ppoll([]unix.PollFd{{Fd: int32(s), Events: unix.POLLIN}}, &left, nil); {
		case err == unix.EINTR:
		case err == nil && ready == 0:
			return ErrTimeout
		default:
			return err
		}
	}
}

// Accept waits for a connection.
func (s Socket) Accept() (Socket, error) {
	if err := s.Await(); err != nil {
		return -1, err
	}
	fd, _, err := unix.Accept4(int(s), unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
	return Socket(fd), err
}

// Read does not wait.
func (s Socket) Read(into []byte) (int, error) {
	switch n, err := unix.Read(int(s), into); {
	case err == unix.EAGAIN:
		return 0, nil
	case n <= 0:
		return 0, io.EOF
	default:
		return n, nil
	}
}

// Write sends what fits. The next read reports a broken socket.
func (s Socket) Write(data []byte) int {
	n, _ := unix.SendmsgN(int(s), data, nil, nil, unix.MSG_NOSIGNAL)
	return max(0, n)
}

// Close may be called once.
func (s Socket) Close() { _ = unix.Close(int(s)) }

// Shutdown tells the peer that the connection has ended, even if the descriptor has copies.
func (s Socket) Shutdown() { _ = unix.Shutdown(int(s), unix.SHUT_RDWR) }
