package simos

// Names, listeners and dialing. Each process is a host under its own name.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// The injection points of the network. The name of the other host follows.
const (
	PointDial = "net.dial."
	PointSend = "net.send."
)

const firstEphemeralPort = 40000

// ipOf is in 198.18.0.0/16, which RFC 2544 reserves for tests. The services are on loopback.
func ipOf(host int) net.IP {
	if host == 0 {
		return net.IPv4(127, 0, 0, 1)
	}
	return net.IPv4(198, 18, byte(host>>8), byte(host))
}

// resolve returns the number of a host: 0 for loopback.
func (k *Kernel) resolve(name string) (int, error) {
	ip := net.ParseIP(name)
	if name == "" || ip.IsLoopback() || ip.IsUnspecified() {
		return 0, nil
	}
	if host, known := k.hostNamed(name); known {
		return host, nil
	}
	return 0, k.noSuchHost(name)
}

// hostNamed takes a name or an IP address.
func (k *Kernel) hostNamed(name string) (host int, known bool) {
	ip := net.ParseIP(name)
	for host, known := range k.hosts {
		if strings.EqualFold(known, strings.TrimSuffix(name, ".")) || ip.Equal(ipOf(host)) {
			return host, true
		}
	}
	return 0, false
}

func isLoopback(address string) bool {
	name, _, _ := net.SplitHostPort(address)
	return strings.EqualFold(name, servicesHost) || net.ParseIP(name).IsLoopback()
}

// aliasOf returns the IP of an address in 127.0.0.0/8 other than 127.0.0.1. On the realistic
// machine each of those has ports of its own, as on Linux. For any other address it returns the
// zero value.
func (p *Process) aliasOf(address string) netip.Addr {
	name, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(name)
	ip = ip.Unmap()
	if !p.state.Realistic || !ip.Is4() || !ip.IsLoopback() || ip == addrPort(0, 0).Addr() {
		return netip.Addr{}
	}
	return ip
}

// wildcardOf returns the IP that a socket reports if it is bound to all interfaces, or else nil.
func wildcardOf(network, address string) net.IP {
	name, _, _ := net.SplitHostPort(address)
	switch {
	case name != "" && !net.ParseIP(name).IsUnspecified():
		return nil
	case strings.HasSuffix(network, "4"):
		return net.IPv4zero.To4()
	}
	return net.IPv6unspecified
}

func (k *Kernel) parse(address string) (host, port int, err error) {
	name, service, err := net.SplitHostPort(address)
	if err != nil {
		return 0, 0, err
	}
	port, named := map[string]int{"": 0, "http": 80, "https": 443}[service]
	if !named {
		if port, err = strconv.Atoi(service); err != nil || port < 0 || port > 65535 {
			return 0, 0, &net.AddrError{Err: "invalid port", Addr: address}
		}
	}
	host, err = k.resolve(name)
	return host, port, err
}

func (p *Process) parseTCP(network, address string) (host, port int, err error) {
	switch {
	case strings.HasPrefix(network, "tcp"):
		return p.kernel.parse(address)
	case strings.HasPrefix(network, "unix"), strings.HasPrefix(network, "ip"):
		return 0, 0, p.RefuseSocket(network)
	}
	return 0, 0, net.UnknownNetworkError(network)
}

// Interfaces lists the loopback interface and the host's, each with its address.
func (p *Process) Interfaces() ([]net.Interface, []net.Addr) {
	const up = net.FlagUp | net.FlagRunning
	hardware := net.HardwareAddr{2, 0, 0, 0, byte(p.host >> 8), byte(p.host)}
	return []net.Interface{
		{Index: 1, MTU: 65536, Name: "lo", Flags: up | net.FlagLoopback},
		{Index: 2, MTU: 1500, Name: "eth0", Flags: up | net.FlagBroadcast, HardwareAddr: hardware},
	}, []net.Addr{
		&net.IPNet{IP: ipOf(0), Mask: net.CIDRMask(8, 32)}, &net.IPNet{IP: ipOf(p.host), Mask: net.CIDRMask(16, 32)},
	}
}

