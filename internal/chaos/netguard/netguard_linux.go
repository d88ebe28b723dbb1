package netguard

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// guard enforces a policy. Its supervisor handles one call at a time, so it needs no lock.
type guard struct {
	Policy
	lookups map[string]*lookup // by the inode of their socket
}

// Rules returns those that enforce the policy.
func (p Policy) Rules() []seccomp.Rule {
	g := &guard{Policy: p, lookups: map[string]*lookup{}}
	// TCP Fast Open connects without connect(2). A client falls back to that call if it is missing.
	refuseFastOpen := func(syscall uint32, flagsArgument int) seccomp.Rule {
		return seccomp.Rule{
			Syscall: syscall, When: []seccomp.Condition{seccomp.Is(flagsArgument, unix.MSG_FASTOPEN, unix.MSG_FASTOPEN)},
			Handle: func(*seccomp.Call) seccomp.Answer { return seccomp.Return(unix.EOPNOTSUPP) },
		}
	}
	hasAddress := []seccomp.Condition{seccomp.IsNot(4, 0)}
	return []seccomp.Rule{
		{Syscall: unix.SYS_IO_URING_SETUP, Handle: g.refuseRing},
		{Syscall: unix.SYS_SOCKET, Handle: g.create},
		{Syscall: unix.SYS_CONNECT, Handle: g.handle},
		{Syscall: unix.SYS_BIND, Handle: g.handle},
		refuseFastOpen(unix.SYS_SENDTO, 3), refuseFastOpen(unix.SYS_SENDMSG, 2), refuseFastOpen(unix.SYS_SENDMMSG, 3),
		{Syscall: unix.SYS_SENDTO, When: hasAddress, Handle: g.handle},
		{Syscall: unix.SYS_SENDMSG, Handle: g.handle},
		{Syscall: unix.SYS_SENDMMSG, Handle: g.handle},
		{Syscall: unix.SYS_RECVFROM, When: hasAddress, Handle: g.receive},
		{Syscall: unix.SYS_RECVMSG, Handle: g.receive},
	}
}

func (g *guard) refuseRing(*seccomp.Call) seccomp.Answer {
	g.Refused(IOURing)
	return seccomp.Return(unix.ENOSYS)
}

// create allows the kinds of socket whose addresses the guard knows, and netlink, by which programs
// list the network cards.
func (g *guard) create(call *seccomp.Call) seccomp.Answer {
	family, protocol := int32(call.Args[0]), int32(call.Args[2])
	kind := int32(call.Args[1]) &^ (unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC)
	isTCP := kind == unix.SOCK_STREAM && slices.Contains([]int32{0, unix.IPPROTO_TCP, unix.IPPROTO_MPTCP}, protocol)
	isUDP := kind == unix.SOCK_DGRAM && slices.Contains([]int32{0, unix.IPPROTO_UDP}, protocol)
	isInternet := family == unix.AF_INET || family == unix.AF_INET6
	if family == unix.AF_UNIX || family == unix.AF_NETLINK || (isInternet && (isTCP || isUDP)) {
		return seccomp.Continue
	}
	g.Refused(fmt.Sprintf("a socket that is neither TCP nor UDP (family %d, type %d, protocol %d)", family, kind, protocol))
	return seccomp.Return(unix.EACCES)
}

// handle takes a call that may name an address.
func (g *guard) handle(call *seccomp.Call) seccomp.Answer {
	answer, err := g.inspect(call)
	if errors.Is(err, fs.ErrPermission) { // any other error means that the caller has died
		g.Blind(err)
	}
	if err != nil {
		return seccomp.Return(unix.ECONNREFUSED)
	}
	return answer
}

