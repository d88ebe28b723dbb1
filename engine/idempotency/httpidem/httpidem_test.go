package httpidem_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

func TestOnlyFourMethodsAreGuarded(t *testing.T) {
	for verb, guarded := range map[string]bool{
		"POST": true, "PUT": true, "PATCH": true, "DELETE": true, "post": true,
		"GET": false, "HEAD": false, "OPTIONS": false, "QUERY": false, "TRACE": false, "PROPFIND": false,
	} {
		t.Run(verb, func(t *testing.T) {
			s := serve(t, httpidem.Options{}, status(http.StatusOK))
			s.do(method(verb))
			if a := s.do(method(verb)); a.replayed() != guarded || s.runs.Load() != map[bool]int64{true: 1, false: 2}[guarded] {
				t.Errorf("replayed %v after %d runs", a.replayed(), s.runs.Load())
			}
		})
	}
}

func TestKeyIsReadFromEitherHeader(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1)
	other := []requestOption{without("Idempotency-Key"), header("x-nodii-idempotency-key", "k1")}
	if a := s.expect(201, "", 1, other...); !a.replayed() {
		t.Error("the other header names another key")
	}
	both := header("x-nodii-idempotency-key", `"k1"`)
	if a := s.expect(201, "", 1, both); !a.replayed() {
		t.Error("both headers with one key are not that key")
	}
	for runs := range int64(2) {
		s.expect(201, "", runs+2, without("Idempotency-Key"), without("Tenant"), without("Actor"))
	}
}

func TestRequireKeyRejectsUnkeyedRequests(t *testing.T) {
	s := serve(t, httpidem.Options{RequireKey: true}, created)
	s.expect(400, "idempotency_key_required", 0, without("Idempotency-Key"))
	s.expect(201, "", 1)
	s.expect(201, "", 2, without("Idempotency-Key"), method("QUERY"))
}

func TestMissingTenantOrActorIsRejected(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(400, "idempotency_tenant_required", 0, without("Tenant"))
	s.expect(400, "idempotency_actor_required", 0, without("Actor"))
	s.expect(400, "idempotency_tenant_required", 0, without("Tenant"), without("Actor"))
}

func TestTenantComesFromContext(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1)
	s.expect(201, "", 2, header("Tenant", "t2"))
	if a := s.expect(201, "", 2, header("Tenant", "t2")); !a.replayed() {
		t.Error("not replayed")
	}
}

func TestResolversOverrideContext(t *testing.T) {
	fail := errors.New("no such api key")
	s := serve(t, httpidem.Options{
		Tenant: func(r *http.Request) (string, error) {
			if r.Header.Get("X-Org") == "bad" {
				return "someone", fail
			}
			return r.Header.Get("X-Org"), nil
		},
		Actor: func(r *http.Request) (string, error) {
			if r.Header.Get("X-Api-Key") == "bad" {
				return "someone", fail
			}
			return r.Header.Get("X-Api-Key"), nil
		},
	}, created)
	s.expect(201, "", 1, header("X-Org", "o"), header("X-Api-Key", "p"), without("Tenant"), without("Actor"))
	s.expect(400, "idempotency_tenant_required", 1, header("X-Api-Key", "p"))
	s.expect(400, "idempotency_actor_required", 1, header("X-Org", "o"))
	if reported := s.reported.Load(); reported != nil {
		t.Errorf("a request without an actor is nobody's error, and was reported: %v", *reported)
	}
	s.expect(400, "idempotency_actor_required", 1, header("X-Org", "o"), header("X-Api-Key", "bad"))
	if reported := s.reported.Load(); reported == nil || !errors.Is(*reported, fail) ||
		!errors.Is(*reported, idempotency.ErrActorRequired) {
		t.Errorf("the resolver's error is not reported")
	}
	s.expect(400, "idempotency_tenant_required", 1, header("X-Org", "bad"), header("X-Api-Key", "p"))
}

