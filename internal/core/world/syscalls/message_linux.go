//go:build amd64 || arm64

package syscalls

// The messages of recvmsg and sendmsg, and of their twins for several. Their pointers may lead into
// the caller's stack, so they stay in local variables.

import (
	"net/netip"
	"syscall"
	"unsafe"
)

// message is a struct mmsghdr. Only its header exists in recvmsg and sendmsg.
type message struct {
	syscall.Msghdr
	length uint32
}

//go:nosplit
func (c *Call) message(n int) *message {
	return (*message)(unsafe.Add(c.pointer(1), uintptr(n)*unsafe.Sizeof(message{})))
}

// Message returns the data and the address of the call's nth message. A connected socket has none.
func (c *Call) Message(n int) (data []byte, to netip.AddrPort) {
	m := c.message(n)
	for _, part := range unsafe.Slice(m.Iov, m.Iovlen) {
		data = append(data, unsafe.Slice(part.Base, part.Len)...)
	}
	switch name := unsafe.Slice(m.Name, m.Namelen); {
	case len(name) >= syscall.SizeofSockaddrInet6 && name[0] == syscall.AF_INET6:
		to = netip.AddrPortFrom(netip.AddrFrom16([16]byte(name[8:24])), uint16(name[2])<<8|uint16(name[3]))
	case len(name) >= syscall.SizeofSockaddrInet4:
		to = netip.AddrPortFrom(netip.AddrFrom4([4]byte(name[4:8])), uint16(name[2])<<8|uint16(name[3]))
	}
	return data, to
}

// FillMessage stores a datagram in the call's first message, and returns how many bytes fit.
func (c *Call) FillMessage(data []byte, from netip.AddrPort) (filled int) {
	m := c.message(0)
	for _, part := range unsafe.Slice(m.Iov, m.Iovlen) {
		filled += copy(unsafe.Slice(part.Base, part.Len), data[filled:])
	}
	if m.Controllen, m.Flags = 0, 0; filled < len(data) {
		m.Flags = syscall.MSG_TRUNC
	}
	if ip, port := from.Addr().As4(), from.Port(); m.Name != nil {
		name := [syscall.SizeofSockaddrInet4]byte{syscall.AF_INET, 0, byte(port >> 8), byte(port), ip[0], ip[1], ip[2], ip[3]}
		copy(unsafe.Slice(m.Name, m.Namelen), name[:])
		m.Namelen = syscall.SizeofSockaddrInet4
	}
	return filled
}

// SetLength stores the result for the nth message of recvmmsg or sendmmsg.
func (c *Call) SetLength(n, length int) { c.message(n).length = uint32(length) }
