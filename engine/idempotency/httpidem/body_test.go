package httpidem_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// echoDigest responds with everything that a handler can observe about the request body.
func echoDigest(w http.ResponseWriter, r *http.Request) {
	h := sha256.New()
	n, err := io.Copy(h, r.Body)
	fmt.Fprintf(w, "%d %s %v %d %v", n, hex.EncodeToString(h.Sum(nil)), err, r.ContentLength, r.TransferEncoding)
}

// routers are two common ways to install the middleware.
var routers = map[string]func(guarded func(http.Handler) http.Handler, handler http.HandlerFunc) http.Handler{
	"net/http": func(guarded func(http.Handler) http.Handler, handler http.HandlerFunc) http.Handler {
		mux := http.NewServeMux()
		mux.Handle("POST /payments/{id}", guarded(handler))
		return mux
	},
	"chi": func(guarded func(http.Handler) http.Handler, handler http.HandlerFunc) http.Handler {
		router := chi.NewRouter()
		router.Use(middleware.RequestID, middleware.Recoverer)
		router.With(guarded).Post("/payments/{id}", handler)
		return router
	},
}

func multipartBody(boundary string) (contentType, text string) {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	_ = w.SetBoundary(boundary)
	_ = w.WriteField("amount", "1")
	file, _ := w.CreateFormFile("receipt", "receipt.bin")
	_, _ = io.WriteString(file, pattern(100_000))
	_ = w.Close()
	return w.FormDataContentType(), b.String()
}

func TestHandlerSeesUnchangedBody(t *testing.T) {
	multipartType, multipartText := multipartBody("b0undary")
	bodies := []struct{ name, contentType, text string }{
		{"json", "application/json", "{ \"b\" : 1.50,\r\n\"a\":\"\\u0041\" }\n"},
		{"multipart", multipartType, multipartText},
		{"urlencoded", "application/x-www-form-urlencoded", "b=2&a=1&b=%20+x"},
		{"broken json", "application/json", "{\"a\":"},
		{"binary", "application/octet-stream", pattern(70_000)},
		{"empty", "application/json", ""},
	}
	for name, route := range routers {
		g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
		guarded := httptest.NewServer(authenticate(route(httpidem.New(g, httpidem.Options{}), echoDigest)))
		plain := httptest.NewServer(authenticate(route(func(h http.Handler) http.Handler { return h }, echoDigest)))
		for _, b := range bodies {
			for encoding, with := range map[string]requestOption{"length": body(b.text), "chunked": chunked(b.text)} {
				s := &service{T: t, url: guarded.URL, client: guarded.Client()}
				changes := []requestOption{
					path("/payments/7"), header("Content-Type", b.contentType), with,
					header("Idempotency-Key", strings.ReplaceAll(b.name+encoding, " ", "-")),
				}
				got := s.do(changes...)
				s.url, s.client = plain.URL, plain.Client()
				if want := s.do(changes...); got.status != want.status || got.body != want.body || got.status != 200 {
					t.Errorf("%s, %s, %s: got %d %s, unmounted %d %s", name, b.name, encoding, got.status, got.body, want.status, want.body)
				}
			}
		}
		guarded.Close()
		plain.Close()
	}
}

func TestFormsAreParsedAndTemporaryFilesRemoved(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	contentType, text := multipartBody("b0undary")
	s := serveDirectly(t, httpidem.Options{}, func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseMultipartForm(1000); err != nil { // the file goes to a temporary file
			t.Error(err)
		}
		file, _, err := r.FormFile("receipt")
		if err != nil {
			t.Error(err)
			return
		}
		defer file.Close()
		content, err := io.ReadAll(file)
		if err != nil || string(content) != pattern(100_000) || r.FormValue("amount") != "1" {
			t.Errorf("the form lost something: %v", err)
		}
		if files, _ := filepath.Glob(filepath.Join(folder, "*")); len(files) != 1 {
			t.Errorf("the file is not where it was expected: %v", files)
		}
	})
	s.expect(200, "", 1, header("Content-Type", contentType), body(text))
	s.close() // waits for the server to finish the request
	if files, _ := os.ReadDir(folder); len(files) != 0 {
		t.Errorf("left behind: %v", files)
	}
	s = serve(t, httpidem.Options{}, func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("b") != "2" || r.PostForm.Get("a") != "1" {
			t.Errorf("the form is %v", r.PostForm)
		}
	})
	s.expect(200, "", 1, header("Content-Type", "application/x-www-form-urlencoded"), body("b=2&a=1"))
}

