package simtest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing/iotest"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Serve adds an external HTTP service under a host name, such as a payment provider. It belongs to
// no process, so it survives crashes. It handles one request at a time, and the handler may sleep.
// Processes reach it with any http.Client, or without the deterministic runtime with
// [Process.HTTPClient].
//
// A request for an upgrade, such as to a websocket, gets a TCP connection with the faults of one,
// as does a client that dials the host itself, without TLS. Their handlers run concurrently.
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
func (t *transport) serve(host string, server http.Handler, out *httptest.ResponseRecorder, request *http.Request) (aborted bool) {
	defer func() {
		value, w := recover(), t.world
		t.contact.IsTurn() // synchronizes with the scheduler before the world is accessed
		if aborted = value == http.ErrAbortHandler; value != nil && !aborted {
			w.serverPanicked(host, value, panicked.Place())
			out.Code = http.StatusInternalServerError
		}
	}()
	server.ServeHTTP(out, request)
	return false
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
	return r.WithContext(context.WithoutCancel(sent.Context())), nil
}

// unchunked is the largest body whose length an http.Server works out by itself.
const unchunked = 2048

// responseOf returns what a handler has written as a real client would see it.
func responseOf(written *httptest.ResponseRecorder, request *http.Request) *http.Response {
	r, size := written.Result(), written.Body.Len()
	r.Request = request
	switch head := request.Method == http.MethodHead; {
	case r.StatusCode == http.StatusNoContent || r.StatusCode == http.StatusNotModified:
		r.Header.Del("Content-Length")
		if r.Body = http.NoBody; !head {
			r.ContentLength = 0
		}
	case r.ContentLength >= 0:
	case !written.Flushed && size <= unchunked && len(r.Trailer) == 0 && (size > 0 || !head):
		r.Header.Set("Content-Length", strconv.Itoa(size))
		r.ContentLength = int64(size)
	case !head:
		r.TransferEncoding = []string{"chunked"}
	}
	if request.Method == http.MethodHead {
		r.Body = http.NoBody
	}
	return r
}

// upgrade sends a request over a connection of its own, which the handler can take over.
func (t *transport) upgrade(request *http.Request) (*http.Response, error) {
	out := request.Clone(request.Context())
	out.Host = cmp.Or(request.Host, request.URL.Host)
	out.URL.Scheme, out.URL.Host = "http", t.world.stores.kernel.HandlerAddress(request.URL.Hostname())
	response, err := new(http.Transport).RoundTrip(out)
	if err == nil {
		response.Request = request
	}
	return response, err
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Header.Get("Upgrade") != "" && simos.Current() != nil && t.world.servers[request.URL.Hostname()] != nil {
		return t.upgrade(request)
	}
	var body strings.Builder
	if request.Body != nil {
		defer request.Body.Close()
		if _, err := io.Copy(&body, request.Body); err != nil {
			return nil, err
		}
	}
	server := t.world.servers[request.URL.Hostname()]
	if server == nil {
		t.world.unknownHosts.add([]limit{{request.URL.Hostname(), request.URL.Hostname()}})
		return nil, &net.DNSError{
			Err: "no such host in the simulated world; World.Serve adds one", Name: request.URL.Host, IsNotFound: true,
		}
	}
	what, recorder := fmt.Sprintf("%s %s %s", request.Method, request.URL.RequestURI(), body.String()), httptest.NewRecorder()
	arrived, err := received(request, body.String())
	if err != nil {
		return nil, err
	}
	aborted := false
	err = t.contact.Call(request.Context(), PointOfHost(request.URL.Hostname()), what, func() int64 {
		aborted = t.serve(request.URL.Hostname(), server, recorder, arrived)
		return int64(recorder.Code)
	})
	failure, failed := errors.AsType[store.HTTPFailure](err)
	switch {
	case failed && failure.Truncated && !aborted:
		return truncated(recorder, request), nil
	case failed && !failure.Truncated:
		recorder = httptest.NewRecorder()
		if failure.RetryAfter > 0 {
			recorder.Header().Set("Retry-After", fmt.Sprint(math.Ceil(failure.RetryAfter.Seconds())))
		}
		recorder.WriteHeader(failure.Status)
	case errors.Is(err, world.ErrRefused):
		recorder = httptest.NewRecorder()
		recorder.WriteHeader(http.StatusServiceUnavailable)
	case errors.Is(err, world.ErrNoAnswer):
		return nil, &net.OpError{Op: "read", Net: "tcp", Err: err}
	case err != nil && !failed:
		return nil, err
	case aborted:
		return nil, &net.OpError{Op: "read", Net: "tcp", Err: io.ErrUnexpectedEOF}
	}
	return responseOf(recorder, request), nil
}

// truncated returns a response whose connection ends after half of its body. An empty body was
// complete with the headers.
func truncated(whole *httptest.ResponseRecorder, request *http.Request) *http.Response {
	response := responseOf(whole, request)
	if whole.Body.Len() > 0 && request.Method != http.MethodHead {
		half := io.LimitReader(whole.Body, int64(whole.Body.Len()/2))
		response.Body = io.NopCloser(io.MultiReader(half, iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return response
}
