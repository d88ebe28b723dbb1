// Package httpidem is HTTP middleware that implements the Idempotency-Key header.
//
// Install it after authentication. It reads the tenant and the actor from the request's context,
// and rejects keyed requests that lack them.
//
//	guarded := httpidem.New(guard, httpidem.Options{})
//	mux.Handle("POST /payments", authenticate(guarded(payments)))
//
// # What a client sees
//
// The first POST, PUT, PATCH or DELETE with a key runs the handler. A success is stored before it
// is sent, and is replayed to every retry within the guard's TTL, with Idempotency-Replayed: true.
// A success is a 2xx, or a redirect to the result: 301, 302 or 303. Any other status, or a panic
// before a success, releases the key, so a retry runs the handler again.
//
// Keys are scoped by tenant, actor, method and path. A retry must have the same query, media type,
// body and uploads. Options.Scope and Options.PerHost are part of the key, so all servers of a
// route need the same.
//
// Errors are problem+json (RFC 9457). Their "code" member is the message of an error in package
// idempotency:
//
//   - 400: the key is malformed, or the tenant or actor is missing.
//   - 409, with Retry-After: the first request is still running.
//   - 409, with a "detail": the first request succeeded, but its response cannot be replayed.
//   - 422: the key was used for a different request.
//   - 503: the store is unreachable, or the retry's body is truncated.
//
// # Pitfalls
//
// A handler that has an effect and then responds with 4xx runs again on retry. Use
// Options.CacheableStatus to store that one status. Never store all of 4xx: a validation error
// would be replayed after its cause is fixed.
//
// A stored response is replayed to its actor even if the actor's permission has since been revoked.
// Options.Revalidate can deny the replay.
//
// A success that is too large, too slow, streamed, hijacked or shorter than its Content-Length is
// delivered but not stored. Its retries get 409. So does a retry that does not accept the stored
// Content-Encoding, unless that is gzip or deflate, which are decoded for it. An encoding that the
// first request did not accept either is replayed as it is.
//
// A response counts as a stream if it has a streaming media type, such as text/event-stream or
// application/x-ndjson, or if the handler sets "X-Accel-Buffering: no". Any other response is
// buffered until the handler returns or Options.DrainTimeout passes, even if the handler flushes.
// A handler for gRPC-Web must therefore set that header.
//
// Put [http.TimeoutHandler] outside this middleware. Inside, its 503 releases the key while the
// wrapped handler is still running, and a retry runs concurrently.
//
// The handler keeps running when the client disconnects, or when a deadline set by outer middleware
// passes. Set context deadlines inside this middleware.
//
// Up to Options.MaxHashedBody of the body is read before the handler is called, unless the client
// sends Expect: 100-continue. The handler then decides whether the body is sent.
//
// Decompress request bodies outside this middleware. A client that recompresses for each attempt
// may send different bytes, since gzip can include a timestamp, and would get 422.
//
// The status, headers, body and trailers are stored.
//
// Install it once per route. If it is nested with the same guard, the inner one finds the key in
// flight and responds with 409.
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
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/latency"
)

