package provider

// How a process reaches the provider: through a proxy, or at the URL in a variable.

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Caller decides about the calls of one process.
type Caller struct {
	// Serve calls Answer, Perform or Decline, and may take its time before and after. If it returns
	// false, the connection is closed without an answer.
	Serve func(ctx context.Context, call *Call) (answers bool)
	// Unreadable gets the reason why a call could not be recorded.
	Unreadable func(error)
	// Exempt is the host and port of the harness's own server, whose calls only pass through.
	Exempt string
}

// Endpoint has the servers of one process.
type Endpoint struct {
	// Environment has the variables that lead the process to them.
	Environment []string

	provider *Provider
	caller   Caller
	ctx      context.Context
	cancel   context.CancelFunc
	ports    []uint16
}

// silent drops what net/http logs about connections that faults have cut.
var silent = log.New(io.Discard, "", 0)

// Open starts the servers of a process. They end with Close, or with the context.
func (p *Provider) Open(ctx context.Context, caller Caller) (*Endpoint, error) {
	e := &Endpoint{provider: p, caller: caller, Environment: slices.Clone(p.trust)}
	e.ctx, e.cancel = context.WithCancel(ctx)
	proxy, err := e.listen(e.serveProxy)
	if err != nil {
		e.Close()
		return nil, err
	}
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"} {
		e.Environment = append(e.Environment, name+"="+proxy, strings.ToLower(name)+"="+proxy)
	}
	e.Environment = append(e.Environment, "NO_PROXY=", "no_proxy=", "NODE_USE_ENV_PROXY=1")
	for _, variable := range p.routes.variables {
		address, err := e.listen(func(w http.ResponseWriter, request *http.Request) {
			e.serveCall(w, request, variable, nil)
		})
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

// Listens reports whether an address is one of the endpoint's.
func (e *Endpoint) Listens(at netip.AddrPort) bool {
	return at.Addr().IsLoopback() && slices.Contains(e.ports, at.Port())
}

func (e *Endpoint) listen(handler http.HandlerFunc) (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	e.ports = append(e.ports, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	server := &http.Server{Handler: handler, ErrorLog: silent}
	context.AfterFunc(e.ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }() // it ends with Close
	return "http://" + listener.Addr().String(), nil
}

// passes reports whether the calls to a server are not recorded here. A client that uses the proxy
// may send it those for the endpoint's other servers too.
func (e *Endpoint) passes(to *url.URL) bool {
	at, _ := netip.ParseAddrPort(to.Host) // a name is no address of the endpoint
	port := to.Port()
	if port == "" {
		port = "80"
	}
	return to.Host == e.caller.Exempt || e.Listens(at) || e.provider.routes.allows(to.Hostname(), port)
}

func (e *Endpoint) serveProxy(w http.ResponseWriter, request *http.Request) {
	origin := &url.URL{Scheme: cmp.Or(request.URL.Scheme, "http"), Host: request.URL.Host}
	switch {
	case origin.Host == "":
		http.Error(w, "this is a proxy, and needs an absolute URL", http.StatusBadRequest)
	case request.Method == http.MethodConnect:
		e.serveTunnel(w, origin)
	case e.passes(origin):
		e.provider.forward(w, request, origin)
	default:
		e.serveOrigin(w, request, origin)
	}
}

// serveOrigin serves a call that was meant for a server. One on this machine is the user's mock,
// and gets it. Its port is no part of the name, since each worker may have its own.
func (e *Endpoint) serveOrigin(w http.ResponseWriter, request *http.Request, origin *url.URL) {
	if isLocal(origin.Hostname()) {
		e.serveCall(w, request, localHost, origin)
		return
	}
	e.serveCall(w, request, strings.ToLower(origin.Hostname()), nil)
}

// maxBody bounds the memory of one call.
const maxBody = 32 << 20

func (e *Endpoint) serveCall(w http.ResponseWriter, request *http.Request, host string, target *url.URL) {
	redact.RememberCall(host + request.URL.RequestURI())
	if mock := e.provider.routes.mocks[strings.ToLower(host)]; mock != nil {
		mock.isCalled.Store(true)
		target = mock.server
	}
	call := &Call{
		Name:     request.Method + " " + host + state.General(request.URL.Path),
		IsRead:   slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions}, request.Method),
		provider: e.provider, request: request, target: target,
	}
	var err error
	call.body, err = io.ReadAll(http.MaxBytesReader(w, request.Body, maxBody))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		e.caller.Unreadable(fmt.Errorf("%s has a body of more than %d MB", call.Name, maxBody>>20))
	}
	if request.Method == "PRI" || request.Header.Get("Upgrade") == "websocket" {
		e.caller.Unreadable(fmt.Errorf("a connection to %s is HTTP/2 or a WebSocket, and only HTTP/1 is recorded", host))
		panic(http.ErrAbortHandler)
	}
	if err != nil || !e.caller.Serve(request.Context(), call) {
		panic(http.ErrAbortHandler) // hangs up
	}
	maps.Copy(w.Header(), call.answer.Header())
	w.WriteHeader(call.answer.Code)
	_, _ = w.Write(call.answer.Body.Bytes()) // the caller may have gone
}

// tlsHandshake is the first byte of a TLS connection.
const tlsHandshake = 0x16

// serveTunnel answers CONNECT. Node's fetch sends plain HTTP through a tunnel too.
func (e *Endpoint) serveTunnel(w http.ResponseWriter, origin *url.URL) {
	raw, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer raw.Close()
	stop := context.AfterFunc(e.ctx, func() { _ = raw.Close() })
	defer stop()
	var client net.Conn = bufferedConn{raw, buffered.Reader}
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	if e.passes(origin) {
		e.relay(client, origin.Host)
		return
	}
	first, err := buffered.Peek(1)
	if err != nil {
		return
	}
	if first[0] == tlsHandshake {
		origin.Scheme = "https"
		secure := tls.Server(client, &tls.Config{
			NextProtos: []string{"http/1.1"},
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
				return e.provider.authority.issue(origin.Hostname())
			},
		})
		if err := secure.HandshakeContext(e.ctx); err != nil {
			e.reportUnlessClosed(fmt.Errorf("TLS to %s has failed, as it does if the client has its own certificates or needs HTTP/2: %w", origin.Host, err))
			return
		}
		client = secure
	}
	if !serveConnection(client, func(w http.ResponseWriter, request *http.Request) { e.serveOrigin(w, request, origin) }) {
		e.reportUnlessClosed(fmt.Errorf("a connection to %s is not HTTP/1", origin.Host))
	}
}

// reportUnlessClosed gives the endpoint time to close, since a killed process breaks off its
// connections too.
func (e *Endpoint) reportUnlessClosed(err error) {
	select {
	case <-e.ctx.Done():
	case <-time.After(time.Second):
		e.caller.Unreadable(err)
	}
}

// relay copies a tunnel's bytes to and from its server.
func (e *Endpoint) relay(client net.Conn, address string) {
	server, err := (&net.Dialer{}).DialContext(e.ctx, "tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client) // either side may hang up
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
