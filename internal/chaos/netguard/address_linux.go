package netguard

// The socket and the addresses that a system call names.

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// socket is the first argument of a call.
type socket struct{ inode, protocol string }

// socketOf returns fs.ErrNotExist if the argument is no socket.
func socketOf(call *seccomp.Call) (socket, error) {
	link := fmt.Sprintf("/proc/%d/fd/%d", call.Thread, int32(call.Args[0]))
	target, err := os.Readlink(link)
	if err != nil {
		return socket{}, err
	}
	inode, ok := strings.CutPrefix(target, "socket:")
	if !ok {
		return socket{}, fs.ErrNotExist
	}
	protocol := make([]byte, 32)
	size, err := unix.Getxattr(link, "system.sockprotoname", protocol)
	return socket{strings.Trim(inode, "[]"), string(protocol[:max(0, size)])}, err
}

func (s socket) isTCP() bool { return strings.Contains(s.protocol, "TCP") }

// address is a struct sockaddr, with its place in the caller's memory.
type address struct {
	at  int64
	raw []byte
}

// The layout of struct msghdr and struct mmsghdr, and the most of those that one call takes.
const nameLengthAt, messageSize, maxMessages = 8, 64, 1024

// addressesOf reads those of connect(2), bind(2) or a call that sends.
func addressesOf(call *seccomp.Call, memory *os.File) (all []address, err error) {
	add := func(at uint64, length uint32) {
		if err != nil || at == 0 || length < 2 {
			return
		}
		a := address{int64(at), make([]byte, min(length, unix.SizeofSockaddrAny))}
		if _, err = memory.ReadAt(a.raw, a.at); err == nil {
			all = append(all, a)
		}
	}
	messages := 0
	switch call.Syscall {
	case unix.SYS_SENDMMSG:
		messages = int(min(uint32(call.Args[2]), maxMessages))
	case unix.SYS_SENDMSG:
		messages = 1
	case unix.SYS_SENDTO:
		add(call.Args[4], uint32(call.Args[5]))
	default:
		add(call.Args[1], uint32(call.Args[2]))
	}
	for i := 0; i < messages && err == nil; i++ {
		var name uint64
		var length uint32
		name, length, err = nameOfMessage(memory, int64(call.Args[1])+int64(i*messageSize))
		add(name, length)
	}
	return all, err
}

// nameOfMessage reads where a struct msghdr has its address.
func nameOfMessage(memory *os.File, at int64) (name uint64, length uint32, err error) {
	var header [nameLengthAt + 4]byte
	_, err = memory.ReadAt(header[:], at)
	return binary.NativeEndian.Uint64(header[:]), binary.NativeEndian.Uint32(header[nameLengthAt:]), err
}

func (a address) family() uint16 { return binary.NativeEndian.Uint16(a.raw) }

// host returns the bytes of an IP address, or nil.
func (a address) host() []byte {
	switch {
	case a.family() == unix.AF_INET && len(a.raw) >= 8:
		return a.raw[4:8]
	case a.family() == unix.AF_INET6 && len(a.raw) >= 24:
		return a.raw[8:24]
	}
	return nil
}

// internet returns the zero value for another family.
func (a address) internet() netip.AddrPort {
	ip, ok := netip.AddrFromSlice(a.host())
	if !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(a.raw[2:]))
}

// with returns a copy of an IP address that leads elsewhere.
func (a address) with(to netip.AddrPort) address {
	changed := address{a.at, slices.Clone(a.raw)}
	binary.BigEndian.PutUint16(changed.raw[2:], to.Port())
	mapped, host := to.Addr().As16(), changed.host()
	copy(host, mapped[len(mapped)-len(host):])
	return changed
}

func (a address) write(memory *os.File) error {
	_, err := memory.WriteAt(a.raw, a.at)
	return err
}

// path returns the absolute path of a Unix socket, or its abstract name after an @.
func (a address) path(thread int) string {
	name := string(a.raw[2:])
	if abstract, ok := strings.CutPrefix(name, "\x00"); ok {
		return "@" + strings.TrimRight(abstract, "\x00")
	}
	name, _, _ = strings.Cut(name, "\x00")
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	folder, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", thread)) // the caller may have died
	return filepath.Join(folder, name)
}
