package provider

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// process is a client that follows the variables of an endpoint.
type process struct {
	*http.Client
	*Provider
	variables  map[string]string
	endpoint   *Endpoint
	roots      *x509.CertPool
	declines   *atomic.Bool
	unreadable chan error
}

func newProcess(t *testing.T, routes *Routes) process {
	t.Helper()
	provider, err := New(routes, &clock.Clock{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = provider.Close() })
	p := process{Provider: provider, variables: map[string]string{}, declines: &atomic.Bool{}, unreadable: make(chan error, 9)}
	endpoint, err := provider.Open(t.Context(), Caller{
		Serve: func(_ context.Context, call *Call) bool {
			if p.declines.Load() {
				call.Decline()
			} else {
				call.Perform()
			}
			return true
		},
		Local:      func(uint16) (uint16, bool) { return 0, false },
		IsWorker:   true,
		Unreadable: func(err error) { p.unreadable <- err },
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range endpoint.Environment {
		name, value, _ := strings.Cut(entry, "=")
		p.variables[name] = value
	}
	trusted, err := os.ReadFile(p.variables["SSL_CERT_FILE"])
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(trusted) {
		t.Fatal("no certificate: ", err)
	}
	p.endpoint = endpoint
	p.roots = roots
	p.Client = &http.Client{Transport: &http.Transport{
		Proxy:           func(*http.Request) (*url.URL, error) { return url.Parse(p.variables["HTTPS_PROXY"]) },
		TLSClientConfig: &tls.Config{RootCAs: roots},
	}}
	return p
}

// post returns the body of the answer. header has a name and a value, or is empty.
func (p process) post(t *testing.T, address, body string, header ...string) string {
	t.Helper()
	request, err := http.NewRequest(http.MethodPost, address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}
	answer, err := p.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return string(text)
}

func (p process) wantEffects(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, effect := range p.Effects() {
		got = append(got, effect.Source)
	}
	if !slices.Equal(got, want) {
		t.Errorf("want the effects %q, got %q", want, got)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCallsWithOneIdempotencyKeyCountOnce(t *testing.T) {
	var routes Routes
	must(t, routes.AddKeyHeader("request-id"))
	p := newProcess(t, &routes)
	for range 2 {
		p.post(t, "https://pay.example/plain", "{}")
		p.post(t, "https://pay.example/header", "{}", "Idempotency-Key", "a")
		p.post(t, "http://pay.example/named", "{}", "Request-Id", "c")
		p.post(t, "https://pay.example/body", `{"idempotency_key": "d"}`)
	}
	p.post(t, "https://pay.example/header", "{}", "Idempotency-Key", "b")
	p.wantEffects(t, "POST pay.example/plain", "POST pay.example/header", "POST pay.example/named", "POST pay.example/body",
		"POST pay.example/plain", "POST pay.example/header")
	p.Reset()
	p.post(t, "https://pay.example/header", "{}", "Idempotency-Key", "a")
	p.wantEffects(t, "POST pay.example/header")
}

func TestTheUserCorrectsTheKeysOfOneHost(t *testing.T) {
	var routes Routes
	must(t, errors.Join(
		routes.AddKeyWindow("brief.example=1ns"), routes.AddKeyWindow("*.deaf.example=0"), routes.AddKeyScope("scoped.example=endpoint"),
		routes.AddKeyField("named.example/a=id"), routes.AddKeyHeader("typo.example=Request-Id"),
	))
	p := newProcess(t, &routes)
	for host, want := range map[string]string{
		"usual.example": "a", "brief.example": "a b a b", "api.deaf.example": "a b a b", "scoped.example": "a b", "named.example": "a b",
	} {
		p.Reset()
		for _, path := range []string{"a", "b", "a", "b"} {
			p.post(t, "https://"+host+"/"+path, `{"id": 1}`, "Idempotency-Key", "k")
		}
		p.wantEffects(t, strings.Split("POST "+host+"/"+strings.ReplaceAll(want, " ", ",POST "+host+"/"), ",")...)
	}
	if got := routes.UnusedKeyRules(); !slices.Equal(got, []string{"--idempotency-header typo.example=Request-Id"}) {
		t.Errorf("the unused rules are %q", got)
	}
}

func TestAMockGetsEachRepeatAndTheCallerItsFirstAnswer(t *testing.T) {
	var served atomic.Int64
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, served.Add(1)) }))
	defer mock.Close()
	var routes Routes
	must(t, routes.AddMock("pay.example="+mock.URL))
	p := newProcess(t, &routes)
	for _, c := range []struct{ body, want string }{{"a", "1"}, {"a", "1"}, {"b", "idempotency_error"}} {
		if got := p.post(t, "https://pay.example/charges", c.body, "Idempotency-Key", "k"); !strings.Contains(got, c.want) {
			t.Errorf("want %q, got %q", c.want, got)
		}
	}
	p.wantEffects(t, "POST pay.example/charges")
	var matches []outbound.Match
	for _, relation := range p.Relations() {
		matches = append(matches, relation.Match)
	}
	if served.Load() != 3 || !slices.Equal(matches, []outbound.Match{outbound.New, outbound.SameKey, outbound.ReusedKey}) {
		t.Errorf("the mock got %d calls, and the matches are %v", served.Load(), matches)
	}
}

