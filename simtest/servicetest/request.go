package servicetest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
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

// check quotes no URL, which may have a secret.
func (r Request) check(roles []string) error {
	if (r.URL == "") == (r.Send == nil) {
		return errors.New("a Request needs exactly one of URL and Send")
	}
	if r.Send == nil && (r.parsed().Scheme != "http" || !slices.Contains(roles, r.parsed().Hostname())) {
		return fmt.Errorf("the URL of a Request must begin with http:// and one of the names %q", roles)
	}
	return nil
}

func (r Request) parsed() *url.URL {
	parsed, err := url.Parse(r.URL)
	if err != nil {
		return &url.URL{}
	}
	return parsed
}

// namesOf numbers the requests that would have one name.
func namesOf(requests []Request) (names []string) {
	for _, r := range requests {
		names = append(names, r.nameAfter(names))
	}
	return names
}

func (r Request) nameAfter(earlier []string) string {
	name := state.Safe(r.Name)
	if name == "" && r.Send == nil {
		name = cmp.Or(r.Method, http.MethodGet) + " " + state.General(r.parsed().Path)
	}
	name = cmp.Or(name, "request")
	if slices.Contains(earlier, name) {
		return fmt.Sprintf("%s(%d)", name, len(earlier)+1)
	}
	return name
}

// send makes one try. jar may be nil.
func (r Request) send(ctx context.Context, p *simtest.Process, replica string, jar http.CookieJar) (history.Reply, error) {
	if r.Send != nil {
		return history.Reply{}, r.Send(ctx, p)
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, r.URL, strings.NewReader(r.Body))
	if err != nil {
		return history.Reply{}, err
	}
	for name, values := range r.Header {
		request.Header[http.CanonicalHeaderKey(name)] = slices.Clone(values)
	}
	if user := request.URL.User; user != nil && request.Header.Get("Authorization") == "" { // as http.Client does
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	if jar != nil {
		for _, cookie := range jar.Cookies(request.URL) {
			request.AddCookie(cookie)
		}
	}
	if r.Prepare != nil {
		r.Prepare(request)
	}
	request.URL.Host = net.JoinHostPort(replica, cmp.Or(request.URL.Port(), "80"))
	return exchange(request)
}
