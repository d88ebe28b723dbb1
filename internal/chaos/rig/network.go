package rig

// Where the connections of a user's process go. The guard leads each to the rig's provider, unless
// it is for the rig itself, for a server that the service has started, or for an allowed host.

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/chaos/netguard"
	"github.com/fencepost-sim/fencepost/internal/chaos/proctree"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// Network says where the connections of guarded programs go.
type Network struct {
	// Routes says how outside calls arrive, and who answers them.
	Routes *provider.Routes
	// Settings has the programs' commands and environment. A MongoDB that they name is out of
	// bounds.
	Settings []string
	// URIVariable is the variable for the connection string that the user has named, if any.
	URIVariable string
	// Unguarded accepts that direct connections may reach real servers.
	Unguarded bool
}

// startGuarded starts a process of the service, with an endpoint and a guard of its own.
func (p *Process) startGuarded() (err error) {
	r := p.rig
	p.endpoint, err = r.Provider.Open(r.Context, provider.Caller{
		Serve: p.Observer.Call, Local: p.localPort, IsWorker: !p.IsPublisher(),
		Unreadable: func(err error) {
			r.Fail(fmt.Errorf("%w: a call of %s cannot be recorded: %w", ErrInconclusive, p.Name, err))
		},
	})
	if err != nil {
		return err
	}
	p.Cmd.Env = append(p.Cmd.Env, p.endpoint.Environment...)
	var rules []seccomp.Rule
	if seccomp.Available() == nil {
		rules = netguard.Policy{
			Connect: p.route, Listen: p.listenAt, Send: p.routeDatagram, Resolver: r.Provider.ResolverAddress(),
			AllowsUnix: p.allowsUnix, Own: &r.sockets, Refused: r.noteRefusal,
			Blind: func(err error) {
				r.Fail(fmt.Errorf("%w: the connections of %s cannot be inspected, as when it becomes another user: %w; run it as the user of simrun",
					ErrInconclusive, p.Name, err))
			},
		}.Rules()
	}
	if err = p.startTree(rules); err != nil {
		p.endpoint.Close()
	}
	return err
}

// startTree starts the process under some rules, and on the rig's clock if that skips.
func (p *Process) startTree(rules []seccomp.Rule) error {
	start := func() (err error) {
		p.tree, err = proctree.Start(p.Cmd)
		return err
	}
	switch {
	case p.rig.Skips():
		return p.rig.Clock.Start(p.Cmd, start, rules...)
	case len(rules) == 0:
		return start()
	}
	_, err := seccomp.Start(p.Cmd, rules, start)
	return err
}

// escapeError is for a process that has reached its proxy, although the guard has seen no
// connection. A daemon has then started it, and nothing stops its calls.
func (p *Process) escapeError() error {
	if !p.IsGuarded || p.wasRouted.Load() || p.rig.options.Network.Unguarded {
		return nil
	}
	return fmt.Errorf("%w: %s runs outside the process that simrun has started, as in a container, so its direct calls "+
		"cannot be stopped; run simrun inside the container, or accept that with --unguarded", ErrWorker, p.Name)
}

func (r *Rig) noteRefusal(what string) {
	treatment := provider.Stopped
	if what == netguard.IOURing {
		treatment = provider.Withheld
	}
	r.options.Network.Routes.Note(treatment, what)
}

// route decides about a connection. Loopback is no exception, since a mail relay, a proxy or a
// tunnel may listen there.
func (p *Process) route(to netip.AddrPort) netip.AddrPort {
	r := p.rig
	p.wasRouted.Store(true)
	host, port := r.Provider.NameOf(to.Addr()), strconv.Itoa(int(to.Port()))
	if passedTo := p.endpoint.Passes(host, port); passedTo != "" {
		_, port, _ = net.SplitHostPort(passedTo) // it has both
		actual, _ := strconv.Atoi(port)
		return netip.AddrPortFrom(to.Addr(), uint16(actual))
	}
	if isMongoPort(to.Port(), append(slices.Clip(r.options.Network.Settings), r.options.URI)) {
		r.Fail(fmt.Errorf("%w: %s connects to the MongoDB at %s, which may hold your data, so that was refused; %s",
			ErrInconclusive, p.Name, net.JoinHostPort(host, port), r.mongoAdvice()))
		return netip.AddrPort{}
	}
	if store := r.storeAt(to.Port()); store != nil {
		r.Fail(fmt.Errorf("%w: %s connects to the %s at %s, which may hold your data, so that was refused; %s",
			ErrInconclusive, p.Name, store.Name(), net.JoinHostPort(host, port), store.advice()))
		return netip.AddrPort{}
	}
	at, err := p.endpoint.Redirect(to)
	r.Fail(err)
	return at
}

