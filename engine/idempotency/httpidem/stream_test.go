package httpidem_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// releasing lets a retry run the handler again, which shows that a response was not stored.
var releasing = httpidem.Options{ReleaseUncached: true}

func TestResponsesUpTo256KiBAreStored(t *testing.T) {
	const limit = 256 << 10
	for size, stored := range map[int]bool{limit - 1: true, limit: true, limit + 1: false, 4 * limit: false} {
		for _, write := range []int{size, 1000} {
			for _, announced := range []bool{false, true} {
				text := pattern(size)
				s := serve(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
					if announced {
						w.Header().Set("Content-Length", fmt.Sprint(size))
					}
					for rest := text; rest != ""; rest = rest[min(write, len(rest)):] {
						if _, err := io.WriteString(w, rest[:min(write, len(rest))]); err != nil {
							t.Error(err)
						}
					}
				})
				if a := s.do(); a.body != text || a.err != nil {
					t.Errorf("%d bytes: got %d, %v", size, len(a.body), a.err)
				}
				if a := s.do(); a.body != text || a.replayed() != stored {
					t.Errorf("%d bytes in writes of %d: replayed %v, %d bytes", size, write, a.replayed(), len(a.body))
				}
			}
		}
	}
}

// serveInBubble guards a handler without a network, for use under synctest.
func serveInBubble(t *testing.T, options httpidem.Options, handler http.HandlerFunc) (call func() *httptest.ResponseRecorder) {
	t.Helper()
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	mounted := authenticate(httpidem.New(g, options)(handler))
	s := &service{T: t, url: "http://example"}
	return func() *httptest.ResponseRecorder {
		recorded := httptest.NewRecorder()
		mounted.ServeHTTP(recorded, s.build())
		return recorded
	}
}

func TestSlowResponseIsSentAndNotStored(t *testing.T) {
	for after, stored := range map[time.Duration]bool{4 * time.Second: true, 6 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			runs := 0
			var recorded *httptest.ResponseRecorder
			call := serveInBubble(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
				runs++
				time.Sleep(time.Minute) // DrainTimeout starts at the first write
				_, _ = io.WriteString(w, "first ")
				if err := http.NewResponseController(w).Flush(); err != nil { // has no effect
					t.Error(err)
				}
				time.Sleep(after)
				synctest.Wait()
				_, _ = io.WriteString(w, "last")
			})
			recorded = call()
			if recorded.Body.String() != "first last" || recorded.Flushed == stored {
				t.Errorf("after %v: %q, flushed %v", after, recorded.Body, recorded.Flushed)
			}
			if recorded = call(); (recorded.Header().Get("Idempotency-Replayed") == "true") != stored ||
				recorded.Body.String() != "first last" {
				t.Errorf("after %v: %v, %q, %d runs", after, recorded.Header(), recorded.Body, runs)
			}
		})
	}
}

func TestSwitchingProtocolsIsNotBuffered(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	recorded := httptest.NewRecorder()
	mounted := httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if w.WriteHeader(http.StatusSwitchingProtocols); recorded.Code != http.StatusSwitchingProtocols {
			t.Errorf("the client has status %d", recorded.Code)
		}
	}))
	authenticate(mounted).ServeHTTP(recorded, (&service{T: t, url: "http://example"}).build())
}

func TestOversizedContentLengthIsNotBuffered(t *testing.T) {
	for length, sent := range map[string]string{"10": "", "11": "x"} {
		g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
		recorded := httptest.NewRecorder()
		mounted := httpidem.New(g, httpidem.Options{MaxCachedResponse: 10})(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", length)
			if _, err := io.WriteString(w, "x"); err != nil || recorded.Body.String() != sent {
				t.Errorf("of %s bytes, the client has %q; %v", length, recorded.Body, err)
			}
		}))
		authenticate(mounted).ServeHTTP(recorded, (&service{T: t, url: "http://example"}).build())
	}
}

func TestPinUncachedRejectsRetry(t *testing.T) {
	s := serve(t, httpidem.Options{PinUncached: true, MaxCachedResponse: 10}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, pattern(100))
	})
	if a := s.expect(200, "", 1); a.body != pattern(100) {
		t.Errorf("got %d bytes", len(a.body))
	}
	s.expect(409, "idempotency_result_not_stored", 1)
	s.expect(422, "idempotency_key_body_mismatch", 1, body("other"))
	s = serve(t, httpidem.Options{PinUncached: true}, status(http.StatusServiceUnavailable)) // not a success
	s.expect(503, "", 1)
	s.expect(503, "", 2)
}