// Options configures the middleware. Every field has a default.
type Options struct {
	// Tenant and Actor identify the caller. Default: idempotency.TenantFrom and
	// idempotency.ActorFrom on the request's context. An error or an empty string yields 400, and
	// the error goes to the guard's OnError.
	Tenant func(*http.Request) (string, error)
	Actor  func(*http.Request) (string, error)
	// PerHost scopes keys by the Host header. Set it if the hosts are distinct services, like
	// eu.example and us.example. By default hosts share keys, so that a client can retry under
	// another name of the same service.
	PerHost bool
	// Scope determines which callers share keys. Default ActorScope.
	Scope idempotency.BucketScope
	// CacheableStatus reports whether a response with this status is stored. Default: 2xx, 301,
	// 302 and 303. A success that it excludes still keeps its key, unless ReleaseUncached is set.
	CacheableStatus func(status int) bool
	// MaxHashedBody is the largest request body that is buffered and compared in canonical form.
	// Larger ones are compared by the bytes that the handler read. Default 1 MiB. A retry buffers
	// up to 16 MiB if a server with a larger limit stored the response.
	MaxHashedBody int64
	// SkipBody disables request comparison: reusing a key with a different body or query replays
	// the first response.
	SkipBody bool
	// MaxCachedResponse is the largest response body that is stored. Default 256 KiB.
	MaxCachedResponse int64
	// DrainTimeout is how long a response is buffered, from the handler's first write. If the
	// handler has not returned by then, the response is sent and not stored. Default 5 s.
	DrainTimeout time.Duration
	// PinUncached and ReleaseUncached choose what happens to the key of a success that is not
	// stored. Set at most one. PinUncached, the default, rejects its retries with 409
	// idempotency_result_not_stored. A panic after writing a success counts as one.
	//
	// ReleaseUncached is the rule of @nodii/idempotency: a retry runs the handler again, and by
	// default only a 2xx is stored.
	PinUncached, ReleaseUncached bool
	// ReplayHeaders selects which of the handler's headers are stored. Default:
	// AllExcept("Set-Cookie").
	ReplayHeaders HeaderPolicy
	// Revalidate is called before each replay. An error denies it with 403.
	Revalidate func(*http.Request) error
	// CancelWithClient cancels the handler's context when the client disconnects. The key is then
	// released, and a retry runs the handler again, even if it had its effect. By default the
	// handler continues until its claim ends, and the retry gets its response.
	CancelWithClient bool
	// RequireKey rejects a request without a key, with 400 idempotency_key_required. By default the
	// handler runs unguarded.
	RequireKey bool
	// FailOpen runs the handler unguarded while the store is unavailable. The guard's
	// Config.FailOpen does so for every route.
	FailOpen bool
}

// The request and response headers, in canonical form.
const (
	KeyHeader          = "Idempotency-Key"
	AlternateKeyHeader = "X-Nodii-Idempotency-Key"
	ReplayedHeader     = "Idempotency-Replayed" // "true" on replays
	StoredHeader       = "Idempotency-Stored"   // "false" if a response could not be stored
)

// isSuccess reports whether a status says that the handler has done its work. 307 and 308 do not:
// they ask the client to send the same request elsewhere.
func isSuccess(status int) bool {
	return status/100 == 2 || (status >= http.StatusMovedPermanently && status <= http.StatusSeeOther)
}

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
		o.CacheableStatus = isSuccess
		if o.ReleaseUncached {
			o.CacheableStatus = func(status int) bool { return status/100 == 2 }
		}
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
	const maxSize = 64 << 20
	switch {
	case o.Scope != idempotency.ActorScope && o.Scope != idempotency.TenantScope:
		return o, &idempotency.ConfigurationError{Field: "Options.Scope", Value: o.Scope, Allowed: "ActorScope or TenantScope"}
	case o.PinUncached && o.ReleaseUncached:
		return o, &idempotency.ConfigurationError{Field: "Options.ReleaseUncached", Value: true, Allowed: "false if PinUncached is set"}
	case o.MaxHashedBody < 1 || o.MaxHashedBody > maxSize:
		return o, &idempotency.ConfigurationError{Field: "Options.MaxHashedBody", Value: o.MaxHashedBody, Allowed: "1 to 64 MiB"}
	case o.MaxCachedResponse < 1 || o.MaxCachedResponse > maxSize:
		return o, &idempotency.ConfigurationError{Field: "Options.MaxCachedResponse", Value: o.MaxCachedResponse, Allowed: "1 to 64 MiB"}
	case o.DrainTimeout < time.Millisecond || o.DrainTimeout > time.Hour:
		return o, &idempotency.ConfigurationError{Field: "Options.DrainTimeout", Value: o.DrainTimeout, Allowed: "1ms to 1h"}
	}
	return o, nil
}

