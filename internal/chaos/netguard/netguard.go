// Package netguard decides where the sockets of a child process and its descendants lead. A client
// that ignores the proxy variables would otherwise reach a real provider, unseen.
//
// It denies what it does not know. Through package seccomp it changes the addresses of TCP and UDP,
// and refuses other programs' Unix sockets, every further kind of socket, and io_uring. It does not
// see files, or a program that a daemon such as Docker starts.
package netguard

import "net/netip"

// Policy has the decisions about one process. Each function of an address returns the one to use
// instead, which is the given one or else one of IPv4. The zero address refuses the call.
type Policy struct {
	// Connect decides about a TCP connection.
	Connect func(to netip.AddrPort) netip.AddrPort
	// Listen decides about a TCP socket that asks for a fixed port.
	Listen func(at netip.AddrPort) netip.AddrPort
	// Send decides about UDP other than DNS. It is also asked about a socket that never sends,
	// since programs connect one to learn their own address.
	Send func(to netip.AddrPort) netip.AddrPort
	// Resolver gets the DNS queries over UDP.
	Resolver netip.AddrPort
	// AllowsUnix decides about a Unix socket. An abstract name begins with @. isOwn says that the
	// socket is among Own.
	AllowsUnix func(path string, isOwn bool) bool
	// Own gets the sockets that the process binds. Processes that share it may reach each other.
	Own *Sockets
	// Refused gets the name of each thing that the guard refuses by itself, such as IOURing.
	Refused func(what string)
	// Blind gets the reason why an address could not be read or changed. That call is refused.
	Blind func(error)
}

// IOURing is refused because it connects without a system call. Docker refuses it too, so clients
// fall back to epoll.
const IOURing = "io_uring"