func (k *Kernel) ephemeral(host int) *net.TCPAddr {
	k.lastPort++
	return &net.TCPAddr{IP: ipOf(host), Port: k.lastPort}
}

// listenerAt prefers IPv4, since hosts have no other addresses.
func (k *Kernel) listenerAt(host, port int, alias netip.Addr) (found *listener) {
	for _, l := range k.listeners {
		if l.owner.host == host && l.address.Port == port && l.hears(alias) && (found == nil || found.family == 6) {
			found = l
		}
	}
	return found
}

// familyOf returns the one IP version that a listener takes its port for, or 0 for both.
func familyOf(network, address string) int {
	name, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(name)
	switch specific := ip != nil && !ip.IsUnspecified(); {
	case network == "tcp4", specific && ip.To4() != nil:
		return 4
	case network == "tcp6", specific:
		return 6
	}
	return 0
}

// Lookup is net.LookupHost.
func (p *Process) Lookup(name string) (net.IP, error) {
	if alias := p.aliasOf(net.JoinHostPort(name, "")); alias.IsValid() {
		return alias.AsSlice(), nil
	}
	if ip := p.kernel.storeIP(name); ip != nil {
		return ip, nil
	}
	_, isProcess := p.kernel.hostNamed(name)
	if h := p.kernel.handlers[p.kernel.ServedName(name)]; h != nil && !isProcess {
		return h.ip, nil
	}
	host, err := p.kernel.resolve(name)
	return ipOf(host), err
}

// Listen is net.Listen. Every listener is reachable under its process's name, and the result says
// so if that takes another host to one on loopback.
func (p *Process) Listen(network, address string) (net.Listener, error) {
	if network == "unix" {
		return p.listenUnix(address)
	}
	k := p.kernel
	host, port, err := p.parseTCP(network, address)
	family := familyOf(network, address)
	alias := p.aliasOf(address)
	conflicts := func(l *listener) bool {
		sharesIP := l.hears(alias) || wildcardOf(network, address) != nil
		return l.owner.host == p.host && l.address.Port == port && sharesIP && (family == 0 || l.family == 0 || family == l.family)
	}
	switch {
	case err != nil:
	case host != 0 && host != p.host:
		err = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case slices.ContainsFunc(k.listeners, conflicts):
		if err = os.NewSyscallError("bind", syscall.EADDRINUSE); p.reusesPorts {
			diskHost{p}.Refuse("SO_REUSEPORT", "a process listens twice on one port, with SO_REUSEPORT")
		}
	default:
		l := &listener{owner: p, address: k.ephemeral(p.host), family: family, alias: alias, tcpTimers: goTimers}
		l.address.Port = cmp.Or(port, l.address.Port)
		if p != k.services && isLoopback(address) {
			l.bindToLoopback(port == 0)
		}
		if p.state.Realistic {
			l.wildcard = wildcardOf(network, address)
		}
		k.listeners = append(k.listeners, l)
		k.BoundFixedAddress = k.BoundFixedAddress || port != 0
		k.unheard[portOf{p.host, l.address.Port}] = ""
		return l, nil
	}
	return nil, &net.OpError{Op: "listen", Net: network, Err: err}
}

// Dial is net.Dial. Loopback leads to the process itself, or else to the services.
func (p *Process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if store := p.kernel.endpointAt(address); store != nil {
		return store.connect(ctx, p)
	}
	if backend, err := p.kernel.Connect(ctx, p, network, address); backend != nil || err != nil {
		return backend, err
	}
	if network == "unix" {
		return p.dialUnix(address)
	}
	c, err := p.dial(ctx, network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: namedAddress(address), Err: err}
	}
	return stream{c}, nil
}

type namedAddress string

func (namedAddress) Network() string  { return "tcp" }
func (a namedAddress) String() string { return string(a) }