// routeDatagram decides about UDP other than DNS.
func (p *Process) routeDatagram(to netip.AddrPort) netip.AddrPort {
	r := p.rig
	isLocal := to.Addr().IsLoopback() && r.Provider.NameOf(to.Addr()) == to.Addr().String()
	if isLocal && r.sockets.OwnerOfUDP(to.Port()) == netguard.Guarded {
		p.noteOwnServer("UDP between its own sockets")
		return to
	}
	at, err := p.endpoint.Send(to)
	r.Fail(err)
	return at
}

// localPort implements provider.Caller.Local. While a server of the service is down, its port
// still counts as its own, so that the kernel refuses the connection.
func (p *Process) localPort(port uint16) (actual uint16, isOwn bool) {
	r := p.rig
	suffix := fmt.Sprint(":", port)
	if strings.HasSuffix(p.proxy.Addr().String(), suffix) || strings.HasSuffix(r.reports, suffix) || p.hasRelayAt(suffix) {
		return port, true
	}
	actual = p.actualPort(port)
	_, isFixed := r.fixedPorts.Load(port)
	owner := r.sockets.OwnerOfTCP(actual)
	if owner == netguard.Stranger || (owner == netguard.Nobody && !isFixed) {
		return 0, false
	}
	if !isFixed { // the kernel draws another for each process
		suffix = ":*"
	}
	p.noteOwnServer("localhost" + suffix)
	return actual, true
}

// allowsUnix implements netguard.Policy.AllowsUnix. With Unguarded, the command may ask a daemon
// such as Docker's to start the worker.
func (p *Process) allowsUnix(path string, isOwn bool) bool {
	if isOwn {
		p.noteOwnServer("its own Unix sockets")
	}
	network := p.rig.options.Network
	return isOwn || network.Routes.AllowsUnix(path, !p.IsPublisher()) || network.Unguarded
}

// noteOwnServer leaves the publisher out, whose calls are never compared.
func (p *Process) noteOwnServer(name string) {
	if !p.IsPublisher() {
		p.rig.options.Network.Routes.Note(provider.OwnServer, name)
	}
}

// actualPort returns the port that listenAt has given in place of another. A process's own server
// comes before another's.
func (p *Process) actualPort(asked uint16) uint16 {
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	actual := asked
	for _, each := range slices.Backward(listeners.all) {
		if each.owner.rig != p.rig || each.asked != asked {
			continue
		}
		actual = each.actual
		if each.owner == p {
			break
		}
	}
	return actual
}

// listeners has the fixed ports on which the processes of all rigs listen.
var listeners struct {
	mu  sync.Mutex
	all []listener
}

type listener struct {
	owner         *Process
	asked, actual uint16
}

// listenAt gives a process a free port in place of one that is taken, so that workers with a fixed
// port, as for a health check, run side by side.
func (p *Process) listenAt(at netip.AddrPort) netip.AddrPort {
	p.rig.fixedPorts.Store(at.Port(), true)
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	isTaken := false
	for _, each := range listeners.all {
		if each.owner == p && (each.asked == at.Port() || each.actual == at.Port()) { // its second address
			return netip.AddrPortFrom(at.Addr(), each.actual)
		}
		isTaken = isTaken || each.actual == at.Port()
	}
	actual := at.Port()
	if isTaken {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return at
		}
		defer free.Close()
		actual = uint16(free.Addr().(*net.TCPAddr).Port)
	}
	listeners.all = append(listeners.all, listener{p, at.Port(), actual})
	return netip.AddrPortFrom(at.Addr(), actual)
}

// releasePorts is for a process that has exited.
func (p *Process) releasePorts() {
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	listeners.all = slices.DeleteFunc(listeners.all, func(each listener) bool { return each.owner == p })
}

// mongoHosts matches a connection string, with its hosts in the first group.
var mongoHosts = regexp.MustCompile(`mongodb://(?:[^\s/]*@)?([^\s/?"']+)`)

// isMongoPort reports whether a port is one of MongoDB's defaults, or that of a connection string
// in one of the texts. A connection shows no host name, so only the port is compared.
func isMongoPort(port uint16, texts []string) bool {
	for _, match := range mongoHosts.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		if strings.Contains(match[1]+",", fmt.Sprintf(":%d,", port)) {
			return true
		}
	}
	return port >= 27017 && port <= 27019
}
