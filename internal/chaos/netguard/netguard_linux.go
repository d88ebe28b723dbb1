package netguard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Available returns the reason why connections cannot be guarded here, or nil.
func Available() error { return available() }

// available tries the whole mechanism, since a container or an old kernel may lack any part. The
// filtered thread connects to port 0, at which nothing can listen.
var available = sync.OnceValue(func() error {
	asked := make(chan struct{}, 1)
	policy := func(netip.AddrPort) bool {
		asked <- struct{}{}
		return true
	}
	return guard(policy, func() error {
		socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(socket)
		err = unix.Connect(socket, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
		if len(asked) == 0 || errors.Is(err, unix.ENOSYS) {
			return errors.New("this kernel or container does not pass system calls on for inspection")
		}
		return nil
	})
})

// Start calls start, and applies the policy to the processes that it starts, for as long as they
// live. Unless Available, it only calls start.
func Start(policy Policy, start func() error) error {
	if Available() != nil {
		return start()
	}
	return guard(policy, start)
}

// guard calls start on a filtered thread, whose children inherit the filter. The thread stays
// locked, so it ends with its goroutine and never runs another.
func guard(policy Policy, start func() error) error {
	done := make(chan error, 1)
	listeners := make(chan int)
	go func() {
		if listener, ok := <-listeners; ok {
			supervise(listener, policy)
		}
	}()
	go func() {
		runtime.LockOSThread()
		defer close(listeners)
		if unix.Gettid() == unix.Getpid() { // the main thread cannot end, so hold it and take another
			defer runtime.UnlockOSThread()
			done <- guard(policy, start)
			return
		}
		listener, err := installFilter()
		if err != nil {
			done <- fmt.Errorf("seccomp: %w", err)
			return
		}
		listeners <- listener
		done <- start()
	}()
	return <-done
}

// architectures has the value by which a filter knows this processor's system calls.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// installFilter filters the calling thread, and returns the descriptor of its notifications.
func installFilter() (listener int, err error) {
	architecture, ok := architectures[runtime.GOARCH]
	if !ok {
		return 0, errors.ErrUnsupported
	}
	const load, jumpIfEqual, result = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET
	filter := []unix.SockFilter{
		{Code: load, K: 4}, // seccomp_data.arch
		{Code: jumpIfEqual, K: architecture, Jf: 3},
		{Code: load, K: 0}, // seccomp_data.nr
		{Code: jumpIfEqual, K: unix.SYS_CONNECT, Jf: 1},
		{Code: result, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: result, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}

// notification is struct seccomp_notif, and response is struct seccomp_notif_resp.
type (
	notification struct {
		id        uint64
		thread, _ uint32
		_, _      uint32 // the system call and the architecture
		_         uint64 // the instruction pointer
		socket    uint64
		address   uint64
		length    uint64
		_, _, _   uint64
	}
	response struct {
		id    uint64
		_     int64
		errno int32
		flags uint32
	}
)

// supervise answers the notifications until no filtered process is left. If it ends earlier, each
// connect(2) fails, so nothing gets past.
func supervise(listener int, policy Policy) {
	defer unix.Close(listener)
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(ready, -1)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || ready[0].Revents&unix.POLLIN == 0 {
			return
		}
		var n notification
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) != nil {
			continue // the caller has died, or got a signal
		}
		answer := response{id: n.id, errno: -int32(unix.ECONNREFUSED)}
		if n.isAllowed(policy) {
			answer = response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		}
		if errors.Is(ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&answer)), unix.EINVAL) {
			return // a kernel before 5.5
		}
	}
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}

// isAllowed refuses a connection whose address cannot be read.
func (n *notification) isAllowed(policy Policy) bool {
	protocol := make([]byte, 32)
	size, err := unix.Getxattr(fmt.Sprintf("/proc/%d/fd/%d", n.thread, int32(n.socket)), "system.sockprotoname", protocol)
	if err == nil && !strings.Contains(string(protocol[:size]), "TCP") {
		return true
	}
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", n.thread))
	if err != nil {
		return false
	}
	defer memory.Close()
	raw := make([]byte, unix.SizeofSockaddrInet6)
	if _, err := memory.ReadAt(raw[:min(int(uint32(n.length)), len(raw))], int64(n.address)); err != nil {
		return false
	}
	var ip netip.Addr
	switch binary.NativeEndian.Uint16(raw) {
	case unix.AF_INET:
		ip = netip.AddrFrom4([4]byte(raw[4:8]))
	case unix.AF_INET6:
		ip = netip.AddrFrom16([16]byte(raw[8:24])).Unmap()
	default:
		return true
	}
	port := binary.BigEndian.Uint16(raw[2:])
	return port == dnsPort || policy(netip.AddrPortFrom(ip, port))
}