var errRefused = os.NewSyscallError("connect", syscall.ECONNREFUSED)

func (p *Process) dial(ctx context.Context, network, address string) (*conn, error) {
	spend(connectTime)
	k := p.kernel
	if err := k.wrongPortOfStore(address); err != nil {
		return nil, err
	}
	name, _, _ := net.SplitHostPort(address)
	_, isProcess := k.hostNamed(name)
	name = k.ServedName(name)
	served := k.handlers[name] != nil && !isProcess
	if served {
		address = k.HandlerAddress(name)
	}
	host, port, err := p.parseTCP(network, address)
	alias := p.aliasOf(address)
	switch {
	case err != nil:
		return nil, err
	case host == 0 && k.listenerAt(p.host, port, alias) != nil:
		host = p.host
	case host == 0 && k.listenerAt(0, port, alias) == nil && k.loopbackPorts[port] != 0:
		host = k.loopbackPorts[port]
	case host == 0 && k.listenerAt(0, port, alias) == nil:
		k.dialedInVain(portOf{p.host, port}, address)
		return nil, fmt.Errorf("%w (simulated: dial another process by its name)", errRefused)
	}
	var delay time.Duration
	what := fmt.Sprintf("connect to %s:%d", k.hosts[host], port)
	if p.linkTo(host).SendPacket(Packet{Point: PointDial + k.hosts[host], Text: what}, func(t Transit) { delay = t.Delay }) != nil {
		return nil, errRefused
	}
	if l := k.listenerAt(host, port, alias); l != nil {
		delay = max(delay, p.cutOffFrom(l.owner), l.owner.cutOffFrom(p))
	}
	if err := p.awaitHandshake(ctx, what, host, delay); err != nil {
		return nil, err
	}
	l := k.listenerAt(host, port, alias)
	if l == nil {
		p.linkTo(host).Note(what + faultspec.Refused)
		return nil, errRefused
	}
	from, to := k.ephemeral(p.host), &net.TCPAddr{IP: ipOf(host), Port: port}
	if named, _, _ := k.parse(address); named == 0 && host == p.host { // by loopback
		from.IP, to.IP = ipOf(0), ipOf(0)
		if alias.IsValid() {
			to.IP = alias.AsSlice()
		}
	} else if host != p.host && p != k.services && l.loopbackAt != "" {
		k.NotSimulated("loopback "+l.loopbackAt, "a process reaches a listener that "+k.hosts[host]+" has bound to loopback, at "+
			l.loopbackAt+". In production only that host could")
	}
	c := l.connect(p, from, to)
	c.refusesTLS = served
	return c, nil
}

// slowHandshake is the delay from which the timeline shows that a dial waits. An HTTP client gives
// up without cancelling its dial, so a remark at the end would not be enough.
const slowHandshake = time.Second

// awaitHandshake waits for the answer to the dial that what describes.
func (p *Process) awaitHandshake(ctx context.Context, what string, host int, delay time.Duration) error {
	began := time.Now()
	if delay >= slowHandshake {
		p.linkTo(host).Note(what + faultspec.Unanswered)
	}
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	err := cmp.Or(p.kernel.awaitHost(ctx, host), ctx.Err())
	if waited := time.Since(began); err != nil && waited > 0 {
		outcome := "timed out"
		if errors.Is(err, context.Canceled) {
			outcome = "cancelled"
		}
		p.linkTo(host).Note(fmt.Sprintf("%s → %s after %v", what, outcome, waited.Round(time.Millisecond)))
	}
	return err
}

func (p *Process) linkTo(host int) Link {
	if host == p.host && !p.loopbackFails {
		return unfailing{}
	}
	return p.Link
}

// cutOffFrom is how much longer nothing gets from the process to the other.
func (p *Process) cutOffFrom(other *Process) time.Duration {
	return max(p.linkTo(other.host).PartitionedFor(), other.linkTo(p.host).PartitionedFor(), p.Link.CutFor(other.state.Host))
}