func TestRouteAndKeyCannotCollide(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1, path("/a"), header("Idempotency-Key", "dmin/refundsvk"))
	s.expect(201, "", 2, path("/admin/refunds"), header("Idempotency-Key", "vk"))
	s.expect(201, "", 3, path("/admin%2Frefunds"), header("Idempotency-Key", "vk"))
	s.expect(201, "", 4, path("/admin/refunds/"), header("Idempotency-Key", "vk"))
	s.expect(201, "", 5, path("/Admin/refunds"), header("Idempotency-Key", "vk"))
	s.expect(201, "", 6, path("/a"), header("Idempotency-Key", "dmin/refundsvk"), method("PUT"))
	s.expect(201, "", 7, path("/admin/refunds"), header("Idempotency-Key", "VK"))
}

func TestResponseIsReplayedWithoutCookies(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	first := s.expect(201, "", 1)
	var perTry []requestOption // headers that can differ between tries
	for _, name := range []string{
		"Accept", "Accept-Language", "Authorization", "Cookie", "Date", "Forwarded", "Origin", "Signature",
		"Traceparent", "User-Agent", "X-Forwarded-For", "X-Request-Id",
	} {
		perTry = append(perTry, header(name, "of the second try"))
	}
	second := s.expect(201, "", 1, perTry...)
	if first.replayed() || !second.replayed() || first.body != `{"echo":{"amount":1}}` || first.body != second.body {
		t.Errorf("first %+v, second %+v", first, second)
	}
	for _, name := range []string{"Content-Type", "Location"} {
		if first.header.Get(name) == "" || first.header.Get(name) != second.header.Get(name) {
			t.Errorf("%s: %q became %q", name, first.header.Get(name), second.header.Get(name))
		}
	}
	if name := "Set-Cookie"; first.header.Get(name) == "" || second.header.Get(name) != "" {
		t.Errorf("%s: %q became %q", name, first.header.Get(name), second.header.Get(name))
	}
}

func TestReplayHeadersSelectsHeaders(t *testing.T) {
	for name, c := range map[string]struct {
		policy httpidem.HeaderPolicy
		want   map[string]bool
	}{
		"further names":    {httpidem.AllowList("x-trace-id"), map[string]bool{"Location": true, "X-Trace-Id": true, "Set-Cookie": false}},
		"all but a cookie": {httpidem.AllExcept("set-cookie"), map[string]bool{"Location": true, "X-Trace-Id": true, "Set-Cookie": false}},
		"never these":      {httpidem.AllowList("date", "connection"), map[string]bool{"Location": true, "X-Trace-Id": false}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, httpidem.Options{ReplayHeaders: c.policy}, created)
			s.do()
			a := s.expect(201, "", 1)
			for name, want := range c.want {
				if (a.header.Get(name) != "") != want {
					t.Errorf("%s is replayed as %q", name, a.header.Get(name))
				}
			}
			if len(a.header["Date"]) != 1 {
				t.Errorf("Date is %q", a.header["Date"])
			}
		})
	}
}

func TestOuterMiddlewareHeadersAreNotReplayed(t *testing.T) {
	guard := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	guarded := httpidem.New(guard, httpidem.Options{ReplayHeaders: httpidem.AllExcept()})(http.HandlerFunc(created))
	for _, token := range []string{"first", "second"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/payments", strings.NewReader(`{"amount":1}`))
		r.Header = http.Header{"Idempotency-Key": {"k1"}, "Tenant": {"t1"}, "Actor": {"a1"}, "Content-Type": {"application/json"}}
		w.Header().Set("X-Csrf-Token", token)
		w.Header().Set("Location", "/") // which the handler replaces
		authenticate(guarded).ServeHTTP(w, r)
		replayed := w.Header().Get(httpidem.ReplayedHeader) == "true"
		if got := w.Header().Get("X-Csrf-Token"); got != token || w.Header().Get("Location") != "/payments/1" ||
			replayed != (token == "second") {
			t.Errorf("the %s response has %v", token, w.Header())
		}
	}
}