// serveDirectly is serve without middleware that copies the request, as WithContext does. The
// server only removes the form files of its own request.
func serveDirectly(t *testing.T, options httpidem.Options, handler http.HandlerFunc) *service {
	t.Helper()
	options.Tenant = func(r *http.Request) (string, error) { return r.Header.Get("Tenant"), nil }
	options.Actor = func(r *http.Request) (string, error) { return r.Header.Get("Actor"), nil }
	s := serve(t, options, handler)
	server := httptest.NewServer(httpidem.New(s.guard, options)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.runs.Add(1)
		handler(w, r)
	})))
	t.Cleanup(server.Close)
	s.url, s.client, s.close = server.URL, server.Client(), server.Close
	return s
}

func TestMultipartBoundaryIsIgnored(t *testing.T) {
	s := serve(t, httpidem.Options{}, echoDigest)
	for i, boundary := range []string{"first", "second"} {
		contentType, text := multipartBody(boundary)
		if a := s.expect(200, "", 1, header("Content-Type", contentType), body(text)); a.replayed() != (i == 1) {
			t.Errorf("boundary %s: replayed %v", boundary, a.replayed())
		}
	}
	contentType, text := multipartBody("third")
	s.expect(422, "idempotency_key_body_mismatch", 1, header("Content-Type", contentType),
		body(strings.Replace(text, "receipt.bin", "receipt.txt", 1)))
	s.expect(422, "idempotency_key_body_mismatch", 1, header("Content-Type", contentType),
		body(strings.Replace(text, "\r\n\r\n1\r\n", "\r\n\r\n2\r\n", 1)))
}

func TestBodiesAreComparedCanonically(t *testing.T) {
	for _, c := range []struct{ contentType, first, same, other string }{
		{"application/merge-patch+json", `{"a":1,"b":2}`, `{"b": 2, "a": 1}`, `{"a":1,"b":3}`},
		{"application/x-www-form-urlencoded", "a=1&b=x+y", "b=x%20y&a=1", "a=1&b=x"},
		{"application/x-www-form-urlencoded", "a=1&a=2", "a=1&a=2", "a=1&a=3"},
		{"application/x-www-form-urlencoded", "a=%zz", "a=%zz", "a=%zy"}, // malformed
		{"text/plain", "a=1&b=2", "a=1&b=2", "b=2&a=1"},
	} {
		s := serve(t, httpidem.Options{}, created)
		kind := header("Content-Type", c.contentType)
		s.expect(201, "", 1, kind, body(c.first))
		s.expect(201, "", 1, kind, body(c.same))
		s.expect(422, "idempotency_key_body_mismatch", 1, kind, body(c.other))
	}
}

func TestMaxHashedBodyBoundaryIsExact(t *testing.T) {
	const limit = 1 << 20
	for _, size := range []int{limit - 1, limit, limit + 1, 2 * limit} {
		for name, with := range map[string]func(string) requestOption{"length": body, "chunked": chunked} {
			t.Run(fmt.Sprint(size, name), func(t *testing.T) {
				text := pattern(size)
				s := serve(t, httpidem.Options{}, echoDigest)
				binary := header("Content-Type", "application/octet-stream")
				first := s.expect(200, "", 1, with(text), binary)
				if sum := sha256.Sum256([]byte(text)); !strings.HasPrefix(first.body, fmt.Sprintf("%d %x <nil>", size, sum)) {
					t.Errorf("the handler read %s", first.body)
				}
				if a := s.expect(200, "", 1, with(text), binary); !a.replayed() || a.body != first.body {
					t.Errorf("not replayed: %+v", a)
				}
				s.expect(422, "idempotency_key_body_mismatch", 1, with(text[:size-1]+"?"), binary)
				s.expect(422, "idempotency_key_body_mismatch", 1, with(text[:size-1]), binary)
				found, err := s.store.Claim(t.Context(), keyOf("k1"), claims.ClaimRequest{Lease: 1e9, TTL: 1e9})
				if want := map[bool]string{true: "c1", false: "l2"}[size <= limit]; err != nil || found.Fingerprint.Label() != want {
					t.Errorf("the fingerprint is %q, %v; want label %s", found.Fingerprint, err, want)
				}
			})
		}
	}
}