// New returns middleware that guards handlers with g. It panics with an
// [*idempotency.ConfigurationError] if g is nil or the options are invalid.
func New(g *idempotency.Guard, options Options) func(http.Handler) http.Handler {
	if g == nil {
		panic(&idempotency.ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	}
	options, err := options.withDefaults()
	if err != nil {
		panic(err)
	}
	options.FailOpen = options.FailOpen || g.Config().FailOpen
	return func(next http.Handler) http.Handler { return &middleware{options: options, guard: g, next: next} }
}

type middleware struct {
	options Options
	guard   *idempotency.Guard
	next    http.Handler
	latency latency.Estimator // of the handler
}

// ServeHTTP checks the method, the key's presence and syntax, the tenant and the actor, in that
// order, and then claims the key.
func (m *middleware) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch strings.ToUpper(r.Method) { // a handler may treat "post" as POST
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		m.next.ServeHTTP(w, r)
		return
	}
	primary, alternate := r.Header[KeyHeader], r.Header[AlternateKeyHeader]
	if len(primary)+len(alternate) == 0 {
		if m.options.RequireKey {
			writeProblem(w, ErrKeyRequired)
			return
		}
		m.next.ServeHTTP(w, r)
		return
	}
	key, err := m.key(r, primary, alternate)
	if err != nil {
		writeProblem(w, err)
		return
	}
	m.serve(w, r, key)
}

// key is the digest of scope, tenant, actor, route and the client's key.
func (m *middleware) key(r *http.Request, primary, alternate []string) (claims.Key, error) {
	text, err := clientKey(primary, alternate)
	if err != nil {
		return "", err
	}
	tenant, err := m.options.Tenant(r)
	if err != nil || tenant == "" {
		return "", m.guard.Unidentified(idempotency.ErrTenantRequired, err)
	}
	actor := ""
	if m.options.Scope == idempotency.ActorScope {
		actor, err = m.options.Actor(r)
		if err != nil || actor == "" {
			return "", m.guard.Unidentified(idempotency.ErrActorRequired, err)
		}
	}
	route := r.Method + " " + normalizedPath(r)
	if m.options.PerHost {
		route = r.Method + " //" + strings.ToLower(r.Host) + normalizedPath(r)
	}
	return idempotency.RequestDigest([]byte(m.options.Scope), []byte(tenant), []byte(actor), []byte(route), []byte(text)), nil
}