func (g *guard) inspect(call *seccomp.Call) (seccomp.Answer, error) {
	s, err := socketOf(call)
	if errors.Is(err, fs.ErrNotExist) { // the kernel has the right error for what is no socket
		return seccomp.Continue, nil
	}
	sends := call.Syscall != unix.SYS_CONNECT && call.Syscall != unix.SYS_BIND
	if err != nil || (sends && s.isTCP()) {
		return seccomp.Continue, err
	}
	memory, err := call.Memory()
	if err != nil {
		return seccomp.Continue, err
	}
	defer memory.Close()
	addresses, err := addressesOf(call, memory)
	for _, a := range addresses {
		if answer, err := g.decide(call, memory, s, a); err != nil || answer != seccomp.Continue {
			return answer, err
		}
	}
	return seccomp.Continue, err
}

func (g *guard) decide(call *seccomp.Call, memory *os.File, s socket, a address) (seccomp.Answer, error) {
	if a.family() == unix.AF_UNIX {
		return g.decideUnix(call, s, a.path(call.Thread)), nil
	}
	binds, connects := call.Syscall == unix.SYS_BIND, call.Syscall == unix.SYS_CONNECT
	if a.family() == unix.AF_UNSPEC && !connects && !s.isTCP() { // UDP takes that for AF_INET
		return seccomp.Return(unix.EAFNOSUPPORT), nil
	}
	asked := a.internet()
	if !asked.IsValid() {
		return seccomp.Continue, nil
	}
	if binds || !s.isTCP() { // sending binds too
		g.Own.inodes.Store(s.inode, true)
	}
	given := asked
	switch {
	case binds && s.isTCP() && asked.Port() != 0:
		given = g.Listen(asked)
	case binds:
	case s.isTCP():
		given = g.Connect(asked)
	case asked == g.Resolver:
	case asked.Port() == dnsPort:
		given = g.Resolver
		g.noteLookup(s, a)
	default:
		given = g.Send(asked)
	}
	switch {
	case !given.IsValid():
		return seccomp.Return(unix.ECONNREFUSED), nil
	case given == asked:
		return seccomp.Continue, nil
	case connects && !s.isTCP() && given != g.Resolver:
		return connectCopy(call, a, given), nil
	}
	return seccomp.Continue, a.with(given).write(memory) // the kernel then reads it from there
}

// connectCopy connects a UDP socket without changing the caller's address, by replacing the socket.
// getaddrinfo(3) connects one to each of its results, to sort them, and would return the changes.
func connectCopy(call *seccomp.Call, asked address, given netip.AddrPort) seccomp.Answer {
	var to unix.Sockaddr = &unix.SockaddrInet4{Addr: given.Addr().As4(), Port: int(given.Port())}
	if asked.family() == unix.AF_INET6 {
		to = &unix.SockaddrInet6{Addr: given.Addr().As16(), Port: int(given.Port())}
	}
	replacement, err := unix.Socket(int(asked.family()), unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return seccomp.Return(unix.ENETUNREACH)
	}
	defer unix.Close(replacement)
	if unix.Connect(replacement, to) != nil || call.Replace(int(int32(call.Args[0])), replacement) != nil {
		return seccomp.Return(unix.ENETUNREACH)
	}
	return seccomp.Return(0)
}

// nameServices matches the daemons that a C library asks for hosts and users. It does without
// them, so their refusal is no news.
var nameServices = regexp.MustCompile(`^(/var)?/run/(nscd|avahi-daemon|systemd/(resolve|userdb))/`)

func (g *guard) decideUnix(call *seccomp.Call, s socket, path string) seccomp.Answer {
	if call.Syscall == unix.SYS_BIND {
		g.Own.unix.Store(s.inode, path)
		return seccomp.Continue
	}
	if g.AllowsUnix(path, g.Own.hasUnix(path)) {
		return seccomp.Continue
	}
	if !nameServices.MatchString(path) {
		g.Refused("the Unix socket " + path)
	}
	if _, err := os.Stat(path); err != nil {
		return seccomp.Return(unix.ENOENT)
	}
	return seccomp.Return(unix.EACCES) // after ECONNREFUSED, a client may remove the file as stale
}
