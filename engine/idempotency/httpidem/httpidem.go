// Package httpidem guards HTTP handlers by the Idempotency-Key header.
//
// Mount it below authentication: it takes tenant and actor from what authentication left in the
// request's context, and refuses requests that have none.
//
//	guarded := httpidem.New(guard, httpidem.Options{})
//	mux.Handle("POST /payments", authenticate(guarded(payments)))
//
// # What a client sees
//
// The first request with a key runs the handler. If it answers with 2xx the answer is stored before
// it is sent, and every repetition of the request gets it again, with Idempotency-Replayed: true,
// for the guard's TTL. Any other status, and a panic, frees the key, so that a repetition runs the
// handler again. Errors are problem+json (RFC 9457) whose member "code" is the text of an error of
// package idempotency: 400 for a malformed key or a missing identity, 409 while the first request
// runs (with Retry-After), 422 if the key was used for another request, 503 if the store does not
// answer, or the body of a repetition does not arrive whole.
//
// # Hazards
//
// A handler that changes something and then answers 4xx is run again by the repetition.
// CacheableStatus can pin that one status. Never make all of 4xx cacheable: a validation error
// would outlive its correction.
//
// What an actor was allowed to see when the answer was stored is replayed to that actor, even if
// the permission has been revoked since. Revalidate can refuse it.
//
// An answer that is too large, too slow, a stream, or shorter than its own Content-Length is
// delivered as usual and not stored: its repetition runs the handler again, although it did its
// work. PinUncached refuses the repetition instead. The request's context ends with the claim: a
// stream under a key is cut off when Config.MaxHold and a lease have passed.
//
// A stream is what has a type that only streams have, such as text/event-stream or
// application/x-ndjson, or the header "X-Accel-Buffering: no", if the handler sets it. Any other
// answer is held back until the handler has returned, or DrainTimeout has passed, also if the
// handler flushes it.
//
// The key is free when the handler returns with a status that is not stored. http.TimeoutHandler
// belongs outside of the mount: inside, it returns 503 while the handler that it wraps goes on, and
// the repetition runs beside it.
//
// The handler goes on when its client gives up, and so it does when a deadline passes that outer
// middleware has put into the request's context. Set deadlines inside of the mount.
//
// The body is read, up to Options.MaxHashedBody, before the handler is called: a client that sends
// Expect: 100-continue is told to go on, whatever the handler would have said.
//
// Bodies are compared as the mount gets them. A client that compresses its body anew for each
// attempt may send other bytes, since gzip can note the time, and gets 422. Mount it below the
// middleware that decompresses.
//
// A status, a body and headers are stored. Trailers are not: a replay comes without them.
//
// Mount it once for a route. The inner of two mounts with one guard finds the key in the hands of
// the outer one, and answers 409.
package httpidem

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/pace"
)

