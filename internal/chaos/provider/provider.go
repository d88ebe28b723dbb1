package provider

// What a call does: it is answered, and has an effect unless it repeats an earlier one.

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Provider keeps the calls of all processes of one run.
type Provider struct {
	*Resolver
	routes       *Routes
	clock        *clock.Clock
	authority    *authority
	trust        []string // environment variables
	removeFolder func() error

	mu        sync.Mutex
	ledger    outbound.Ledger[*answer]
	relations []outbound.Relation
	// remembering lasts until the next Reset, which calls forget.
	remembering context.Context
	forget      context.CancelFunc
	httpPorts   sync.Map // see speaksHTTP
}

// New returns a provider, which must be closed.
func New(routes *Routes, clock *clock.Clock) (*Provider, error) {
	authority, err := newAuthority()
	if err != nil {
		return nil, err
	}
	folder, remove, err := child.TempDir("fencepost-provider-")
	if err != nil {
		return nil, err
	}
	p := &Provider{routes: routes, clock: clock, authority: authority, removeFolder: remove}
	p.Reset()
	p.trust, err = authority.trust(folder)
	if err == nil {
		err = os.Chmod(folder, 0o755) // a worker may run as another user, and the folder has no key
	}
	if err == nil {
		p.Resolver, err = newResolver(routes, clock)
	}
	if err != nil {
		return nil, errors.Join(err, remove())
	}
	return p, nil
}

// Close stops the resolver, and removes the files of the certificate authority.
func (p *Provider) Close() error {
	p.Reset()
	return errors.Join(p.Resolver.close(), p.removeFolder())
}

// Reset forgets all effects and idempotency keys.
func (p *Provider) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ledger = outbound.Ledger[*answer]{}
	p.relations = nil
	if p.forget != nil {
		p.forget()
	}
	p.remembering, p.forget = context.WithCancel(context.Background())
}

// Effects returns a record for each call that has had an effect.
func (p *Provider) Effects() []state.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ledger.Records()
}

// Relations has an entry for each call since Reset, unless a mock has rejected it.
func (p *Provider) Relations() []outbound.Relation {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.relations)
}

// Call is a request or a mail that has arrived.
type Call struct {
	// Name has the method, the host and the path without its IDs, as in "POST pay.example/charges".
	Name string
	*outbound.Call

	provider *Provider
	// parts has the messages of a batch, or else the call itself.
	parts []*outbound.Call
	// ask gets the answer of the user's mock, or else the provider's own. isNew says that the call
	// may create something.
	ask    func(isNew bool) *answer
	answer *answer
}

func (p *Provider) newCall(described *outbound.Call, ask func(bool) *answer) *Call {
	parts := described.Parts()
	for _, part := range parts {
		p.routes.setKey(part)
	}
	return &Call{Name: described.Record.Source, Call: described, provider: p, parts: parts, ask: ask}
}

// Result is what came of a call.
type Result struct {
	// Status is that of HTTP, also for a mail and for a call of gRPC.
	Status int
	Match  outbound.Match
}

// IsRejected reports whether the call has failed.
func (r Result) IsRejected() bool { return r.Status >= http.StatusBadRequest }

// Answer answers the call without recording it.
func (c *Call) Answer() Result {
	c.answer = c.ask(false)
	return Result{Status: c.answer.status}
}

// Perform answers the call, and records its effect. A mock gets a repeat too, and may reject it.
// Otherwise a repeat gets the first answer, since a mock may draw a new ID each time.
func (c *Call) Perform() Result {
	p := c.provider
	c.answer = c.ask(true)
	result := Result{Status: c.answer.status}
	p.mu.Lock()
	defer p.mu.Unlock()
	isRejected := result.IsRejected()
	for i, part := range c.parts {
		match := c.record(part, isRejected)
		if i == 0 || (match.HasEffect() && !result.Match.HasEffect()) {
			result.Match = match
		}
	}
	result.Status = c.answer.status
	return result
}

// record adds a part of the call to the ledger, and corrects the answer. It needs the provider's
// lock.
func (c *Call) record(part *outbound.Call, isRejected bool) outbound.Match {
	p := c.provider
	part.At = p.clock.Now()
	relation, first := p.ledger.Find(part)
	switch match := relation.Match; {
	case isRejected && match != outbound.ReusedKey:
		return match
	case isRejected:
	case match == outbound.ReusedKey:
		c.answer = written(outbound.RefuseReusedKey)
	case match.HasEffect():
		p.ledger.Add(part, c.answer)
		if part.Key != "" {
			go p.clock.Sleep(p.remembering, part.KeyWindow()-expiryMargin)
		}
	case part == c.Call: // the answer to another batch would not fit
		c.answer = first
	}
	p.relations = append(p.relations, relation)
	return relation.Match
}

// expiryMargin is how long before a key expires a skip of the clock ends. A retry that is due by
// then would otherwise come as late as the end of the skip, and be accused of having missed its
// window.
const expiryMargin = 5 * time.Second

// Decline answers the call as a provider does that is briefly unavailable.
func (c *Call) Decline() {
	c.answer = jsonAnswer(http.StatusServiceUnavailable, `{"error":{"message":"injected failure"}}`)
}

// Conflict answers the call as a provider does while an earlier request with its key is still
// running. The caller has performed the call, which stands for that request.
func (c *Call) Conflict() {
	c.answer = jsonAnswer(http.StatusConflict,
		`{"error":{"type":"idempotency_error","code":"idempotency_key_in_use","message":"a request with this key is still in progress"}}`)
}

// tlsConfig lets a server show a certificate for the name that its client asks for, or else for a
// host, and calls onIssue just before. It prefers HTTP/1, so only a client that needs HTTP/2 gets
// it.
func (p *Provider) tlsConfig(host string, onIssue func()) *tls.Config {
	return &tls.Config{
		NextProtos: []string{"http/1.1", "h2"},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			defer onIssue()
			return p.authority.issue(cmp.Or(hello.ServerName, host))
		},
	}
}
