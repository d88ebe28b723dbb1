package player

// Where the connections of a service's process go. The guard leads each to the run's provider,
// unless it is for the run itself or for an allowed host.

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/chaos/netguard"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

// startProgram starts a process of the service, with an endpoint and a guard of its own.
func (l *incarnation) startProgram() (err error) {
	r := l.run
	l.endpoint, err = r.provider.Open(r.context, provider.Caller{
		Serve: l.serveCall, Local: l.localPort, IsWorker: l.name != publisher,
		Unreadable: func(err error) {
			r.fail(fmt.Errorf("%w: a call of %s cannot be recorded: %w; give its client a URL with --url-env NAME, or except the host with --allow HOST",
				ErrInconclusive, l.name, err))
		},
	})
	if err != nil {
		return err
	}
	l.command.Env = append(l.command.Env, l.endpoint.Environment...)
	var rules []seccomp.Rule
	if seccomp.Available() == nil {
		rules = netguard.Policy{
			Connect: l.route, Listen: l.listenAt, Resolver: r.provider.ResolverAddress(),
			Blind: func(err error) {
				r.fail(fmt.Errorf("%w: the connections of %s cannot be inspected, as when it becomes another user: %w; run it as the user of simrun",
					ErrInconclusive, l.name, err))
			},
		}.Rules()
	}
	if err = l.startGroup(rules); err != nil {
		l.endpoint.Close()
	}
	return err
}

// startGroup starts the process under some rules, and on the run's clock if that skips.
func (l *incarnation) startGroup(rules []seccomp.Rule) error {
	start := func() (err error) {
		l.killGroup, err = child.StartGroup(l.command)
		return err
	}
	switch {
	case l.run.skips():
		return l.run.clock.Start(l.command, start, rules...)
	case len(rules) == 0:
		return start()
	}
	_, err := seccomp.Start(l.command, rules, start)
	return err
}

// escapeError is for a process that has reached its proxy, although the guard has seen no
// connection. A daemon has then started it, and nothing stops its calls.
func (l *incarnation) escapeError() error {
	if !l.opaque || l.isGuarded.Load() || l.run.options.Service.Unguarded {
		return nil
	}
	return fmt.Errorf("%w: %s runs outside the process that simrun has started, as in a container, so its direct calls "+
		"cannot be stopped; run simrun inside the container, or accept that with --unguarded", ErrWorker, l.name)
}

const dnsPort = 53

// route decides about a connection. A publisher, and a worker in a random run, may reach this
// machine: nothing that they do there would be compared. They may not reach a MongoDB, which has
// the user's data.
func (l *incarnation) route(to netip.AddrPort) netip.AddrPort {
	r := l.run
	l.isGuarded.Store(true)
	host, port := r.provider.NameOf(to.Addr()), strconv.Itoa(int(to.Port()))
	if passedTo := l.endpoint.Passes(host, port); passedTo != "" {
		_, port, _ = net.SplitHostPort(passedTo) // it has both
		actual, _ := strconv.Atoi(port)
		return netip.AddrPortFrom(to.Addr(), uint16(actual))
	}
	if isMongoPort(to.Port(), append(r.options.Service.Settings(), r.options.URI)) {
		r.fail(fmt.Errorf("%w: %s connects to the MongoDB at %s, which may hold your data, so that was refused; "+
			"it must read its connection string from %s, or from the variable that you name with --uri-env NAME",
			ErrInconclusive, l.name, net.JoinHostPort(host, port), cmp.Or(r.options.Service.URIVariable, URIVariable)))
		return netip.AddrPort{}
	}
	isCompared := l.name != publisher && r.trial.Load() != nil
	isLoopback := to.Addr().IsLoopback() && host == to.Addr().String()
	if to.Port() == dnsPort || (isLoopback && !isCompared) {
		return to
	}
	at, err := l.endpoint.Redirect(to)
	r.fail(err)
	return at
}

// localPort implements provider.Caller.Local. A process's own server comes before another's.
func (l *incarnation) localPort(port uint16) (actual uint16, isOwn bool) {
	suffix := fmt.Sprint(":", port)
	if strings.HasSuffix(l.proxy.Addr().String(), suffix) || strings.HasSuffix(l.run.reports, suffix) {
		return port, true
	}
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	for _, each := range listeners.all {
		isCandidate := each.owner == l || (each.owner.run == l.run && l.name == publisher && !isOwn)
		if isCandidate && (each.asked == port || each.actual == port) {
			actual = each.actual
			isOwn = true
		}
	}
	return actual, isOwn
}

// listeners has the fixed ports on which the processes of all runs listen.
var listeners struct {
	mu  sync.Mutex
	all []listener
}

type listener struct {
	owner         *incarnation
	asked, actual uint16
}

// listenAt gives a process a free port in place of one that is taken, so that workers with a fixed
// port, as for a health check, run side by side.
func (l *incarnation) listenAt(at netip.AddrPort) netip.AddrPort {
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	isTaken := false
	for _, each := range listeners.all {
		if each.owner == l && (each.asked == at.Port() || each.actual == at.Port()) { // its second address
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
	listeners.all = append(listeners.all, listener{l, at.Port(), actual})
	return netip.AddrPortFrom(at.Addr(), actual)
}

// releasePorts is for a process that has exited.
func (l *incarnation) releasePorts() {
	listeners.mu.Lock()
	defer listeners.mu.Unlock()
	listeners.all = slices.DeleteFunc(listeners.all, func(each listener) bool { return each.owner == l })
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