// Options configures a mount. The zero value is the default.
type Options struct {
	// Tenant and Actor say on whose behalf a request comes, if it is not in the request's context.
	// Default: idempotency.TenantFrom and idempotency.ActorFrom. An error, or an empty text, is
	// answered with 400; what the error says goes to the guard's OnError.
	Tenant func(*http.Request) (string, error)
	Actor  func(*http.Request) (string, error)
	// PerHost keeps apart what comes under different Host headers. Set it if the mount serves
	// several hosts that mean different things, like eu.example and us.example. By default they
	// share keys, so that a client may repeat a request under another name of the same service.
	PerHost bool
	// Scope says who shares replays. Default ActorScope.
	Scope idempotency.BucketScope
	// CacheableStatus says which answers are stored. Default: 2xx.
	CacheableStatus func(status int) bool
	// MaxHashedBody is up to which size a request's body is held in memory and compared by meaning.
	// Larger ones are compared by the bytes that the handler has read. Default 1 MiB. Only when a
	// mount with a larger limit has stored the answer does a repetition hold up to 16 MiB.
	MaxHashedBody int64
	// SkipBody compares nothing: a key that is used for another body, or with another query, gets
	// the first answer.
	SkipBody bool
	// MaxCachedResponse is the largest body of an answer that is stored. Default 256 KiB.
	MaxCachedResponse int64
	// DrainTimeout is how long the handler may take from its first byte to its return for its
	// answer to be stored. Default 5 s.
	DrainTimeout time.Duration
	// PinUncached answers repetitions of a success that could not be stored with 409
	// idempotency_result_not_stored. A handler that panics after it has written a 2xx had success.
	PinUncached bool
	// ReplayHeaders says which headers are stored, of those that the handler has set. Default:
	// AllExcept("Set-Cookie").
	ReplayHeaders HeaderPolicy
	// Revalidate is asked before an answer is replayed. An error refuses it with 403.
	Revalidate func(*http.Request) error
	// CancelWithClient ends the handler's context when the client gives up. The key is free then,
	// and the repetition runs the handler again, although its payment may have been made. By
	// default the handler goes on, until its claim ends, and the repetition gets its answer.
	CancelWithClient bool
	// RequireKey answers a request without a key with 400 idempotency_key_required. By default the
	// handler runs, unguarded.
	RequireKey bool
	// FailOpen runs the handler unguarded while the store does not answer. The guard's
	// Config.FailOpen does so for all mounts.
	FailOpen bool
}

// The headers of requests and answers, in their canonical form.
const (
	KeyHeader          = "Idempotency-Key"
	AlternateKeyHeader = "X-Nodii-Idempotency-Key"
	ReplayedHeader     = "Idempotency-Replayed" // "true" on replays
	StoredHeader       = "Idempotency-Stored"   // "false" on answers that should have been stored
)

func (o Options) withDefaults() (Options, error) {
	if o.Tenant == nil {
		o.Tenant = func(r *http.Request) (string, error) { return idempotency.TenantFrom(r.Context()) }
	}
	if o.Actor == nil {
		o.Actor = func(r *http.Request) (string, error) { return idempotency.ActorFrom(r.Context()) }
	}
	if o.Scope == "" {
		o.Scope = idempotency.ActorScope
	}
	if o.CacheableStatus == nil {
		o.CacheableStatus = func(status int) bool { return status/100 == 2 }
	}
	if o.MaxHashedBody == 0 {
		o.MaxHashedBody = 1 << 20
	}
	if o.MaxCachedResponse == 0 {
		o.MaxCachedResponse = 256 << 10
	}
	if o.DrainTimeout == 0 {
		o.DrainTimeout = 5 * time.Second
	}
	if o.ReplayHeaders == nil {
		o.ReplayHeaders = AllExcept("Set-Cookie")
	}
	const largest = 64 << 20
	switch {
	case o.Scope != idempotency.ActorScope && o.Scope != idempotency.TenantScope:
		return o, &idempotency.ConfigurationError{Field: "Options.Scope", Value: o.Scope, Allowed: "ActorScope or TenantScope"}
	case o.MaxHashedBody < 1 || o.MaxHashedBody > largest:
		return o, &idempotency.ConfigurationError{Field: "Options.MaxHashedBody", Value: o.MaxHashedBody, Allowed: "1 to 64 MiB"}
	case o.MaxCachedResponse < 1 || o.MaxCachedResponse > largest:
		return o, &idempotency.ConfigurationError{Field: "Options.MaxCachedResponse", Value: o.MaxCachedResponse, Allowed: "1 to 64 MiB"}
	case o.DrainTimeout < time.Millisecond || o.DrainTimeout > time.Hour:
		return o, &idempotency.ConfigurationError{Field: "Options.DrainTimeout", Value: o.DrainTimeout, Allowed: "1ms to 1h"}
	}
	return o, nil
}

