package httpidem_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// A proxy whose backend responds early returns while its transport is still reading the body. This
// test relies on the race detector.
func TestProxyWithEarlyBackendResponseHasNoRace(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusCreated)
	}))
	defer backend.Close()
	target, err := url.Parse(backend.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, httpidem.Options{}, httputil.NewSingleHostReverseProxy(target).ServeHTTP)
	large := pattern(4 << 20)
	for i := range 10 {
		response, err := s.client.Do(s.build(body(large), header("Idempotency-Key", "k"+strconv.Itoa(i))))
		if err != nil {
			t.Logf("cut off, as a server may do that does not read to the end: %v", err)
			continue
		}
		_ = response.Body.Close()
	}
}

// Every byte that was read must be in the fingerprint.
func TestBodyIsUnreadableAfterFingerprinting(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	var left io.ReadCloser
	handler := httpidem.New(g, httpidem.Options{MaxHashedBody: 10})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		left = r.Body
		if n, err := io.ReadFull(left, make([]byte, 15)); n != 15 {
			t.Error(err)
		}
	}))
	s := &service{T: t, url: "http://example"}
	authenticate(handler).ServeHTTP(httptest.NewRecorder(), s.build(body(pattern(30))))
	if n, err := left.Read(make([]byte, 15)); n != 0 || !errors.Is(err, http.ErrBodyReadAfterClose) {
		t.Errorf("%d bytes were read after the handler had returned: %v", n, err)
	}
}

func TestClosedBodyCannotBeRead(t *testing.T) {
	for name, size := range map[string]int{"held in memory": 10, "larger": 2 << 20} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, httpidem.Options{}, func(_ http.ResponseWriter, r *http.Request) {
				_ = r.Body.Close()
				if n, err := r.Body.Read(make([]byte, 1)); n != 0 || !errors.Is(err, http.ErrBodyReadAfterClose) {
					t.Errorf("read %d bytes: %v", n, err)
				}
			})
			s.expect(200, "", 1, body(pattern(size)))
		})
	}
}

// Outer middleware replaces an empty body without updating ContentLength.
func TestBodyWithZeroContentLengthIsCompared(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	handler := httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text, err := io.ReadAll(r.Body); err != nil || len(text) != 1 {
			t.Errorf("the handler read %q, %v", text, err)
		}
	}))
	s := &service{T: t, url: "http://example"}
	for _, c := range []struct {
		text   string
		status int
	}{{"1", http.StatusOK}, {"2", http.StatusUnprocessableEntity}} {
		recorded := httptest.NewRecorder()
		authenticate(handler).ServeHTTP(recorded, s.build(func(r *http.Request) {
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader([]byte(c.text))), 0
		}))
		if recorded.Code != c.status {
			t.Errorf("body %s: %d, want %d", c.text, recorded.Code, c.status)
		}
	}
}

// Middleware adds cookies in WriteHeader, and buffering writers send headers at the end.
func TestHeadersAddedAtWriteHeaderAreKept(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Sum")
		w.WriteHeader(http.StatusCreated)
		w.Header().Set("Sum", "1")
	})
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	chain := func(inner http.Handler) http.Handler {
		return http.TimeoutHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			authenticate(inner).ServeHTTP(cookieWriter{w}, r)
		}), time.Minute, "late")
	}
	for name, mounted := range map[string]http.Handler{
		"unmounted": chain(handler), "mounted": chain(httpidem.New(g, httpidem.Options{})(handler)),
	} {
		response := httptest.NewRecorder()
		mounted.ServeHTTP(response, (&service{T: t, url: "http://example"}).build())
		if response.Code != http.StatusCreated || response.Header().Get("Set-Cookie") != "session=new" ||
			response.Header().Get("Sum") != "1" {
			t.Errorf("%s: %d, %v", name, response.Code, response.Header())
		}
	}
}

type cookieWriter struct{ http.ResponseWriter }

func (w cookieWriter) WriteHeader(status int) {
	w.Header().Add("Set-Cookie", "session=new")
	w.ResponseWriter.WriteHeader(status)
}
