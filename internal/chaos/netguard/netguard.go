// Package netguard decides where the connections of a child process and its descendants go. A
// client that ignores the proxy variables would otherwise reach a real provider, unseen.
//
// It changes the address that a process gives to connect(2) or bind(2), through package seccomp.
// It does not see Unix sockets, io_uring, UDP other than DNS, or a program that a daemon such as
// Docker starts.
package netguard

import "net/netip"

// Policy has the decisions about one process. Each function returns the address to use instead,
// which is the given one or else one of IPv4. The zero address refuses the call.
type Policy struct {
	// Connect decides about a TCP connection.
	Connect func(to netip.AddrPort) netip.AddrPort
	// Listen decides about a TCP socket that asks for a fixed port.
	Listen func(at netip.AddrPort) netip.AddrPort
	// Resolver gets the DNS queries over UDP.
	Resolver netip.AddrPort
	// Blind gets the reason why an address could not be read or changed. That call is refused.
	Blind func(error)
}