// A reverse proxy panics when the client or the backend disconnects mid-response.
func TestPinUncachedHoldsAfterAbortedResponse(t *testing.T) {
	for name, limit := range map[string]int64{"the client has a part": 10, "the client has nothing": 1000} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, httpidem.Options{PinUncached: true, MaxCachedResponse: limit}, func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, pattern(100))
				panic(http.ErrAbortHandler)
			})
			if response, err := s.client.Do(s.build()); err == nil {
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
			s.expect(409, "idempotency_result_not_stored", 1)
		})
	}
}

func TestStreamsAreNeitherBufferedNorStored(t *testing.T) {
	for _, line := range []string{
		"Content-Type: application/grpc", "Content-Type: text/event-stream", "Content-Type: application/x-ndjson",
		"Content-Type: Text/Event-Stream; charset=utf-8",
		"Content-Type: application/x-ndjson;profile=x", "Content-Type: application/jsonl", "Content-Type: application/json-seq",
		"Content-Type: application/connect+json", "Content-Type: multipart/x-mixed-replace; boundary=x", "X-Accel-Buffering: no",
	} {
		t.Run(line, func(t *testing.T) {
			proceed := make(chan struct{})
			s := serve(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
				name, value, _ := strings.Cut(line, ": ")
				w.Header().Set(name, value)
				for i := range 3 {
					fmt.Fprintf(w, "event %d\n", i)
					if err := http.NewResponseController(w).Flush(); err != nil {
						t.Error(err)
					}
					<-proceed // wait until the client has seen this event
				}
			})
			for range 2 {
				response, err := s.client.Do(s.build())
				if err != nil {
					t.Fatal(err)
				}
				lines := bufio.NewScanner(response.Body)
				for i := range 3 {
					if !lines.Scan() || lines.Text() != fmt.Sprint("event ", i) {
						t.Fatalf("event %d: %q, %v", i, lines.Text(), lines.Err())
					}
					proceed <- struct{}{}
				}
				if lines.Scan() { // the response ends when the claim is released
					t.Errorf("a fourth line: %q", lines.Text())
				}
				_ = response.Body.Close()
			}
			if s.runs.Load() != 2 {
				t.Errorf("%d runs of 2", s.runs.Load())
			}
		})
	}
}

func TestOuterBufferingHeaderDoesNotMakeAStream(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "paid") })
	mounted := s.server.Config.Handler
	s.server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Accel-Buffering", "no")
		mounted.ServeHTTP(w, r)
	})
	for _, replayed := range []bool{false, true} {
		if a := s.expect(200, "", 1); a.replayed() != replayed || a.header.Get("X-Accel-Buffering") != "no" {
			t.Errorf("replayed %v, want %v; %v", a.replayed(), replayed, a.header)
		}
	}
}

// A proxy flushes every response of unknown length.
func TestChunkedProxyResponseIsStored(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "one ")
		w.(http.Flusher).Flush()
		_, _ = io.WriteString(w, "two")
	}))
	defer backend.Close()
	target, err := url.Parse(backend.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, httpidem.Options{}, httputil.NewSingleHostReverseProxy(target).ServeHTTP)
	for _, replayed := range []bool{false, true} {
		if a := s.expect(200, "", 1); a.body != "one two" || a.replayed() != replayed {
			t.Errorf("got %q, replayed %v", a.body, a.replayed())
		}
	}
}

func TestEveryKindOfFlushReachesStream(t *testing.T) {
	for name, flush := range map[string]func(http.ResponseWriter) error{
		"controller": func(w http.ResponseWriter) error { return http.NewResponseController(w).Flush() },
		"assertion":  func(w http.ResponseWriter) error { w.(http.Flusher).Flush(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			proceed := make(chan struct{})
			s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/event-stream")
				_, _ = io.WriteString(w, "one\n")
				if err := flush(w); err != nil {
					t.Error(err)
				}
				<-proceed
				_, _ = io.WriteString(w, "two\n")
			})
			response, err := s.client.Do(s.build())
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			lines := bufio.NewReader(response.Body)
			if first, err := lines.ReadString('\n'); first != "one\n" {
				t.Errorf("got %q, %v", first, err)
			}
			close(proceed)
			if second, err := lines.ReadString('\n'); second != "two\n" {
				t.Errorf("got %q, %v", second, err)
			}
		})
	}
}