// keyOf returns the store key of the default test request.
func keyOf(key string) claims.Key {
	return idempotency.RequestDigest([]byte("actor"), []byte("t1"), []byte("a1"), []byte("POST /payments"), []byte(key))
}

// A crashed handler and a different release leave these records.
func TestPinnedAndUnstoredRecordsAre409(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	seed := func(key string, request claims.ClaimRequest) {
		request.TTL = time.Hour
		if found, err := s.store.Claim(t.Context(), keyOf(key), request); err != nil || found.State != claims.Claimed {
			t.Fatalf("%+v, %v", found, err)
		}
	}
	seed("k1", claims.ClaimRequest{Pin: true})
	s.expect(409, "idempotency_outcome_unknown", 0)
	seed("k2", claims.ClaimRequest{Lease: time.Hour, Fingerprint: "c9:x"})
	if err := s.store.Complete(t.Context(), claims.Claim{Key: keyOf("k2")}, "", claims.Result{
		Kind: claims.NotStored,
	}, time.Hour); err != nil {
		t.Fatal(err)
	}
	s.expect(409, "idempotency_result_not_stored", 0, header("Idempotency-Key", "k2"))
}

func TestLargeBodyIsComparedByBytesRead(t *testing.T) {
	const read = 1000
	s := serve(t, httpidem.Options{MaxHashedBody: 100}, func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.CopyN(io.Discard, r.Body, read); err != nil {
			t.Error(err)
		}
	})
	text := pattern(5000)
	s.expect(200, "", 1, body(text))
	s.expect(200, "", 1, body(text))
	s.expect(200, "", 1, body(text[:read]+"whatever follows was not read by the handler"))
	s.expect(422, "idempotency_key_body_mismatch", 1, body("?"+text[1:]))
	s.expect(422, "idempotency_key_body_mismatch", 1, body(text[:read-1]))
}

func TestFullyReadLargeBodyDiffersFromLongerOne(t *testing.T) {
	s := serve(t, httpidem.Options{MaxHashedBody: 100}, echoDigest)
	text := pattern(5000)
	s.expect(200, "", 1, body(text))
	s.expect(200, "", 1, body(text))
	s.expect(422, "idempotency_key_body_mismatch", 1, body(text+"and more"))
	s.expect(422, "idempotency_key_body_mismatch", 1, body(text[:4999]))
}

func TestLargeFormIgnoresBoundary(t *testing.T) {
	s := serve(t, httpidem.Options{MaxHashedBody: 100}, echoDigest)
	for i, boundary := range []string{"first", "the-second-is-longer"} {
		contentType, text := multipartBody(boundary)
		for name, with := range map[string]func(string) requestOption{"length": body, "chunked": chunked} {
			if a := s.expect(200, "", 1, header("Content-Type", contentType), with(text)); i == 1 && !a.replayed() {
				t.Errorf("boundary %s, %s: not replayed", boundary, name)
			}
		}
	}
	contentType, text := multipartBody("third")
	s.expect(422, "idempotency_key_body_mismatch", 1, header("Content-Type", contentType),
		body(strings.Replace(text, "receipt.bin", "receipt.txt", 1)))
}

// HTTP/2 signals EOF after the last byte, and a multipart parser never reads that far.
func TestLargeParsedFormIgnoresBoundary(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	s := &service{T: t, url: "http://example"}
	mounted := authenticate(httpidem.New(g, httpidem.Options{
		MaxHashedBody: 100,
	})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.FormValue("amount") != "1" {
			t.Error("the form cannot be read")
		}
	})))
	for i, boundary := range []string{"first", "the-second-is-longer"} {
		contentType, text := multipartBody(boundary)
		recorded := httptest.NewRecorder()
		mounted.ServeHTTP(recorded, s.build(header("Content-Type", contentType), body(text)))
		if replayed := recorded.Header().Get("Idempotency-Replayed") == "true"; recorded.Code != http.StatusOK || replayed != (i == 1) {
			t.Errorf("boundary %s: %d, replayed %v", boundary, recorded.Code, replayed)
		}
	}
}

