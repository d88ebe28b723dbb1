// Package netguard decides about each TCP connection that a child process or its descendants open.
// A client that ignores the proxy variables would otherwise reach a real provider, unseen.
//
// It works on Linux 5.5 and later, without privileges: a seccomp filter makes connect(2) wait for
// this process's answer. It guards against mistakes, and is no sandbox. It does not see UDP, Unix
// sockets, io_uring, or a program that a daemon such as Docker starts.
package netguard

import "net/netip"

// Policy reports whether a connection may be opened. A refused one gets ECONNREFUSED.
type Policy func(to netip.AddrPort) (allowed bool)

// dnsPort is always allowed, since a resolver falls back to TCP.
const dnsPort = 53
