package simtest

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Serve adds an external HTTP service under a host name, such as a payment provider. It belongs to
// no process, so it survives crashes. It handles one request at a time, and the handler may sleep.
// Processes reach it with any http.Client, or without the deterministic runtime with
// [Process.HTTPClient]. The name resolves to a public IP address, which leads to the handler too.
//
// A handler that flushes streams its response: the client gets it so far, and the next request is
// handled meanwhile. A request's context is cancelled if its client leaves while the handler runs.
//
// A request needs no connection. So a Transport's dialer, proxy and TLS settings and package
// httptrace have no effect, a handler starts once the whole body is sent, 1xx responses are
// dropped, no Date header is added, and an http.ResponseController can only flush.
//
// A request for an upgrade, such as to a websocket, gets a TCP connection with the faults of one,
// as does a client that dials the host itself, without TLS. Their handlers run concurrently.
// Neither a fault nor an [Exclusion] can name the host as the peer of such a connection.
func (w *World) Serve(host string, handler http.Handler) {
	if host == "" {
		panic("simtest: World.Serve: host must not be empty")
	}
	if handler == nil {
		panic(fmt.Sprintf("simtest: World.Serve(%q): handler must not be nil", host))
	}
	if w.servers == nil {
		w.servers = map[string]http.Handler{}
	}
	w.servers[host] = handler
	w.stores.kernel.AddHandler(host, handler)
}

// HTTPClient returns a client for the servers of [World.Serve]. Each request is an injection point:
// the request or its reply can be lost, and the process can crash before, during or after it.
func (p *Process) HTTPClient() *http.Client {
	return &http.Client{Transport: &transport{p.world, p.contact}}
}

type transport struct {
	world   *World
	contact *world.Instance
}

// serve calls a server's handler. A panic there is a bug in the test, not in the calling process,
// so it ends the run with a violation of its own. http.ErrAbortHandler only drops the connection.
func (t *transport) serve(host string, e *exchange, request *http.Request) {
	defer func() {
		value, w := recover(), t.world
		t.contact.IsTurn() // synchronizes with the scheduler before the world is accessed
		if value != nil && value != http.ErrAbortHandler {
			w.serverPanicked(host, value, panicked.Place())
			e.written.Code = http.StatusInternalServerError
		}
		e.finish(value == http.ErrAbortHandler)
	}()
	defer t.world.beginServing(t.contact)()
	t.world.servers[host].ServeHTTP(responseWriter{e}, request)
}

// PointOfHost returns the name of the injection point for requests to a server of [World.Serve],
// for use in plans.
func PointOfHost(host string) string { return "http." + host }

// received returns a client's request as a real server hands it to a handler, by way of the bytes
// that would be sent.
func received(sent *http.Request, body string) (*http.Request, error) {
	out := sent.Clone(context.Background())
	if out.Body = nil; body != "" {
		out.Body = io.NopCloser(strings.NewReader(body))
	}
	var wire bytes.Buffer
	if err := out.Write(&wire); err != nil {
		return nil, err
	}
	r, err := http.ReadRequest(bufio.NewReader(&wire))
	if err != nil {
		return nil, err
	}
	if r.RemoteAddr = "192.0.2.1:1234"; sent.URL.Scheme == "https" {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, ServerName: sent.URL.Hostname()}
	}
	return r, nil
}

// upgrade sends a request over a connection of its own, which the handler can take over.
func (t *transport) upgrade(client *http.Transport, host string, request *http.Request) (*http.Response, error) {
	out := request.Clone(request.Context())
	out.Host = cmp.Or(request.Host, request.URL.Host)
	out.URL.Scheme, out.URL.Host = "http", t.world.stores.kernel.HandlerAddress(host)
	response, err := (&http.Transport{ResponseHeaderTimeout: client.ResponseHeaderTimeout}).RoundTrip(out)
	if err == nil {
		response.Request = request
	}
	return response, err
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	return t.RoundTripAs(&http.Transport{DisableCompression: true}, request, nil)
}

// RoundTripAs is called by the patched http.Transport, with its error for ResponseHeaderTimeout.
func (t *transport) RoundTripAs(client *http.Transport, request *http.Request, headerTimeout error) (*http.Response, error) {
	host := t.world.stores.kernel.ServedName(request.URL.Hostname())
	if request.Header.Get("Upgrade") != "" && simos.Current() != nil && t.world.servers[host] != nil {
		return t.upgrade(client, host, request)
	}
	var body strings.Builder
	if request.Body != nil {
		defer request.Body.Close()
		if _, err := io.Copy(&body, request.Body); err != nil {
			return nil, err
		}
	}
	if t.world.servers[host] == nil {
		t.world.unknownHosts.Add(notes.Of(host))
		return nil, &net.DNSError{
			Err: "no such host in the simulated world; World.Serve adds one", Name: request.URL.Host, IsNotFound: true,
		}
	}
	arrived, err := received(request, body.String())
	if err != nil {
		return nil, err
	}
	unzips := !client.DisableCompression && request.Method != http.MethodHead &&
		request.Header.Get("Accept-Encoding")+request.Header.Get("Range") == ""
	if unzips {
		arrived.Header.Add("Accept-Encoding", "gzip")
	}
	ctx := request.Context()
	if client.ResponseHeaderTimeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeoutCause(ctx, client.ResponseHeaderTimeout, headerTimeout)
		defer cancel()
	}
	e := newExchange(t.contact, request)
	what := fmt.Sprintf("%s %s %s", request.Method, request.URL.RequestURI(), body.String())
	response, err := e.outcome(t.contact.CallDetachable(ctx, PointOfHost(host), what, func(detach func(int64)) int64 {
		e.detach = detach
		t.serve(host, e, arrived.WithContext(e.ctx))
		return int64(e.written.Code)
	}))
	if err == nil && unzips {
		unzip(response)
	}
	return response, err
}

// unzip decompresses a response as an http.Transport does if it has asked for gzip by itself.
func unzip(r *http.Response) {
	if r.ContentLength == 0 || !strings.EqualFold(r.Header.Get("Content-Encoding"), "gzip") {
		return
	}
	r.Header.Del("Content-Encoding")
	r.Header.Del("Content-Length")
	r.Body, r.ContentLength, r.Uncompressed = &gzipBody{ReadCloser: r.Body}, -1, true
}

// gzipBody reads the header of gzip late, since a stream may not have sent it yet.
type gzipBody struct {
	io.ReadCloser
	plain *gzip.Reader
	err   error
}

func (b *gzipBody) Read(into []byte) (int, error) {
	if b.plain == nil && b.err == nil {
		b.plain, b.err = gzip.NewReader(b.ReadCloser)
	}
	if b.err != nil {
		return 0, b.err
	}
	return b.plain.Read(into)
}