// Client writers: plain can only write, and each of the others adds one capability.
type (
	plain        struct{ http.ResponseWriter }
	wrapping     struct{ http.ResponseWriter }
	errorFlusher struct {
		plain
		flush func()
	}
	hijackable struct{ plain }
)

func (w wrapping) Unwrap() http.ResponseWriter { return w.ResponseWriter }
func (w errorFlusher) FlushError() error       { w.flush(); return nil }

var errNoConnection = errors.New("there is no connection")

func (hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, errNoConnection }

func TestWriterMatchesClientWritersInterfaces(t *testing.T) {
	for name, c := range map[string]struct {
		around                     func(*httptest.ResponseRecorder) http.ResponseWriter
		flusher, hijacker, flushes bool
	}{
		"plain":           {func(w *httptest.ResponseRecorder) http.ResponseWriter { return plain{w} }, false, false, false},
		"hijacker":        {func(w *httptest.ResponseRecorder) http.ResponseWriter { return hijackable{plain{w}} }, false, true, false},
		"flusher":         {func(w *httptest.ResponseRecorder) http.ResponseWriter { return w }, true, false, true},
		"wrapped flusher": {func(w *httptest.ResponseRecorder) http.ResponseWriter { return wrapping{w} }, true, false, true},
		"flusher that tells its errors": {func(w *httptest.ResponseRecorder) http.ResponseWriter {
			return errorFlusher{plain{w}, w.Flush}
		}, false, false, true},
	} {
		for kind, streams := range map[string]bool{"text/plain": false, "text/event-stream": true} {
			recorded := httptest.NewRecorder()
			handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", kind)
				flusher, flushes := w.(http.Flusher)
				hijacker, hijacks := w.(http.Hijacker)
				if flushes {
					flusher.Flush()
				} else if err := http.NewResponseController(w).Flush(); errors.Is(err, http.ErrNotSupported) == c.flushes {
					t.Errorf("%s: a flush of %s: %v", name, kind, err)
				}
				if flushes != c.flusher || hijacks != c.hijacker || recorded.Flushed != (c.flushes && streams) {
					t.Errorf("%s: flusher %v, hijacker %v; %s is flushed: %v", name, flushes, hijacks, kind, recorded.Flushed)
				}
				if hijacks {
					if _, _, err := hijacker.Hijack(); err != errNoConnection {
						t.Errorf("%s: %v", name, err)
					}
				}
			})
			mounted := httpidem.New(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}), httpidem.Options{})(handler)
			authenticate(mounted).ServeHTTP(c.around(recorded), (&service{T: t, url: "http://example"}).build())
		}
	}
}

// returns signals each time the middleware returns. On a hijacked connection the client has its
// response before that.
func (s *service) returns() <-chan struct{} {
	returned, mounted := make(chan struct{}, 1), s.server.Config.Handler
	s.server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mounted.ServeHTTP(w, r)
		returned <- struct{}{}
	})
	return returned
}

func TestHijackedConnectionCanBePinned(t *testing.T) {
	s := serve(t, httpidem.Options{PinUncached: true}, func(w http.ResponseWriter, _ *http.Request) {
		connection, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer connection.Close()
		_, _ = io.WriteString(connection, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
	})
	returned := s.returns()
	s.expect(200, "", 1)
	<-returned
	s.expect(409, "idempotency_result_not_stored", 1)
}

func TestHijackReleasesKey(t *testing.T) {
	s := serve(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
		connection, buffered, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer connection.Close()
		if _, err := w.Write([]byte("x")); err != http.ErrHijacked {
			t.Errorf("a write afterwards: %v", err)
		}
		if err := http.NewResponseController(w).Flush(); err != http.ErrHijacked {
			t.Errorf("a flush afterwards: %v", err)
		}
		_, _ = buffered.WriteString("HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello")
		_ = buffered.Flush()
	})
	returned := s.returns()
	for runs := range int64(2) {
		if a := s.expect(200, "", runs+1); a.body != "hello" {
			t.Errorf("got %q", a.body)
		}
		<-returned
	}
}

func TestOutputBeforeHijackArrives(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "7")
		_, _ = io.WriteString(w, "one ")
		w.(http.Flusher).Flush()
		connection, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(connection, "two")
		_ = connection.Close()
	})
	if a := s.expect(200, "", 1); a.body != "one two" || a.err != nil {
		t.Errorf("got %q, %v", a.body, a.err)
	}
}