// normalizedPath normalizes percent-encoding: a proxy may write %7E for ~, and the handler sees the
// same path.
func normalizedPath(r *http.Request) string {
	whole := originalPath(r)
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

// originalPath returns the path as received: not cleaned or decoded, and with any prefix that
// http.StripPrefix removed. Otherwise two routes could share keys.
func originalPath(r *http.Request) string {
	seen := r.URL.EscapedPath()
	whole, _, _ := strings.Cut(r.RequestURI, "?")
	if !strings.HasPrefix(whole, "/") { // absolute form, http://host/path, as sent to proxies
		if parsed, err := url.Parse(whole); err == nil {
			whole = parsed.EscapedPath()
		}
	}
	if strings.HasPrefix(whole, "/") && strings.HasSuffix(whole, seen) {
		return whole
	}
	return seen // a synthetic request, or a rewritten path
}

// clientKey reads the key from either header. If both are set, they must agree.
func clientKey(primary, alternate []string) (string, error) {
	if len(primary) > 1 || len(alternate) > 1 {
		return "", idempotency.ErrKeyInvalid
	}
	if len(primary) == 0 {
		primary, alternate = alternate, nil
	}
	key, err := idempotency.ParseKey(primary[0])
	if err != nil || len(alternate) == 0 {
		return key, err
	}
	if other, _ := idempotency.ParseKey(alternate[0]); other != key { // empty if it is malformed
		return "", idempotency.ErrKeyInvalid
	}
	return key, nil
}

func (m *middleware) serve(w http.ResponseWriter, r *http.Request, key claims.Key) {
	body := m.readBody(r)
	if err := body.hashParsedForm(r); err != nil {
		m.guard.Report(err)
		writeProblem(w, idempotency.ErrUnavailable)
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
		writeProblem(w, m.latency.CapRetryAfter(err))
	case stored != nil:
		m.replay(w, r, body, *stored)
	default:
		m.run(w, r, body, execution)
	}
}

// run calls the handler, stores the response or releases the key, and only then responds, so that a
// success that a client has seen can be replayed.
func (m *middleware) run(w http.ResponseWriter, r *http.Request, body *requestBody, execution *idempotency.Execution) {
	rec := newRecorder(w, &m.options)
	rec.acceptEncoding = r.Header["Accept-Encoding"]
	inner := body.attach(r.WithContext(execution.Context()))
	returned := false
	defer func() {
		r.MultipartForm = inner.MultipartForm // so that the server removes the temporary files
		if returned {
			return
		}
		value := recover() // also http.ErrAbortHandler; nil for runtime.Goexit
		host.Rethrow(value)
		defer execution.Abandon() // in case an option's callback panics
		if status := rec.abandon(); status != 0 || rec.hijacked {
			m.settle(r.Context(), rec, status, false, body.finalFingerprint(), execution)
		} else {
			_ = execution.Release(r.Context()) // the error goes to OnError
		}
		if value != nil {
			panic(value)
		}
	}()
	start := time.Now()
	m.next.ServeHTTP(rec.forHandler(), inner)
	m.latency.Observe(time.Since(start))
	returned = true
	defer execution.Abandon() // in case an option's callback panics
	if status, complete := rec.finish(); !m.settle(r.Context(), rec, status, complete, body.finalFingerprint(), execution) {
		rec.markNotStored()
	}
	rec.send()
}

// settle stores the response or releases the key. It returns false if storing failed.
func (m *middleware) settle(
	ctx context.Context, rec *recorder, status int, complete bool, fingerprint claims.Fingerprint,
	execution *idempotency.Execution,
) bool {
	cacheable := !rec.hijacked && m.options.CacheableStatus(status)
	switch {
	case cacheable && complete:
		result := claims.Result{Kind: claims.Success, Payload: rec.encode()}
		return execution.Complete(ctx, fingerprint, result) == nil
	case (cacheable || isSuccess(status) || rec.hijacked) && !m.options.ReleaseUncached:
		result := claims.Result{Kind: claims.NotStored, Payload: []byte(rec.whyNotStored())}
		return execution.Complete(ctx, fingerprint, result) == nil
	}
	_ = execution.Release(ctx) // the error goes to OnError
	return true
}

// replay sends the stored response if its fingerprint matches the request.
func (m *middleware) replay(w http.ResponseWriter, r *http.Request, body *requestBody, stored idempotency.Stored) {
	same, err := body.matches(stored.Fingerprint)
	_, exceeds := errors.AsType[*http.MaxBytesError](err) // a mismatch: the first request was within the limit
	switch {
	case err != nil && !exceeds: // not 422: the client might pay again under a new key
		writeProblem(w, fmt.Errorf("%w: the body cannot be read: %w", idempotency.ErrUnavailable, err))
		return
	case !same:
		writeProblem(w, idempotency.ErrBodyMismatch)
		return
	}
	if m.options.Revalidate != nil {
		if err := m.options.Revalidate(r); err != nil {
			writeProblem(w, errors.Join(ErrReplayForbidden, err))
			return
		}
	}
	if stored.Result.Kind == claims.NotStored {
		writeProblem(w, notReplayable(stored.Result.Payload))
		return
	}
	if err := sendStored(w, r, stored.Result.Payload); err != nil {
		writeProblem(w, err)
	}
}
