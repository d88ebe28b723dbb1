package simtest

import (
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
	"net/url"
	"strings"
	"testing/iotest"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/panicked"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Serve adds an external HTTP service under a host name, such as a payment provider. It belongs to
// no process, so it survives crashes. It handles one request at a time, and the handler may sleep.
// Processes reach it with any http.Client, or without the deterministic runtime with
// [Process.HTTPClient].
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
			w.violate("no server panics", fmt.Sprintf("the server %s panics: %v, at %s", host, value, panicked.Place()))
			w.core.End(endedByViolation)
			out.Code = http.StatusInternalServerError
		}
	}()
	server.ServeHTTP(out, request)
	return false
}

// PointOfHost returns the name of the injection point for requests to a server of [World.Serve],
// for use in plans.
func PointOfHost(host string) string { return "http." + host }

// received returns a client's request as a real server hands it to a handler.
func received(sent *http.Request, body string) *http.Request {
	r := sent.Clone(context.WithoutCancel(sent.Context()))
	r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
	r.RequestURI, r.RemoteAddr, r.Host = sent.URL.RequestURI(), "192.0.2.1:1234", cmp.Or(sent.Host, sent.URL.Host)
	r.URL = &url.URL{Path: cmp.Or(sent.URL.Path, "/"), RawPath: sent.URL.RawPath, RawQuery: sent.URL.RawQuery}
	r.Proto, r.ProtoMajor, r.ProtoMinor = "HTTP/1.1", 1, 1 // a redirected request has none
	if sent.URL.Scheme == "https" {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, ServerName: sent.URL.Hostname()}
	}
	return r
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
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
	aborted := false
	err := t.contact.Call(request.Context(), PointOfHost(request.URL.Hostname()), what, func() int64 {
		aborted = t.serve(request.URL.Hostname(), server, recorder, received(request, body.String()))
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
	response := recorder.Result()
	response.Request = request
	return response, nil
}

// truncated returns a response whose connection ends after half of its body. An empty body was
// complete with the headers.
func truncated(whole *httptest.ResponseRecorder, request *http.Request) *http.Response {
	response := whole.Result()
	if response.Request = request; whole.Body.Len() > 0 && request.Method != http.MethodHead {
		half := io.LimitReader(whole.Body, int64(whole.Body.Len()/2))
		response.Body = io.NopCloser(io.MultiReader(half, iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return response
}
