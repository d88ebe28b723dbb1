package servicetest

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Request is something that a client asks of a [Service]. Set URL or Send.
type Request struct {
	// Name stands for it in outcomes. The default is its method and its path.
	Name string
	// URL has the name of a program as its host, as in http://api:8080/orders. A user and a
	// password in it are sent by basic authentication.
	Method, URL, Body string
	Header            http.Header
	// Prepare is called before each try. It can add a signature, or what Service.Setup has learned.
	Prepare func(r *http.Request)
	// Send makes one try in any other way, such as by gRPC or by a write to a queue. It returns nil
	// if the request is accepted. It runs in the client's process, which gets no faults.
	Send func(ctx context.Context, p *simtest.Process) error
}

// Post returns a request whose Content-Type is that of JSON if the body is JSON, and otherwise that
// of a form.
func Post(url, body string) Request {
	contentType := "application/x-www-form-urlencoded"
	if json.Valid([]byte(body)) {
		contentType = "application/json"
	}
	return Request{Method: http.MethodPost, URL: url, Body: body}.With("Content-Type", contentType)
}

// With returns a copy of the request that has a header.
func (r Request) With(header, value string) Request {
	r.Header = r.Header.Clone()
	if r.Header == nil {
		r.Header = http.Header{}
	}
	r.Header.Set(header, value)
	return r
}