func TestDuplicateUploadIsRejectedUnread(t *testing.T) {
	var s *service
	read := false
	var inner http.Handler
	s = serve(t, httpidem.Options{MaxHashedBody: 100}, func(w http.ResponseWriter, r *http.Request) {
		duplicate := s.build(func(r *http.Request) { r.Body, r.ContentLength = readDetector{&read}, 5000 })
		recorded := httptest.NewRecorder()
		inner.ServeHTTP(recorded, duplicate)
		if recorded.Code != http.StatusConflict {
			t.Errorf("the duplicate got %d %s", recorded.Code, recorded.Body)
		}
	})
	inner = authenticate(httpidem.New(s.guard, httpidem.Options{MaxHashedBody: 100})(http.NotFoundHandler()))
	s.expect(200, "", 1, body(pattern(5000)))
	if read {
		t.Error("the duplicate's body was read")
	}
}

func TestChangingMaxHashedBodyCausesNoFalseMismatch(t *testing.T) {
	store := &idemtest.Memory{}
	g := newGuard(t, idempotency.Config{Store: store})
	small := httptest.NewServer(authenticate(httpidem.New(g, httpidem.Options{MaxHashedBody: 100})(http.HandlerFunc(echoDigest))))
	defer small.Close()
	large := httptest.NewServer(authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(echoDigest))))
	defer large.Close()
	text := `{"a":"` + strings.Repeat("x", 500) + `"}`
	for i, order := range [][]*httptest.Server{{small, large}, {large, small}} {
		for n, server := range order {
			s := &service{T: t, url: server.URL, client: server.Client()}
			key := header("Idempotency-Key", fmt.Sprint("rolling-", i))
			if a := s.do(key, body(text)); a.status != 200 || a.replayed() != (n == 1) {
				t.Errorf("order %d, server %d: %d %s", i, n, a.status, a.body)
			}
			if n == 1 {
				if a := s.do(key, body(strings.Replace(text, "x", "y", 1))); a.status != 422 {
					t.Errorf("order %d: another body got %d", i, a.status)
				}
			}
		}
	}
}

// The heap is sampled during the upload, after a garbage collection.
func TestLargeUploadIsNotBuffered(t *testing.T) {
	const size, maxGrowth = 64 << 20, 2 << 20
	var largest atomic.Uint64
	inUse := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	for name, with := range map[string]requestOption{
		"length":  func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(io.LimitReader(zeros{}, size)), size },
		"chunked": func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(io.LimitReader(zeros{}, size)), -1 },
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, r *http.Request) {
				buffer := make([]byte, 256<<10)
				total := 0
				for i := 0; ; i++ {
					n, err := r.Body.Read(buffer)
					total += n
					if i%200 == 0 {
						largest.Store(max(largest.Load(), inUse()))
					}
					if err != nil {
						break
					}
				}
				fmt.Fprint(w, total)
			})
			s.do(header("Idempotency-Key", "warm-up"))
			before := inUse()
			largest.Store(before)
			if a := s.do(with); a.body != fmt.Sprint(size) {
				t.Errorf("the handler read %s bytes", a.body)
			}
			grown := int64(largest.Load()) - int64(before)
			t.Logf("heap grew by %d KiB at the most", grown>>10)
			if grown > maxGrowth {
				t.Errorf("the heap grew by %d bytes, more than %d", grown, maxGrowth)
			}
		})
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestBodyReadErrorReachesHandler(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	var got error
	handler := httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(r.Body)
		if got = err; string(text) != "abc" {
			t.Errorf("read %q", text)
		}
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}))
	limited := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 3)
		handler.ServeHTTP(w, r)
	})
	s := &service{T: t, url: "http://example"}
	recorded := httptest.NewRecorder()
	authenticate(limited).ServeHTTP(recorded, s.build(body("abcdef")))
	if _, tooLarge := got.(*http.MaxBytesError); recorded.Code != http.StatusRequestEntityTooLarge || !tooLarge {
		t.Errorf("got %d, %v", recorded.Code, got)
	}
}

