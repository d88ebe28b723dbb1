package provider

// What a call does: it is answered, and has an effect unless its idempotency key is known.

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Provider keeps the calls of all processes of one run.
type Provider struct {
	routes       *Routes
	authority    *authority
	trust        []string // environment variables
	removeFolder func() error
	// local reaches this machine, where a mock's certificate is often self-signed.
	local, remote *http.Transport

	mu      sync.Mutex
	effects []state.Record
	byKey   map[string]*keyed
}

// keyed is the answer to the calls with one idempotency key. They take turns.
type keyed struct {
	mu     sync.Mutex
	answer *httptest.ResponseRecorder // nil until one has succeeded
}

// New returns a provider, which must be closed.
func New(routes *Routes) (*Provider, error) {
	authority, err := newAuthority()
	if err != nil {
		return nil, err
	}
	folder, remove, err := child.TempDir("fencepost-provider-")
	if err != nil {
		return nil, err
	}
	trust, err := authority.trust(folder)
	if err != nil {
		return nil, errors.Join(err, remove())
	}
	return &Provider{
		routes: routes, authority: authority, trust: trust, removeFolder: remove, byKey: map[string]*keyed{},
		local:  &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
		remote: &http.Transport{DisableKeepAlives: true},
	}, nil
}

// Close removes the files of the certificate authority.
func (p *Provider) Close() error { return p.removeFolder() }

// Reset forgets all effects and idempotency keys.
func (p *Provider) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.effects = nil
	clear(p.byKey)
}

// Effects returns a record for each call that has had an effect.
func (p *Provider) Effects() []state.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.effects)
}

// Call is a request that has arrived.
type Call struct {
	// Name has the method, the host and the path without its IDs, as in "POST pay.example/charges".
	Name string
	// IsRead holds for GET, HEAD and OPTIONS, which have no effect.
	IsRead bool

	provider *Provider
	request  *http.Request
	body     []byte
	target   *url.URL // the server that answers; nil for the provider itself
	answer   *httptest.ResponseRecorder
}

// Result is what came of a call.
type Result struct {
	Status int
	// IsRepeat says that an earlier call had its idempotency key, so that it got that answer.
	IsRepeat bool
}

// Answer answers the call without recording it.
func (c *Call) Answer() Result {
	c.answer = httptest.NewRecorder()
	if c.target == nil {
		c.answer.Header().Set("Content-Type", "application/json")
		_, _ = c.answer.WriteString("{}") // a recorder does not fail
		return Result{Status: c.answer.Code}
	}
	// The server gets the call even if the caller has died meanwhile.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.request.Context()), time.Minute)
	defer cancel()
	request := c.request.WithContext(ctx)
	request.Body = io.NopCloser(bytes.NewReader(c.body))
	c.provider.forward(c.answer, request, c.target)
	return Result{Status: c.answer.Code}
}

// Perform answers the call, and records its effect. A status of 400 or more means that it has none.
func (c *Call) Perform() Result {
	p, first := c.provider, &keyed{}
	if key := c.key(); key != "" {
		key = c.Name + " " + c.request.URL.Path + " " + key
		p.mu.Lock()
		if p.byKey[key] == nil {
			p.byKey[key] = first
		}
		first = p.byKey[key]
		p.mu.Unlock()
	}
	first.mu.Lock()
	defer first.mu.Unlock()
	if first.answer != nil {
		c.answer = first.answer
		return Result{Status: c.answer.Code, IsRepeat: true}
	}
	result := c.Answer()
	if result.Status < http.StatusBadRequest {
		first.answer = c.answer
		p.mu.Lock()
		defer p.mu.Unlock()
		p.effects = append(p.effects, c.record())
	}
	return result
}

// Decline answers the call as a provider does that is briefly unavailable.
func (c *Call) Decline() {
	c.answer = httptest.NewRecorder()
	c.answer.Header().Set("Content-Type", "application/json")
	c.answer.WriteHeader(http.StatusServiceUnavailable)
	_, _ = c.answer.WriteString(`{"error":{"message":"injected failure"}}`) // a recorder does not fail
}

var keyName = regexp.MustCompile(`(?i)idempotency[_-]?key$`)

// key returns the idempotency key in a header, or at the top of a JSON body, or "".
func (c *Call) key() string {
	for _, name := range slices.Concat(c.provider.routes.keyHeaders, slices.Sorted(maps.Keys(c.request.Header))) {
		isKey := keyName.MatchString(name) || slices.Contains(c.provider.routes.keyHeaders, name)
		if key := c.request.Header.Get(name); isKey && key != "" {
			return key
		}
	}
	var fields map[string]any
	_ = json.Unmarshal(c.body, &fields) // another body has no fields
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if key, ok := fields[name].(string); ok && keyName.MatchString(name) {
			return key
		}
	}
	return ""
}

// record describes the call as package outcome compares it. Headers are left out: they have the
// credentials, and differ with each try.
func (c *Call) record() state.Record {
	record := state.New(state.Call, c.Name)
	record.Set(state.KeyField, c.request.URL.Path)
	setForm := func(text string) {
		form, _ := url.ParseQuery(text) // a damaged form counts as far as it goes
		for _, name := range slices.Sorted(maps.Keys(form)) {
			record.Set(name, strings.Join(form[name], ","))
		}
	}
	setForm(c.request.URL.RawQuery)
	contentType := c.request.Header.Get("Content-Type")
	switch {
	case strings.HasPrefix(contentType, "application/x-www-form-urlencoded"):
		setForm(string(c.body))
	case len(c.body) > 0:
		record.Values = append(record.Values, state.Value{Text: string(c.body), Type: contentType})
	}
	return record
}

// forward lets a server answer a request.
func (p *Provider) forward(w http.ResponseWriter, request *http.Request, target *url.URL) {
	proxy := httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport: p.remote,
		ErrorLog:  silent,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	if isLocal(target.Hostname()) {
		proxy.Transport = p.local
	}
	proxy.ServeHTTP(w, request)
}