func TestDateAndHopByHopHeadersAreNeverReplayed(t *testing.T) {
	const past = "Sat, 01 Jan 2000 00:00:00 GMT"
	for name, policy := range map[string]httpidem.HeaderPolicy{
		"allowed": httpidem.AllowList("date", "keep-alive"), "not excepted": httpidem.AllExcept(),
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, httpidem.Options{ReplayHeaders: policy}, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Date", past)
				w.Header().Set("Keep-Alive", "timeout=5")
				created(w, r)
			})
			if a := s.expect(201, "", 1); a.header.Get("Date") != past || a.header.Get("Keep-Alive") == "" {
				t.Errorf("the first response: %v", a.header)
			}
			if a := s.expect(201, "", 1); !a.replayed() || a.header.Get("Date") == past || a.header.Get("Keep-Alive") != "" {
				t.Errorf("the second response: %v", a.header)
			}
		})
	}
}

func TestHeaderPolicyGetsCanonicalNames(t *testing.T) {
	s := serve(t, httpidem.Options{ReplayHeaders: httpidem.AllExcept("Set-Cookie")}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["set-cookie"] = []string{"session=secret"}
		w.Header()["x-total"] = []string{"7"}
	})
	if a := s.expect(200, "", 1); a.header.Get("Set-Cookie") == "" {
		t.Error("the first response has no cookie")
	}
	if a := s.expect(200, "", 1); !a.replayed() || a.header.Get("Set-Cookie") != "" || a.header.Get("X-Total") != "7" {
		t.Errorf("the second response: %v", a.header)
	}
}

func TestAbsentContentTypeIsReplayedAbsent(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Content-Type"] = nil // net/http guesses none then
		_, _ = io.WriteString(w, "<html>")
	})
	for range 2 {
		if a := s.expect(200, "", 1); len(a.header["Content-Type"]) != 0 || a.body != "<html>" {
			t.Errorf("got %q with %q", a.body, a.header["Content-Type"])
		}
	}
}

func TestDifferentBodyQueryOrTypeIs422(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1)
	for _, change := range []requestOption{
		body(`{"amount":2}`), body(``), body(`{"amount":1.0}`), path("/payments?dry=1"),
		header("Content-Type", "text/plain"), without("Content-Type"),
	} {
		s.expect(422, "idempotency_key_body_mismatch", 1, change)
	}
	s.expect(201, "", 1, header("Content-Type", "Application/JSON ; charset=utf-8"), body(` { "amount" : 1 } `))
}

func TestQueryNameOrderIsIgnored(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1, path("/payments?b=2&a=1&a=0"))
	s.expect(201, "", 1, path("/payments?a=1&b=2&a=0"))
	s.expect(422, "idempotency_key_body_mismatch", 1, path("/payments?a=0&a=1&b=2"))
	malformed := header("Idempotency-Key", "k2")
	s.expect(201, "", 2, path("/payments?a=%zz"), malformed)
	s.expect(422, "idempotency_key_body_mismatch", 2, path("/payments?a=%zy"), malformed)
}

func TestConcurrentRequestIs409WithRetryAfter(t *testing.T) {
	var s *service
	// FailOpen must not apply: this is not an outage.
	s = serve(t, httpidem.Options{FailOpen: true}, func(w http.ResponseWriter, _ *http.Request) {
		a := s.expect(409, "idempotency_in_flight", 1)
		if retry := a.header.Get("Retry-After"); retry != "30" && retry != "29" {
			t.Errorf("Retry-After is %q, and the lease 30 s", retry)
		}
		if a := s.do(body(`{"amount":2}`)); a.code != "idempotency_key_body_mismatch" {
			t.Errorf("another body is %d %s", a.status, a.code)
		}
		w.WriteHeader(http.StatusOK)
	})
	s.expect(200, "", 1)
}

func TestRetryAfterFollowsLease(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}, Lease: 7 * time.Second})
	var nested http.Handler
	got := http.Header{}
	nested = authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		again := r.Clone(context.Background())
		again.Body = http.NoBody
		nested.ServeHTTP(&discard{header: got}, again)
	})))
	r := httptest.NewRequest(http.MethodPost, "/payments", nil)
	r.Header = http.Header{"Idempotency-Key": {"k"}, "Tenant": {"t1"}, "Actor": {"a1"}}
	nested.ServeHTTP(httptest.NewRecorder(), r)
	if retry := got.Get("Retry-After"); retry != "7" && retry != "6" {
		t.Errorf("Retry-After is %q, and the lease 7 s", retry)
	}
}