// This must hold whatever the body returns when it is read again.
func TestTruncatedChunkedBodyIsNotTreatedAsComplete(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	var got error
	handler := authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, got = io.ReadAll(r.Body)
		w.WriteHeader(http.StatusBadRequest)
	})))
	s := &service{T: t, url: "http://example"}
	for _, again := range []error{io.ErrUnexpectedEOF, io.EOF} {
		handler.ServeHTTP(httptest.NewRecorder(), s.build(func(r *http.Request) {
			r.Body, r.ContentLength = io.NopCloser(io.MultiReader(strings.NewReader("{}"), &truncatedReader{again: again})), -1
		}))
		if got != io.ErrUnexpectedEOF {
			t.Errorf("the handler read to %v", got)
		}
	}
}

// After a 422 the client would pick a new key, and pay again.
func TestTruncatedRetryIsNotAMismatch(t *testing.T) {
	for _, limit := range []int64{0, 5} { // larger bodies are compared as streams
		s := serve(t, httpidem.Options{MaxHashedBody: limit}, created)
		s.expect(201, "", 1)
		for _, c := range []struct {
			err    error
			status int
		}{{os.ErrDeadlineExceeded, 503}, {&http.MaxBytesError{Limit: 12}, 422}} {
			recorded := httptest.NewRecorder()
			s.server.Config.Handler.ServeHTTP(recorded, s.build(func(r *http.Request) {
				r.Body = io.NopCloser(io.MultiReader(strings.NewReader(`{"amount"`), iotest.ErrReader(c.err)))
			}))
			if recorded.Code != c.status {
				t.Errorf("limit %d, %v: got %d %s, want %d", limit, c.err, recorded.Code, recorded.Body, c.status)
			}
		}
		if a := s.expect(201, "", 1); !a.replayed() {
			t.Errorf("limit %d: the whole retry is not answered: %+v", limit, a)
		}
	}
}

// truncatedReader returns io.ErrUnexpectedEOF once, and after that the error in again.
type truncatedReader struct {
	failed bool
	again  error
}

func (b *truncatedReader) Read([]byte) (int, error) {
	if b.failed {
		return 0, b.again
	}
	b.failed = true
	return 0, io.ErrUnexpectedEOF
}

func TestAbsentBodyStaysAbsent(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	for i, none := range []io.ReadCloser{nil, http.NoBody} {
		handler := httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Body != none {
				t.Errorf("the body is a %T, and was %v", r.Body, none)
			}
		}))
		request := (&service{T: t, url: "http://example"}).build(header("Idempotency-Key", fmt.Sprint(i)))
		request.Body, request.ContentLength = none, 0
		authenticate(handler).ServeHTTP(httptest.NewRecorder(), request)
	}
}

func TestBodyLongerThanContentLengthArrivesWhole(t *testing.T) {
	var got string
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	guarded := httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(r.Body)
		if got = string(text); err != nil {
			t.Error(err)
		}
	}))
	// Decompressing middleware leaves the compressed Content-Length.
	for i, size := range []int{11, 100_000, 1 << 20, 1<<20 + 1} {
		text := pattern(size)
		r := httptest.NewRequest(http.MethodPost, "/payments", io.NopCloser(strings.NewReader(text)))
		r.ContentLength = 10
		r.Header = http.Header{"Idempotency-Key": {fmt.Sprint("k", i)}, "Tenant": {"t1"}, "Actor": {"a1"}}
		if authenticate(guarded).ServeHTTP(httptest.NewRecorder(), r); got != text {
			t.Errorf("%d bytes of %d arrived", len(got), size)
		}
	}
}

// closeRecorder records Close, which a decompressing body needs to free its resources.
type closeRecorder struct {
	io.Reader
	closed *bool
}

func (c closeRecorder) Close() error {
	*c.closed = true
	return nil
}

func TestCloseReachesOriginalBody(t *testing.T) {
	mount, closed := httpidem.New(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}), httpidem.Options{}), false
	handler := authenticate(mount(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if err := r.Body.Close(); err != nil || !closed {
			t.Errorf("closed %v, %v", closed, err)
		}
	})))
	r := httptest.NewRequest(http.MethodPost, "/", closeRecorder{strings.NewReader("x"), &closed})
	r.Header = http.Header{"Idempotency-Key": {"k"}, "Tenant": {"t"}, "Actor": {"a"}}
	recorded := httptest.NewRecorder()
	if handler.ServeHTTP(recorded, r); recorded.Code != http.StatusOK {
		t.Errorf("status %d", recorded.Code)
	}
}