// New returns a middleware that guards handlers. It panics if the options are wrong: they are
// written in code.
func New(g *idempotency.Guard, options Options) func(http.Handler) http.Handler {
	if g == nil {
		panic(&idempotency.ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	}
	options, err := options.withDefaults()
	if err != nil {
		panic(err)
	}
	options.FailOpen = options.FailOpen || g.Config().FailOpen
	return func(next http.Handler) http.Handler { return &mount{options: options, guard: g, next: next} }
}

type mount struct {
	options Options
	guard   *idempotency.Guard
	next    http.Handler
	pace    pace.Pace // of the handler
}

// ServeHTTP checks in this order: verb, header, its syntax, tenant, actor, claim.
func (m *mount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch strings.ToUpper(r.Method) { // a handler may take "post" for the same
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		m.next.ServeHTTP(w, r)
		return
	}
	ours, theirs := r.Header[KeyHeader], r.Header[AlternateKeyHeader]
	if len(ours)+len(theirs) == 0 {
		if m.options.RequireKey {
			problem(w, ErrKeyRequired)
			return
		}
		m.next.ServeHTTP(w, r)
		return
	}
	key, err := m.key(r, ours, theirs)
	if err != nil {
		problem(w, err)
		return
	}
	m.serve(w, r, key)
}

// key is the digest of scope, tenant, actor, route and the client's key.
func (m *mount) key(r *http.Request, ours, theirs []string) (claims.Key, error) {
	text, err := clientKey(ours, theirs)
	if err != nil {
		return "", err
	}
	tenant, err := m.options.Tenant(r)
	if err != nil || tenant == "" {
		return "", m.guard.Unidentified(idempotency.ErrTenantRequired, err)
	}
	actor := ""
	if m.options.Scope == idempotency.ActorScope {
		if actor, err = m.options.Actor(r); err != nil || actor == "" {
			return "", m.guard.Unidentified(idempotency.ErrActorRequired, err)
		}
	}
	route := r.Method + " " + path(r)
	if m.options.PerHost {
		route = r.Method + " //" + strings.ToLower(r.Host) + path(r)
	}
	return idempotency.RequestDigest([]byte(m.options.Scope), []byte(tenant), []byte(actor), []byte(route), []byte(text)), nil
}

// path is the path in one spelling: a proxy may write %7E for ~, and the handler sees the same.
func path(r *http.Request) string {
	whole := pathAsItCame(r)
	if !strings.Contains(whole, "%") {
		return whole
	}
	segments := strings.Split(whole, "/")
	for i, segment := range segments {
		if plain, err := url.PathUnescape(segment); err == nil {
			segments[i] = url.PathEscape(plain)
		}
	}
	return strings.Join(segments, "/")
}

// pathAsItCame is neither cleaned nor decoded, and has the prefix that http.StripPrefix took away:
// else two routes could become one.
func pathAsItCame(r *http.Request) string {
	seen := r.URL.EscapedPath()
	whole, _, _ := strings.Cut(r.RequestURI, "?")
	if !strings.HasPrefix(whole, "/") { // but http://host/path, as clients of proxies write it
		if asked, err := url.Parse(whole); err == nil {
			whole = asked.EscapedPath()
		}
	}
	if strings.HasPrefix(whole, "/") && strings.HasSuffix(whole, seen) {
		return whole
	}
	return seen // a request that no server has read, or whose path somebody has rewritten
}

// clientKey reads the key from the two headers. Both may be there if they say the same.
func clientKey(ours, theirs []string) (string, error) {
	if len(ours) > 1 || len(theirs) > 1 {
		return "", idempotency.ErrKeyInvalid
	}
	if len(ours) == 0 {
		ours, theirs = theirs, nil
	}
	key, err := idempotency.ParseKey(ours[0])
	if err != nil || len(theirs) == 0 {
		return key, err
	}
	if other, _ := idempotency.ParseKey(theirs[0]); other != key { // empty if it is malformed
		return "", idempotency.ErrKeyInvalid
	}
	return key, nil
}

func (m *mount) serve(w http.ResponseWriter, r *http.Request, key claims.Key) {
	body := m.readBody(r)
	if err := body.hashParsedForm(r); err != nil {
		m.guard.Report(err)
		problem(w, idempotency.ErrUnavailable)
		return
	}
	execution, stored, err := m.guard.Begin(r.Context(), idempotency.Op{
		Key: key, Fingerprint: cmp.Or(body.form, body.fingerprint),
		Detached: !m.options.CancelWithClient, FailOpen: m.options.FailOpen,
	})
	switch {
	case m.options.FailOpen && m.guard.MayRunUnguarded(r.Context(), err):
		w.Header().Set(StoredHeader, "false")
		m.next.ServeHTTP(w, body.attach(r))
	case err != nil:
		problem(w, m.pace.Shorten(err))
	case stored != nil:
		m.replay(w, r, body, *stored)
	default:
		m.run(w, r, body, execution)
	}
}

// run calls the handler, stores its answer or frees the key, and only then answers: whoever sees a
// 2xx gets it again.
func (m *mount) run(w http.ResponseWriter, r *http.Request, body *requestBody, execution *idempotency.Execution) {
	rec := newRecorder(w, &m.options)
	inner := body.attach(r.WithContext(execution.Context()))
	ended := false
	defer func() {
		r.MultipartForm = inner.MultipartForm // the server removes its files from here
		if ended {
			return
		}
		value := recover() // also http.ErrAbortHandler; nil for runtime.Goexit
		host.Rethrow(value)
		defer execution.Abandon() // as below
		if status := rec.abandon(); status != 0 {
			m.settle(r.Context(), rec, status, false, body.final(), execution)
		} else {
			_ = execution.Release(r.Context()) // it was reported
		}
		if value != nil {
			panic(value)
		}
	}()
	began := time.Now()
	m.next.ServeHTTP(rec.forHandler(), inner)
	m.pace.Took(time.Since(began))
	ended = true
	defer execution.Abandon() // if an option panics
	if status, whole := rec.finish(); !m.settle(r.Context(), rec, status, whole, body.final(), execution) {
		rec.markNotStored()
	}
	rec.send()
}

// settle stores or frees, and tells whether what should be stored is.
func (m *mount) settle(ctx context.Context, rec *recorder, status int, whole bool, print claims.Fingerprint, execution *idempotency.Execution) bool {
	cacheable := !rec.hijacked && m.options.CacheableStatus(status)
	switch {
	case cacheable && whole:
		result := claims.Result{Kind: claims.Success, Payload: rec.encode()}
		return execution.Complete(ctx, print, result) == nil
	case (cacheable || rec.hijacked) && m.options.PinUncached:
		return execution.Complete(ctx, print, claims.Result{Kind: claims.NotStored}) == nil
	}
	_ = execution.Release(ctx) // it was reported
	return true
}

// replay answers with what was stored, if it belongs to this request.
func (m *mount) replay(w http.ResponseWriter, r *http.Request, body *requestBody, stored idempotency.Stored) {
	same, err := body.matches(stored.Fingerprint)
	_, tooLarge := errors.AsType[*http.MaxBytesError](err) // the one whose answer is stored was not
	switch {
	case err != nil && !tooLarge: // it may be the same: with a new key the client would pay twice
		problem(w, fmt.Errorf("%w: the body cannot be read: %w", idempotency.ErrUnavailable, err))
		return
	case !same:
		problem(w, idempotency.ErrBodyMismatch)
		return
	}
	if m.options.Revalidate != nil {
		if err := m.options.Revalidate(r); err != nil {
			problem(w, errors.Join(ErrReplayForbidden, err))
			return
		}
	}
	if err := sendStored(w, r, stored.Result.Payload); err != nil { // also if nothing could be stored
		problem(w, err)
	}
}