func TestHijackSkipsCacheableStatus(t *testing.T) {
	cacheable := func(status int) bool {
		t.Errorf("CacheableStatus was asked about %d", status)
		return true
	}
	s := serve(t, httpidem.Options{CacheableStatus: cacheable, PinUncached: true}, func(w http.ResponseWriter, _ *http.Request) {
		connection, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(connection, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		_ = connection.Close()
	})
	s.expect(200, "", 1)
}

// The server aborts a response that is shorter than its Content-Length. The retry must not get the
// partial response as a complete one.
func TestResponseShorterThanContentLengthIsNotStored(t *testing.T) {
	texts := []string{"", "he", "hello"}
	var s *service
	s = serve(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "5")
		if text := texts[s.runs.Load()-1]; text != "" {
			_, _ = io.WriteString(w, text)
		}
	})
	for i, text := range texts {
		if a := s.expect(200, "", int64(i+1)); a.replayed() || a.body != text ||
			errors.Is(a.err, io.ErrUnexpectedEOF) != (text != "hello") {
			t.Errorf("answer %d: %q, %v", i, a.body, a.err)
		}
	}
	if a := s.expect(200, "", 3); !a.replayed() || a.body != "hello" {
		t.Errorf("its replay: %q", a.body)
	}
}

func TestWritingBeyondContentLengthFails(t *testing.T) {
	handler := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "5")
		for _, text := range []string{"hello", " world"} {
			if n, err := io.WriteString(w, text); (err == http.ErrContentLength) != (text != "hello") || (err != nil) != (n == 0) {
				t.Errorf("writing %q: %d, %v", text, n, err)
			}
		}
	}
	for name, options := range map[string]httpidem.Options{"held back": {}, "passed on": {MaxCachedResponse: 1}} {
		t.Run(name, func(t *testing.T) {
			if a := serve(t, options, handler).expect(200, "", 1); a.body != "hello" || a.err != nil {
				t.Errorf("got %q, %v", a.body, a.err)
			}
		})
	}
	// A 304 declares the length that the body would have.
	t.Run("without a body", func(t *testing.T) {
		s := serve(t, httpidem.Options{CacheableStatus: func(int) bool { return true }}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "5")
			w.WriteHeader(http.StatusNotModified)
		})
		s.expect(304, "", 1)
		if a := s.expect(304, "", 1); !a.replayed() {
			t.Error("not replayed")
		}
	})
}

func TestInformationalResponsesAreNotFinal(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</style.css>; rel=preload")
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Del("Link")
		w.WriteHeader(http.StatusCreated)
		w.WriteHeader(http.StatusTeapot) // superfluous
		_, _ = io.WriteString(w, "made")
	})
	for _, replayed := range []bool{false, true} {
		if a := s.expect(201, "", 1); a.body != "made" || a.header.Get("Link") != "" || a.replayed() != replayed {
			t.Errorf("got %+v", a)
		}
	}
}

func TestHeadersAfterWriteHeaderCountOnlyAsTrailers(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Checksum")
		w.Header().Set("Location", "/1")
		w.WriteHeader(http.StatusCreated)
		w.Header().Set("Location", "/2")
		_, _ = io.WriteString(w, strings.Repeat("x", 5000))
		w.Header().Set("Checksum", "abc")
	})
	response, err := s.client.Do(s.build())
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); len(text) != 5000 || err != nil {
		t.Errorf("%d bytes, %v", len(text), err)
	}
	if response.Header.Get("Location") != "/1" || response.Trailer.Get("Checksum") != "abc" {
		t.Errorf("header %v, trailer %v", response.Header, response.Trailer)
	}
	if a := s.expect(201, "", 1); a.header.Get("Location") != "/1" {
		t.Errorf("replayed %v", a.header)
	}
}

func TestUndeclaredTrailersArrive(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "short")
		w.(http.Flusher).Flush()
		w.Header().Set(http.TrailerPrefix+"Checksum", "abc")
	})
	response, err := s.client.Do(s.build())
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); string(text) != "short" || err != nil || response.Trailer.Get("Checksum") != "abc" {
		t.Errorf("%q, %v, trailer %v", text, err, response.Trailer)
	}
	if a := s.expect(200, "", 1); !a.replayed() || a.body != "short" {
		t.Errorf("replayed %v, %q", a.replayed(), a.body)
	}
}

