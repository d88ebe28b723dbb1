package netguard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

const dnsPort = 53

// Rules returns those that enforce the policy.
func (p Policy) Rules() []seccomp.Rule {
	// TCP Fast Open connects without connect(2). A client falls back to that call if it is missing.
	refuseFastOpen := func(syscall uint32, flagsArgument int) seccomp.Rule {
		return seccomp.Rule{
			Syscall: syscall, When: []seccomp.Condition{seccomp.Is(flagsArgument, unix.MSG_FASTOPEN, unix.MSG_FASTOPEN)},
			Handle: func(*seccomp.Call) seccomp.Answer { return seccomp.Return(unix.EOPNOTSUPP) },
		}
	}
	return []seccomp.Rule{
		{Syscall: unix.SYS_CONNECT, Handle: p.handle},
		{Syscall: unix.SYS_BIND, Handle: p.handle},
		refuseFastOpen(unix.SYS_SENDTO, 3), refuseFastOpen(unix.SYS_SENDMSG, 2), refuseFastOpen(unix.SYS_SENDMMSG, 3),
	}
}

func (p Policy) handle(call *seccomp.Call) seccomp.Answer {
	isAllowed, err := p.redirect(call)
	if errors.Is(err, fs.ErrPermission) { // any other error means that the caller has died
		p.Blind(err)
	}
	if err != nil || !isAllowed {
		return seccomp.Return(unix.ECONNREFUSED)
	}
	return seccomp.Continue
}

// redirect replaces the address in the caller's memory, where the kernel then reads it.
func (p Policy) redirect(call *seccomp.Call) (isAllowed bool, err error) {
	memory, err := call.Memory()
	if err != nil {
		return false, err
	}
	defer memory.Close()
	raw := make([]byte, unix.SizeofSockaddrInet6)
	if _, err := memory.ReadAt(raw[:min(int(uint32(call.Args[2])), len(raw))], int64(call.Args[1])); err != nil {
		return false, err
	}
	var host []byte
	switch binary.NativeEndian.Uint16(raw) {
	case unix.AF_INET:
		host = raw[4:8]
	case unix.AF_INET6:
		host = raw[8:24]
	default:
		return true, nil
	}
	ip, _ := netip.AddrFromSlice(host) // both lengths are valid
	asked := netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(raw[2:]))
	given := p.decide(call, asked)
	if given == asked || !given.IsValid() {
		return given.IsValid(), nil
	}
	binary.BigEndian.PutUint16(raw[2:], given.Port())
	if given.Addr() != asked.Addr() {
		mapped := given.Addr().As16()
		copy(host, mapped[len(mapped)-len(host):])
	}
	_, err = memory.WriteAt(raw[:min(int(uint32(call.Args[2])), len(raw))], int64(call.Args[1]))
	return true, err
}

func (p Policy) decide(call *seccomp.Call, asked netip.AddrPort) netip.AddrPort {
	protocol := make([]byte, 32)
	size, err := unix.Getxattr(fmt.Sprintf("/proc/%d/fd/%d", call.Thread, int32(call.Args[0])), "system.sockprotoname", protocol)
	isTCP := err != nil || strings.Contains(string(protocol[:size]), "TCP")
	connects := call.Syscall == unix.SYS_CONNECT
	switch {
	case isTCP && connects:
		return p.Connect(asked)
	case isTCP && asked.Port() != 0:
		return p.Listen(asked)
	case connects && asked.Port() == dnsPort:
		return p.Resolver
	}
	return asked
}
