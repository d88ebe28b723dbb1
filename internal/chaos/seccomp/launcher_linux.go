package seccomp

// A filter is inherited, so it must be installed between fork and exec, where Go runs no code of
// ours. Installing it on one of our own threads could deadlock: the garbage collector would wait
// for a thread that waits for the supervisor. So a child begins as a copy of this program, which
// installs the filter, hands its listener to the parent, and becomes the real program.

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// launcherName is the first argument of such a copy. The others are the descriptor of the socket
// to its parent, the filter, the program's path, and the program's arguments.
const launcherName = "fencepost-launcher"

func init() {
	if len(os.Args) < 5 || os.Args[0] != launcherName {
		return
	}
	parent, _ := strconv.Atoi(os.Args[1]) // Start has written it
	err := launch(parent, os.Args[2], os.Args[3], os.Args[4:])
	_, _ = unix.Write(parent, []byte(err.Error())) // the parent reads it unless it has the listener
	fmt.Fprintln(os.Stderr, err)
	os.Exit(127)
}

// launch returns only if it fails. It runs during initialization, and so stays on the main thread.
func launch(parent int, encodedFilter, path string, args []string) error {
	filter, err := hex.DecodeString(encodedFilter)
	if err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	unix.CloseOnExec(parent)
	program := unix.SockFprog{Len: uint16(len(filter) / unix.SizeofSockFilter), Filter: (*unix.SockFilter)(unsafe.Pointer(&filter[0]))}
	if err := install(parent, &program); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", path, unix.Exec(path, args, os.Environ()))
}

// handoverMark is a spare argument of the sendmsg(2) that hands the listener over. The filter lets
// that call pass, since nobody could answer it yet.
const handoverMark = 0x66656e63

// install applies a filter, and sends its listener to the parent, with the ID of this process. The
// scheduler must not run between the two: a thread that it started would inherit the filter, and
// wait for an answer that nobody can give yet. So the signal of preemption is blocked, and only raw
// system calls come between.
func install(parent int, program *unix.SockFprog) error {
	rights := unix.UnixRights(0)
	descriptor := (*int32)(unsafe.Pointer(&rights[unix.CmsgLen(0)]))
	id := []byte(strconv.Itoa(os.Getpid()))
	message := &unix.Msghdr{Iov: &unix.Iovec{Base: &id[0]}, Iovlen: 1, Control: &rights[0]}
	message.Iov.SetLen(len(id))
	message.SetControllen(len(rights))
	var blocked, usual unix.Sigset_t
	blocked.Val[0] = 1 << (unix.SIGURG - 1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &usual); err != nil {
		return err
	}
	listener, _, errno := syscall.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return fmt.Errorf("this kernel or container gives no seccomp listener: %w", errno)
	}
	*descriptor = int32(listener)
	_, _, errno = syscall.RawSyscall6(unix.SYS_SENDMSG, uintptr(parent), uintptr(unsafe.Pointer(message)), 0, 0, 0, handoverMark)
	if errno != 0 {
		return errno
	}
	return unix.PthreadSigmask(unix.SIG_SETMASK, &usual, nil)
}

// architectures has the value by which a filter knows this processor's system calls.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// compile returns the filter of some rules, as the launcher takes it.
func compile(rules []Rule) (string, error) {
	architecture, ok := architectures[runtime.GOARCH]
	if !ok {
		return "", errors.New("that needs an x86-64 or an ARM64 processor")
	}
	const (
		load        = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		and         = unix.BPF_ALU | unix.BPF_AND | unix.BPF_K
		jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		// The offsets in struct seccomp_data.
		numberAt, architectureAt, argumentsAt = 0, 4, 16
	)
	allow := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}
	// The calls of a 32-bit program have other numbers, and would pass every rule.
	kill := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_KILL_PROCESS}
	filter := []unix.SockFilter{
		{Code: load, K: architectureAt}, {Code: jumpIfEqual, K: architecture, Jt: 1}, kill,
		{Code: load, K: numberAt}, {Code: jumpIfEqual, K: unix.SYS_SENDMSG, Jf: 3},
		{Code: load, K: argumentsAt + 8*5}, {Code: jumpIfEqual, K: handoverMark, Jf: 1}, allow,
	}
	for _, rule := range rules {
		toNextRule := uint8(3*len(rule.When) + 1)
		filter = append(filter, unix.SockFilter{Code: load, K: numberAt}, unix.SockFilter{Code: jumpIfEqual, K: rule.Syscall, Jf: toNextRule})
		for _, condition := range rule.When {
			toNextRule -= 3
			test := unix.SockFilter{Code: jumpIfEqual, K: condition.value, Jf: toNextRule}
			if condition.isNegated {
				test.Jt, test.Jf = test.Jf, test.Jt
			}
			filter = append(filter,
				unix.SockFilter{Code: load, K: argumentsAt + 8*condition.argument}, unix.SockFilter{Code: and, K: condition.mask}, test)
		}
		filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	encoded, err := binary.Append(nil, binary.NativeEndian, append(filter, allow))
	return hex.EncodeToString(encoded), err
}