func TestAMockAnswersAndAnAllowedHostIsNotRecorded(t *testing.T) {
	var served atomic.Int64
	handler := http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		served.Add(1)
		if request.URL.Path == "/refused" {
			w.WriteHeader(http.StatusPaymentRequired)
		}
		_, _ = io.Copy(w, request.Body)
	})
	mock, allowed := httptest.NewServer(handler), httptest.NewServer(handler)
	defer mock.Close()
	defer allowed.Close()
	var routes Routes
	must(t, routes.AddMock("pay.example="+mock.URL))
	must(t, routes.AddMock("othre.example="+mock.URL))
	must(t, routes.AddVariable("MAIL_URL"))
	must(t, routes.AddMock("MAIL_URL="+mock.URL))
	must(t, routes.Allow(allowed.Listener.Addr().String()))
	p := newProcess(t, &routes)
	for _, address := range []string{
		"https://pay.example/charges", "https://pay.example/refused", p.variables["MAIL_URL"] + "/send", mock.URL + "/local", allowed.URL,
	} {
		if got := p.post(t, address, "echo"); got != "echo" {
			t.Errorf("%s answers %q", address, got)
		}
	}
	if got := p.post(t, "https://other.example/orders/17", "echo"); !strings.HasPrefix(got, `{"id":"7`) || served.Load() != 5 {
		t.Errorf("another host answers %q, after %d calls of the servers", got, served.Load())
	}
	p.wantEffects(t, "POST pay.example/charges", "POST MAIL_URL/send", "POST localhost/local", "POST other.example/orders/*")
	if got := routes.Uncovered(); !slices.Equal(got, []string{allowed.Listener.Addr().String()}) {
		t.Errorf("the uncovered hosts are %q", got)
	}
	if got := routes.UnusedMocks(); !slices.Equal(got, []string{"othre.example"}) {
		t.Errorf("the unused mocks are %q", got)
	}
}

func TestOnlyTheNamedPortOfThisMachineIsAMock(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "mock") })
	named, other := httptest.NewServer(handler), httptest.NewServer(handler)
	defer named.Close()
	defer other.Close()
	var routes Routes
	must(t, routes.AddMock("localhost:8080="+named.URL))
	p := newProcess(t, &routes)
	for address, want := range map[string]string{"http://127.0.0.1:8080": "mock", named.URL: "mock", other.URL: `{"id":"7`} {
		if got := p.post(t, address, ""); !strings.HasPrefix(got, want) {
			t.Errorf("%s: want %q, got %q", address, want, got)
		}
	}
}

func TestTheSecretsOfACallsURLAreMaskedFromThenOn(t *testing.T) {
	p := newProcess(t, &Routes{})
	p.post(t, "https://maps.example/geocode?key=NotARealKey0123456789&token=pending", "")
	p.post(t, "https://hooks.chat.example/T1/MadeUpTokenOfAWebhook4?key=order-17", "")
	if got := redact.Known("NotARealKey0123456789 MadeUpTokenOfAWebhook4 pending order-17"); got != "xxxxx xxxxx pending order-17" {
		t.Errorf("got %q", got)
	}
}

func TestAClientThatDistrustsTheAuthorityIsReported(t *testing.T) {
	p := newProcess(t, &Routes{})
	p.Transport.(*http.Transport).TLSClientConfig.RootCAs = x509.NewCertPool()
	if _, err := p.Post("https://pay.example/charges", "", nil); err == nil {
		t.Fatal("the call has succeeded")
	}
	if err := <-p.unreadable; !strings.Contains(err.Error(), "TLS to pay.example:443") {
		t.Error(err)
	}
}

func TestMalformedRoutesAreRefused(t *testing.T) {
	var r Routes
	for i, err := range []error{
		r.AddVariable("A=b"), r.AddMock("pay.example"), r.AddMock("=http://a"), r.AddMock("a=ftp://b"), r.Allow(""),
		r.Allow("http://a/b"), r.Allow("a:port"), r.AddKeyHeader("a b"), r.AddKeyField(""), r.AddKeyField("=a"),
		r.AddKeyWindow("pay.example"), r.AddKeyWindow("pay.example=-1s"), r.AddKeyScope("pay.example=path"),
	} {
		if err == nil {
			t.Errorf("route %d is accepted", i)
		}
	}
}