func TestEmptyAndBodylessResponses(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(http.ResponseWriter, *http.Request) {})
	s.expect(200, "", 1)
	if a := s.expect(200, "", 1); !a.replayed() {
		t.Error("not replayed")
	}
	s = serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		if _, err := w.Write([]byte("x")); !errors.Is(err, http.ErrBodyNotAllowed) {
			t.Errorf("got %v", err)
		}
	})
	s.expect(204, "", 1)
	s.expect(204, "", 1)
}

func TestPanicReleasesKeyAndPropagates(t *testing.T) {
	for _, value := range []any{"boom", http.ErrAbortHandler} {
		g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
		runs := 0
		mounted := authenticate(httpidem.New(g, releasing)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if runs++; runs == 1 {
				w.WriteHeader(http.StatusCreated)
				panic(value)
			}
		})))
		s := &service{T: t, url: "http://example"}
		recorded := httptest.NewRecorder()
		func() {
			defer func() {
				if got := recover(); got != value {
					t.Errorf("the panic %v became %v", value, got)
				}
			}()
			mounted.ServeHTTP(recorded, s.build())
		}()
		if recorded.Body.Len() != 0 {
			t.Errorf("an answer that was held back was sent: %v", recorded)
		}
		recorded = httptest.NewRecorder()
		mounted.ServeHTTP(recorded, s.build())
		if runs != 2 || recorded.Code != 200 {
			t.Errorf("%d runs, then %d", runs, recorded.Code)
		}
	}
}

func TestGoexitReleasesKey(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	mounted := authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		runtime.Goexit()
	})))
	s, ended := &service{T: t, url: "http://example"}, make(chan struct{})
	go func() {
		defer close(ended)
		mounted.ServeHTTP(httptest.NewRecorder(), s.build())
	}()
	<-ended
	if stats := g.Stats(); stats.Released != 1 {
		t.Errorf("got %+v", stats)
	}
}

func TestResponseIsSentAfterItIsStored(t *testing.T) {
	memory := &idemtest.Memory{}
	store := &completing{Memory: memory}
	g := newGuard(t, idempotency.Config{Store: store})
	recorded := httptest.NewRecorder()
	store.before = func() {
		if recorded.Body.Len() != 0 || recorded.Code != 200 || len(recorded.Result().Header) != 0 {
			t.Error("the client has the answer before it is stored")
		}
	}
	s := &service{T: t, url: "http://example"}
	authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(created))).ServeHTTP(recorded, s.build())
	if recorded.Code != 201 || !store.called {
		t.Errorf("got %d", recorded.Code)
	}
}

type completing struct {
	*idemtest.Memory
	before func()
	called bool
}

func (c *completing) Complete(ctx context.Context, claim claims.Claim, f claims.Fingerprint, r claims.Result, ttl time.Duration) error {
	c.called = true
	c.before()
	return c.Memory.Complete(ctx, claim, f, r, ttl)
}

func TestResponseIsStoredAfterDisconnect(t *testing.T) {
	g := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
	s := &service{T: t, url: "http://example"}
	ctx, cancel := context.WithCancel(t.Context())
	mounted := authenticate(httpidem.New(g, httpidem.Options{})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cancel()
		created(w, r)
	})))
	mounted.ServeHTTP(httptest.NewRecorder(), s.build().WithContext(ctx))
	recorded := httptest.NewRecorder()
	mounted.ServeHTTP(recorded, s.build())
	if recorded.Code != 201 || recorded.Header().Get("Idempotency-Replayed") != "true" {
		t.Errorf("got %d, %v", recorded.Code, recorded.Header())
	}
}

func TestOptionPanicDoesNotBlockShutdown(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"after the handler": func(http.ResponseWriter, *http.Request) {},
		"after a panic of the handler's": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusOK)
			panic(http.ErrAbortHandler)
		},
	} {
		s := serve(t, httpidem.Options{CacheableStatus: func(int) bool { panic(http.ErrAbortHandler) }}, handler)
		if response, err := s.client.Do(s.build()); err == nil {
			_ = response.Body.Close()
			t.Errorf("%s: an answer: %d", name, response.StatusCode)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := s.guard.Shutdown(ctx); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
}

func TestUnflushedStreamIsNotStored(t *testing.T) {
	for _, contentType := range []string{"text/event-stream", "application/x-ndjson"} {
		s := serve(t, releasing, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			fmt.Fprintln(w, "{}")
		})
		s.expect(200, "", 1)
		if a := s.expect(200, "", 2); a.replayed() {
			t.Errorf("%s was replayed", contentType)
		}
	}
}
