package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing/iotest"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/protocol"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Request is servicetest.Request, which documents it.
type Request struct {
	Name              string
	Method, URL, Body string
	Header            http.Header
	Prepare           func(r *http.Request)
	Send              func(ctx context.Context, p *simtest.Process) error

	// call is nil for plain HTTP.
	call *protocol.Call
	// routeOfStep is the name of its place in a flow, or "". A rival has that of its step.
	routeOfStep string
	// isCut is that of scene.Action.
	isCut bool
}

// Host returns the name of the program that gets the request, or "" if it has no URL.
func (r Request) Host() string { return r.parsed().Hostname() }

// route stands for the request in outcomes.
func (r Request) route() string {
	name := cmp.Or(r.routeOfStep, state.Safe(r.Name))
	if name == "" && r.call != nil {
		return r.call.Name
	}
	if name == "" && r.Send == nil {
		name = routeOf(cmp.Or(r.Method, http.MethodGet), r.parsed()).String()
	}
	return cmp.Or(name, "request")
}

func (r Request) isRead() bool {
	if r.call != nil {
		return r.call.IsRead
	}
	return traffic.IsRead(r.Method)
}

// withMeaning recognizes a call of Connect's clients, and an operation of GraphQL.
func (r Request) withMeaning() Request {
	if r.call == nil {
		r.call = protocol.RPC(r.parsed().Path, r.Header)
	}
	if r.call == nil {
		r.call = protocol.GraphQL(r.Body)
	}
	return r
}

// nameAfter adds the request's position if its route is the name of an earlier one.
func (r Request) nameAfter(earlier []*step) string {
	route := r.route()
	if slices.ContainsFunc(earlier, func(s *step) bool { return s.Name == route }) {
		return fmt.Sprintf("%s(%d)", route, len(earlier)+1)
	}
	return route
}

// Check quotes no URL, which may have a secret.
func (r Request) Check(roles []string) error {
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
	if r.isCut {
		return history.Reply{}, traffic.SendPart(request, r.Body)
	}
	return traffic.Exchange(request)
}

func requestOf(r *http.Request) (Request, error) {
	host := r.Host
	asked := Request{Method: r.Method, URL: r.URL.String(), Header: r.Header.Clone(), Prepare: func(sent *http.Request) { sent.Host = host }}
	asked.Name, _ = r.Context().Value(nameKey{}).(string)
	if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		asked.call = protocol.RPC(r.URL.Path, r.Header)
		asked.Prepare = func(sent *http.Request) { sent.ProtoMajor = 2 }
	}
	if r.Body == nil {
		return asked, nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	asked.Body = string(body)
	return asked, err
}

func responseOf(r *http.Request, reply history.Reply) *http.Response {
	var body io.Reader = strings.NewReader(reply.Body)
	if reply.Cut != nil {
		cut := fmt.Errorf("the answer has not come to its end, which a stream must do within the time of a try: %w", reply.Cut)
		body = io.MultiReader(body, iotest.ErrReader(cut))
	}
	return &http.Response{
		StatusCode: reply.Status, Status: fmt.Sprint(reply.Status, " ", http.StatusText(reply.Status)),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: r, Header: http.Header(reply.Header).Clone(),
		Body: io.NopCloser(body), ContentLength: int64(len(reply.Body)), Trailer: http.Header(reply.Trailer).Clone(),
	}
}