func TestMalformedKeysAre400(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	for _, change := range []requestOption{
		header("Idempotency-Key", ""), header("Idempotency-Key", "a b"), header("Idempotency-Key", "k1", "k1"),
		header("Idempotency-Key", `"k1`),
		header("Idempotency-Key", strings.Repeat("k", 256)), header("Idempotency-Key", "schlüssel"),
		header("x-nodii-idempotency-key", "k2"), header("x-nodii-idempotency-key", "k1", "k1"), header("x-nodii-idempotency-key", ""),
		func(r *http.Request) {
			r.Header["Idempotency-Key"], r.Header["X-Nodii-Idempotency-Key"] = []string{"a b"}, []string{"a b"}
		},
	} {
		s.expect(400, "idempotency_key_invalid", 0, change)
	}
	s.expect(201, "", 1, header("Idempotency-Key", strings.Repeat("k", 255)))
}

func TestErrorPrecedence(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	invalid, noTenant, noActor := header("Idempotency-Key", ""), without("Tenant"), without("Actor")
	s.store.Always = map[idemtest.Step]idemtest.Failure{idemtest.StepClaim: idemtest.LoseRequest}
	s.expect(201, "", 1, method("QUERY"), invalid, noTenant)
	s.expect(400, "idempotency_key_invalid", 1, invalid, noTenant, noActor)
	s.expect(400, "idempotency_tenant_required", 1, noTenant, noActor)
	s.expect(400, "idempotency_actor_required", 1, noActor)
	s.expect(503, "idempotency_unavailable", 1)
}

func TestOnlyASuccessIsStored(t *testing.T) {
	for code, stored := range map[int]bool{
		200: true, 201: true, 202: true, 204: true, 299: true,
		301: true, 302: true, 303: true,
		304: false, 307: false, 308: false, 400: false, 401: false, 404: false, 409: false, 422: false, 429: false, 500: false, 503: false,
	} {
		s := serve(t, httpidem.Options{}, status(code))
		s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		s.do()
		if a := s.do(); a.status != code || a.replayed() != stored {
			t.Errorf("%d: got %d, replayed %v", code, a.status, a.replayed())
		}
	}
}

func TestCacheableStatusWidensWhatIsStored(t *testing.T) {
	s := serve(t, httpidem.Options{CacheableStatus: func(code int) bool { return code/100 == 2 || code == 422 }}, status(422))
	s.do()
	if a := s.expect(422, "", 1); !a.replayed() {
		t.Error("not replayed")
	}
}

// The documented pitfall: the handler has an effect, and then reports failure.
func TestHandlerRerunsAfter4xxUnlessCacheable(t *testing.T) {
	for pinned, effects := range map[bool]int64{false: 2, true: 1} {
		options := httpidem.Options{}
		if pinned {
			options.CacheableStatus = func(code int) bool { return code/100 == 2 || code == http.StatusConflict }
		}
		s := serve(t, options, status(http.StatusConflict))
		s.do()
		s.expect(409, "", effects)
	}
}

func TestActorsDoNotShareResponses(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.expect(201, "", 1)
	if a := s.expect(201, "", 2, header("Actor", "a2")); a.replayed() {
		t.Error("an answer crossed actors")
	}
}

func TestTenantScopeSharesResponsesWithinScope(t *testing.T) {
	s := serve(t, httpidem.Options{Scope: idempotency.TenantScope}, created)
	s.expect(201, "", 1, without("Actor"))
	if a := s.expect(201, "", 1, header("Actor", "a2")); !a.replayed() {
		t.Error("the tenant's actors do not share")
	}
	s.expect(400, "idempotency_tenant_required", 1, without("Tenant"))

	// Actor-scoped middleware on the same store must not see the tenant-scoped response.
	var runs int
	actors := httpidem.New(s.guard, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { runs++ }))
	r := s.build()
	r.RequestURI = r.URL.RequestURI()
	w := &discard{header: http.Header{}}
	authenticate(actors).ServeHTTP(w, r)
	if runs != 1 || w.header.Get("Idempotency-Replayed") != "" {
		t.Errorf("an answer of the tenant scope was replayed in the actor scope: %v", w.header)
	}
}

