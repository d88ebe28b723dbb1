package provider

// How a process reaches the provider: through a proxy, at the URL in a variable, or by a direct
// connection that is redirected.

import (
	"cmp"
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Caller decides about the calls of one process.
type Caller struct {
	// Serve calls Answer, Perform or Decline, and may take its time before and after. If it returns
	// false, the connection is closed without an answer.
	Serve func(ctx context.Context, call *Call) (answers bool)
	// Unreadable gets the reason why a call could not be recorded, and what to do about it.
	Unreadable func(error)
	// Local returns where a connection to a port of this machine goes, if the server there is the
	// harness's or the service's own. Such calls only pass through.
	Local func(port uint16) (actual uint16, isOwn bool)
	// IsWorker says that the verdict does not cover what the process sends to an allowed host.
	IsWorker bool
}

// Endpoint has the servers of one process.
type Endpoint struct {
	// Environment has the variables that lead the process to them.
	Environment []string

	provider *Provider
	caller   Caller
	ctx      context.Context
	cancel   context.CancelFunc

	mu         sync.Mutex
	ports      []uint16
	redirected map[netip.AddrPort]netip.AddrPort
	sinks      map[netip.AddrPort]netip.AddrPort // by the address that each stands in for, and by its own
}

// silent drops what the servers log about connections that faults have cut.
var silent = log.New(io.Discard, "", 0)

// Open starts the servers of a process. They end with Close, or with the context.
func (p *Provider) Open(ctx context.Context, caller Caller) (*Endpoint, error) {
	e := &Endpoint{
		provider: p, caller: caller, Environment: slices.Clone(p.trust),
		redirected: map[netip.AddrPort]netip.AddrPort{}, sinks: map[netip.AddrPort]netip.AddrPort{},
	}
	e.ctx, e.cancel = context.WithCancel(ctx)
	proxy, err := e.serveHTTP(e.serveProxy)
	if err != nil {
		e.Close()
		return nil, err
	}
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"} {
		e.Environment = append(e.Environment, name+"="+proxy, strings.ToLower(name)+"="+proxy)
	}
	e.Environment = append(e.Environment, "NO_PROXY=", "no_proxy=", "NODE_USE_ENV_PROXY=1")
	for _, variable := range p.routes.variables {
		address, err := e.serveHTTP(func(w http.ResponseWriter, request *http.Request) { e.serveCall(w, request, variable, "") })
		if err != nil {
			e.Close()
			return nil, err
		}
		e.Environment = append(e.Environment, variable+"="+address)
	}
	return e, nil
}

// Close stops the servers, and closes their connections.
func (e *Endpoint) Close() { e.cancel() }

// Passes returns where a connection goes that is not recorded, since it is for a server of the
// harness or of the service, or for an allowed host. Otherwise it returns "".
func (e *Endpoint) Passes(host, port string) (address string) {
	number, _ := strconv.ParseUint(port, 10, 16) // no server has the port 0
	if isLocal(host) {
		e.mu.Lock()
		isEndpoint := slices.Contains(e.ports, uint16(number))
		e.mu.Unlock()
		if isEndpoint {
			return net.JoinHostPort(host, port)
		}
		if actual, isOwn := e.caller.Local(uint16(number)); isOwn {
			return net.JoinHostPort(host, strconv.Itoa(int(actual)))
		}
	}
	if e.provider.routes.allows(e.ctx, host, port, e.caller.IsWorker) {
		return net.JoinHostPort(host, port)
	}
	return ""
}

// Redirect returns an address at which the endpoint stands in for a server.
func (e *Endpoint) Redirect(to netip.AddrPort) (netip.AddrPort, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if at, ok := e.redirected[to]; ok {
		return at, nil
	}
	listener, at, err := e.listen()
	if err != nil {
		return at, err
	}
	e.redirected[to] = at
	host, port := e.provider.NameOf(to.Addr()), strconv.Itoa(int(to.Port()))
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go e.serveConnection(conn, host, port)
		}
	}()
	return at, nil
}

// Send returns where datagrams go. Unless their host is allowed, that is a socket which drops them.
func (e *Endpoint) Send(to netip.AddrPort) (netip.AddrPort, error) {
	host, port := e.provider.NameOf(to.Addr()), strconv.Itoa(int(to.Port()))
	if e.provider.routes.allows(e.ctx, host, port, e.caller.IsWorker) {
		return to, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if at, ok := e.sinks[to]; ok {
		return at, nil
	}
	sink, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return netip.AddrPort{}, err
	}
	context.AfterFunc(e.ctx, func() { _ = sink.Close() })
	go func() { // the kernel drops the later ones, once the socket is full
		if _, err := sink.Read(make([]byte, 1)); err == nil {
			e.provider.routes.Note(Stopped, "UDP to "+nameOf(host, port))
		}
	}()
	at := netip.MustParseAddrPort(sink.LocalAddr().String())
	e.sinks[to] = at
	e.sinks[at] = at
	return at, nil
}

// listen needs the lock.
func (e *Endpoint) listen() (net.Listener, netip.AddrPort, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, netip.AddrPort{}, err
	}
	at := netip.MustParseAddrPort(listener.Addr().String())
	e.ports = append(e.ports, at.Port())
	context.AfterFunc(e.ctx, func() { _ = listener.Close() })
	return e.provider.clock.Watch(listener), at, nil
}

// newServer also takes HTTP/2 without TLS, which it sees after the provider has opened that.
func newServer(handler http.HandlerFunc) *http.Server {
	server := &http.Server{Handler: handler, ErrorLog: silent, Protocols: &http.Protocols{}}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	return server
}

func (e *Endpoint) serveHTTP(handler http.HandlerFunc) (address string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	listener, at, err := e.listen()
	if err != nil {
		return "", err
	}
	server := newServer(handler)
	context.AfterFunc(e.ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }() // it ends with Close
	return "http://" + at.String(), nil
}

func (e *Endpoint) serveProxy(w http.ResponseWriter, request *http.Request) {
	origin := &url.URL{Scheme: cmp.Or(request.URL.Scheme, "http"), Host: request.URL.Host}
	if origin.Host == "" {
		http.Error(w, "this is a proxy, and needs an absolute URL", http.StatusBadRequest)
		return
	}
	passedTo := e.Passes(origin.Hostname(), portOf(origin))
	switch {
	case request.Method == http.MethodConnect:
		e.serveTunnel(w, origin, passedTo)
	case passedTo == "":
		e.serveOrigin(w, request, origin)
	case isLocal(origin.Hostname()):
		passOn(w, request, &url.URL{Scheme: origin.Scheme, Host: passedTo})
	default:
		passOn(w, request, origin)
	}
}

// serveDirect serves a request on a connection that was meant for a server. That may be a proxy
// which the client's own settings name.
func (e *Endpoint) serveDirect(w http.ResponseWriter, request *http.Request, origin *url.URL) {
	isForProxy := request.Method == http.MethodConnect || (request.URL.IsAbs() && request.URL.Host != origin.Host)
	if !isForProxy {
		e.serveOrigin(w, request, origin)
		return
	}
	e.provider.routes.Note(answeredAsProxy, nameOf(origin.Hostname(), origin.Port()))
	e.serveProxy(w, request)
}

// serveOrigin serves a call that was meant for a server. Of one on another machine, an address may
// be all that is known, so the request names it.
func (e *Endpoint) serveOrigin(w http.ResponseWriter, request *http.Request, origin *url.URL) {
	host := origin.Hostname()
	if !isLocal(host) {
		named := url.URL{Host: cmp.Or(request.Host, origin.Host)}
		host = named.Hostname()
	}
	e.serveCall(w, request, hostInName(host), portOf(origin))
}

func portOf(server *url.URL) string {
	if server.Scheme == "https" {
		return cmp.Or(server.Port(), "443")
	}
	return cmp.Or(server.Port(), "80")
}

// serveTunnel answers CONNECT. Node's fetch sends plain HTTP through a tunnel too.
func (e *Endpoint) serveTunnel(w http.ResponseWriter, origin *url.URL, passedTo string) {
	raw, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer raw.Close()
	defer context.AfterFunc(e.ctx, func() { _ = raw.Close() })()
	client := &bufferedConn{Conn: raw, buffer: buffered.Reader}
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	if passedTo == "" {
		e.serveConnection(client, origin.Hostname(), origin.Port())
		return
	}
	server, err := (&net.Dialer{}).DialContext(e.ctx, "tcp", passedTo)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client) // either side may hang up
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