type discard struct{ header http.Header }

func (d *discard) Header() http.Header         { return d.header }
func (d *discard) Write(p []byte) (int, error) { return len(p), nil }
func (d *discard) WriteHeader(int)             {}

func TestRevokedPermissionBlocksReplayOnlyWithRevalidate(t *testing.T) {
	revoked := false
	handler := func(w http.ResponseWriter, _ *http.Request) {
		if revoked {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "what only some may see")
	}
	s := serve(t, httpidem.Options{}, handler)
	s.expect(200, "", 1)
	revoked = true
	if a := s.expect(200, "", 1); !a.replayed() {
		t.Error("the replay was denied: update the documented pitfall")
	}
	revoked = false
	s = serve(t, httpidem.Options{Revalidate: func(*http.Request) error {
		if revoked {
			return errors.New("revoked")
		}
		return nil
	}}, handler)
	s.expect(200, "", 1)
	s.expect(200, "", 1)
	revoked = true
	s.expect(403, "idempotency_replay_forbidden", 1)
}

func TestSkipBodyDoesNotReadBody(t *testing.T) {
	read := false
	s := serve(t, httpidem.Options{SkipBody: true}, created)
	s.expect(201, "", 1)
	a := s.expect(201, "", 1, body(`{"amount":2}`))
	if !a.replayed() || a.body != `{"echo":{"amount":1}}` {
		t.Errorf("got %+v", a)
	}
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	untouched := httpidem.New(g, httpidem.Options{SkipBody: true})(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r := s.build(func(r *http.Request) { r.Body = readDetector{&read} })
	authenticate(untouched).ServeHTTP(&discard{header: http.Header{}}, r)
	if read {
		t.Error("the body was read")
	}
}

type readDetector struct{ read *bool }

func (w readDetector) Read([]byte) (int, error) { *w.read = true; return 0, errors.New("read") }
func (w readDetector) Close() error             { return nil }

func TestOutageIs503UnlessFailOpen(t *testing.T) {
	down := map[idemtest.Step]idemtest.Failure{idemtest.StepClaim: idemtest.LoseRequest}
	closed := serve(t, httpidem.Options{}, created)
	closed.store.Always = down
	if a := closed.expect(503, "idempotency_unavailable", 0); a.header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	everywhere := newGuard(t, idempotency.Config{Store: closed.store, FailOpen: true, OnError: func(error) {}})
	recorded := httptest.NewRecorder()
	authenticate(httpidem.New(everywhere, httpidem.Options{})(http.HandlerFunc(created))).ServeHTTP(recorded, closed.build())
	if recorded.Code != http.StatusCreated {
		t.Errorf("with FailOpen of the guard: %d", recorded.Code)
	}
	// The client may be retrying a payment that succeeded.
	if a := closed.do(); strings.Contains(a.body, "nothing was done") ||
		!strings.Contains(a.body, "an earlier one with this key may have been") {
		t.Errorf("the client got %s", a.body)
	}
	open := serve(t, httpidem.Options{FailOpen: true}, created)
	open.store.Always = down
	for runs := range int64(2) {
		if a := open.expect(201, "", runs+1); a.header.Get("Idempotency-Stored") != "false" || a.body != `{"echo":{"amount":1}}` {
			t.Errorf("got %+v", a)
		}
	}
}

// evictingStore fails Check, like a Redis that evicts keys.
type evictingStore struct{ *idemtest.Memory }

func (evictingStore) Check(context.Context) error { return errors.New("it evicts") }

func TestFailOpenUsesUnsafeStore(t *testing.T) {
	g, err := idempotency.New(idempotency.Config{Store: evictingStore{&idemtest.Memory{}}, OnError: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	for _, replayed := range []string{"", "true"} {
		w := httptest.NewRecorder()
		mounted := httpidem.New(g, httpidem.Options{FailOpen: true})(http.HandlerFunc(created))
		authenticate(mounted).ServeHTTP(w, (&service{T: t, url: "http://example"}).build())
		if got := w.Header().Get(httpidem.ReplayedHeader); w.Code != http.StatusCreated || got != replayed {
			t.Errorf("%d, replayed %q, want %q", w.Code, got, replayed)
		}
	}
	if err := g.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestUnstoredResponseIsDeliveredAndMarked(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	s.store.Always = map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest}
	if a := s.expect(201, "", 1); a.header.Get("Idempotency-Stored") != "false" || a.body != `{"echo":{"amount":1}}` {
		t.Errorf("got %+v", a)
	}
	s.expect(409, "idempotency_in_flight", 1) // the claim is kept
	if s.store.Calls(idemtest.StepRelease) != 0 || s.guard.Stats().Unstored != 1 {
		t.Errorf("%d releases, %+v", s.store.Calls(idemtest.StepRelease), s.guard.Stats())
	}
	s.store.Recover() // otherwise Shutdown waits
}

func TestErrorsAreUncacheableProblems(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	if a := s.expect(400, "idempotency_key_invalid", 0, header("Idempotency-Key", "")); a.header.Get("Cache-Control") != "no-store" {
		t.Errorf("got %v", a.header)
	}
}

func TestInvalidOptionsPanic(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	refused := func(g *idempotency.Guard, o httpidem.Options) (message string) {
		defer func() {
			if configErr, ok := recover().(*idempotency.ConfigurationError); ok {
				message, _, _ = strings.Cut(configErr.Error(), ";")
			}
		}()
		httpidem.New(g, o)
		return ""
	}
	if message := refused(nil, httpidem.Options{}); message != "idempotency: guard is missing" {
		t.Errorf("no guard: %q", message)
	}
	const limit = 64 << 20
	for _, c := range []struct {
		options httpidem.Options
		message string
	}{
		{httpidem.Options{Scope: "world"}, `idempotency: Options.Scope is "world"`},
		{httpidem.Options{MaxHashedBody: -1}, "idempotency: Options.MaxHashedBody is -1"},
		{httpidem.Options{MaxHashedBody: limit + 1}, "idempotency: Options.MaxHashedBody is 67108865"},
		{httpidem.Options{MaxCachedResponse: -1}, "idempotency: Options.MaxCachedResponse is -1"},
		{httpidem.Options{MaxCachedResponse: limit + 1}, "idempotency: Options.MaxCachedResponse is 67108865"},
		{httpidem.Options{DrainTimeout: -1}, "idempotency: Options.DrainTimeout is -1ns"},
		{httpidem.Options{DrainTimeout: time.Hour + 1}, "idempotency: Options.DrainTimeout is 1h0m0.000000001s"},
		{httpidem.Options{MaxHashedBody: 1, MaxCachedResponse: 1, DrainTimeout: time.Millisecond}, ""},
		{httpidem.Options{MaxHashedBody: limit, MaxCachedResponse: limit, DrainTimeout: time.Hour}, ""},
	} {
		if message := refused(g, c.options); message != c.message {
			t.Errorf("%+v: %q, want %q", c.options, message, c.message)
		}
	}
}

func TestStrippedPrefixIsPartOfRoute(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	runs := 0
	mount := httpidem.New(s.guard, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { runs++ }))
	mux := http.NewServeMux()
	mux.Handle("/v1/", http.StripPrefix("/v1", authenticate(mount)))
	mux.Handle("/v2/", http.StripPrefix("/v2", authenticate(mount)))
	for _, c := range []struct {
		requested, routed string // before and after a middleware rewrites the path
		runs              int
	}{
		{"/v1/pay", "/v1/pay", 1}, {"/v2/pay", "/v2/pay", 2}, {"/v2/pay", "/v2/pay", 2},
		{"/v2/pay", "/v2/refund", 3}, {"/v2/pay", "/v2/refund", 3},
		{"http://example/v1/pay", "/v1/pay", 3}, {"http://example/v2/pay?a=/", "/v2/pay", 3},
		{"http://example/v2/cancel", "/v2/cancel", 4},
	} {
		r := s.build()
		r.URL.Path, r.RequestURI = c.routed, c.requested
		if mux.ServeHTTP(&discard{header: http.Header{}}, r); runs != c.runs {
			t.Errorf("%s, routed to %s: %d runs, want %d", c.requested, c.routed, runs, c.runs)
		}
	}
}
