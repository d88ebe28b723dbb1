package httpidem_test

// With no option set, a success runs once, its replay is the first response, and the handler gets
// the request as it would without a key.

import (
	"bytes"
	"compress/zlib"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestASuccessThatIsNotStoredKeepsItsKeyAndSaysWhy(t *testing.T) {
	for why, handler := range map[string]http.HandlerFunc{
		"too large": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 300<<10)) },
		"a stream": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/x-ndjson")
			_, _ = io.WriteString(w, "{}\n")
		},
	} {
		s := serve(t, httpidem.Options{}, handler)
		s.expect(http.StatusOK, "", 1)
		if retry := s.expect(http.StatusConflict, "idempotency_result_not_stored", 1); !strings.Contains(retry.body, why) {
			t.Errorf("the refusal %q does not say %q", retry.body, why)
		}
	}
}

func TestARedirectThatIsExcludedFreesItsKeyOnlyOnRequest(t *testing.T) {
	only2xx := func(status int) bool { return status/100 == 2 }
	s := serve(t, httpidem.Options{CacheableStatus: only2xx}, status(http.StatusSeeOther))
	s.expect(http.StatusSeeOther, "", 1)
	s.expect(http.StatusConflict, "idempotency_result_not_stored", 1)

	s = serve(t, releasing, status(http.StatusSeeOther))
	s.expect(http.StatusSeeOther, "", 1)
	s.expect(http.StatusSeeOther, "", 2)
}

func TestAReplayHasAnEncodingThatItsRequestAccepts(t *testing.T) {
	var deflated bytes.Buffer
	writer := zlib.NewWriter(&deflated)
	_, _ = io.WriteString(writer, "paid")
	_ = writer.Close()
	for _, c := range []struct {
		stored, accepted, encoding, body string
		status                           int
	}{
		{"deflate", "gzip, Deflate", "deflate", deflated.String(), http.StatusOK},
		{"deflate", "identity", "", "paid", http.StatusOK},
		{"deflate", "*, deflate;q=0", "", "paid", http.StatusOK},
		{"br", "br;q=0.5", "br", deflated.String(), http.StatusOK},
		{"br", "identity", "", "does not accept", http.StatusConflict},
	} {
		s := serve(t, httpidem.Options{ReplayHeaders: httpidem.AllExcept("Content-Encoding")}, func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Accept-Encoding") // as compression middleware does
			w.Header().Set("Content-Encoding", c.stored)
			_, _ = w.Write(deflated.Bytes())
		})
		s.do(header("Accept-Encoding", c.stored))
		retry := s.do(header("Accept-Encoding", c.accepted))
		if retry.status != c.status || retry.header.Get("Content-Encoding") != c.encoding || !strings.Contains(retry.body, c.body) {
			t.Errorf("%s for %s: got %+v", c.stored, c.accepted, retry)
		}
	}
}

func TestAnEncodingThatWasNotNegotiatedIsReplayedAsItIs(t *testing.T) {
	var deflated bytes.Buffer
	writer := zlib.NewWriter(&deflated)
	_, _ = io.WriteString(writer, "paid")
	_ = writer.Close()
	for _, coding := range []string{"deflate", "br", "UTF-8"} {
		s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", coding)
			_, _ = w.Write(deflated.Bytes())
		})
		first := s.expect(http.StatusOK, "", 1, header("Accept-Encoding", "gzip"))
		retry := s.expect(http.StatusOK, "", 1, header("Accept-Encoding", "gzip"))
		if retry.body != first.body || retry.header.Get("Content-Encoding") != coding || len(retry.header) != len(first.header)+1 {
			t.Errorf("%s: got %+v after %+v", coding, retry, first)
		}
	}
}

func TestAReplayHasTheTrailers(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Checksum")
		_, _ = io.WriteString(w, "paid")
		w.Header().Set("Checksum", "1")
		w.Header().Set(http.TrailerPrefix+"Outcome", "partial")
	})
	for range 2 {
		response, err := s.client.Do(s.build())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		if response.Trailer.Get("Checksum") != "1" || response.Trailer.Get("Outcome") != "partial" || s.runs.Load() != 1 {
			t.Errorf("the trailers are %v after %d runs", response.Trailer, s.runs.Load())
		}
	}
}

// post sends a body without a declared length straight to a handler.
func post(t *testing.T, handler http.Handler, content io.Reader, changes ...requestOption) int {
	request := (&service{T: t, url: "http://example"}).build(changes...)
	request.Body, request.ContentLength = io.NopCloser(content), -1
	response := httptest.NewRecorder()
	authenticate(handler).ServeHTTP(response, request)
	return response.Code
}

func guardedBy(t *testing.T, options httpidem.Options, handler http.HandlerFunc) http.Handler {
	return httpidem.New(newGuard(t, idempotency.Config{Store: &testguard.RecordingStore{}}), options)(handler)
}

func TestAFormKeepsTheLimitOfOuterMiddleware(t *testing.T) {
	const size = 11 << 20 // above the limit that net/http has for a body without one
	for limit, want := range map[int64]int{2 * size: http.StatusOK, size / 2: http.StatusBadRequest} {
		handler := http.MaxBytesHandler(guardedBy(t, httpidem.Options{}, func(w http.ResponseWriter, r *http.Request) {
			if r.ParseForm() != nil {
				w.WriteHeader(http.StatusBadRequest)
			}
		}), limit)
		form := strings.NewReader("scan=" + strings.Repeat("x", size))
		if got := post(t, handler, form, header("Content-Type", "application/x-www-form-urlencoded")); got != want {
			t.Errorf("under a limit of %d: got %d, want %d", limit, got, want)
		}
	}
}

func TestTheHandlerDecidesWhetherAWithheldBodyIsSent(t *testing.T) {
	expect, content := header("Expect", "100-continue"), strings.NewReader("{}")
	if post(t, guardedBy(t, httpidem.Options{}, status(http.StatusForbidden)), content, expect); content.Len() == 0 {
		t.Error("the body was read")
	}
	handler := guardedBy(t, httpidem.Options{}, created)
	for _, c := range []struct {
		body string
		want int
	}{{`{"a":1,"b":2}`, 201}, {`{"b":2, "a":1}`, 201}, {`{"a":2}`, 422}} {
		if got := post(t, handler, strings.NewReader(c.body), expect, header("Content-Type", "application/json")); got != c.want {
			t.Errorf("%s: got %d, want %d", c.body, got, c.want)
		}
	}
}

func TestAHandlerReadsOnAfterATimeoutOfTheGuardsRead(t *testing.T) {
	handler := guardedBy(t, httpidem.Options{}, func(_ http.ResponseWriter, r *http.Request) {
		if got, err := io.ReadAll(r.Body); string(got) != "paid" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
	post(t, handler, iotest.TimeoutReader(iotest.OneByteReader(strings.NewReader("paid"))))
}

// upload has a file, and a nested part whose boundary changes with the outer one.
func upload(boundary, file string) string {
	const text = "--OUTER\r\nContent-Type: multipart/mixed; boundary=\"OUTER.1\"\r\n\r\n--OUTER.1\r\n\r\nnote\r\n--OUTER.1--\r\n" +
		"--OUTER\r\nContent-Type: text/plain\r\n\r\nFILE\r\n--OUTER--\r\n"
	return strings.NewReplacer("OUTER", boundary, "FILE", file).Replace(text)
}

func readParts(w http.ResponseWriter, r *http.Request) {
	_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	parts := multipart.NewReader(r.Body, parameters["boundary"])
	for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
		_, _ = io.Copy(io.Discard, part)
	}
	w.WriteHeader(http.StatusCreated)
}

func TestAnUploadUnderAnotherBoundaryIsTheSameRequest(t *testing.T) {
	file := "a b c\n--\n" + strings.Repeat("-", 600)
	for _, c := range []struct {
		subtype string
		limit   int64
	}{{"form-data", 10}, {"related", 10}, {"related", 0}, {"mixed", 0}} {
		handler := guardedBy(t, httpidem.Options{MaxHashedBody: c.limit}, readParts)
		send := func(boundary, file string) int {
			return post(t, handler, strings.NewReader(upload(boundary, file)), header("Content-Type", "multipart/"+c.subtype+"; boundary="+boundary))
		}
		for _, boundary := range []string{"first", "a", "other", strings.Repeat("b", 60)} {
			if got := send(boundary, file); got != http.StatusCreated {
				t.Errorf("%+v under the boundary %s: got %d", c, boundary, got)
			}
		}
		for _, other := range []string{file + "-", file[1:], "A" + file[1:]} {
			if got := send("first", other); got != http.StatusUnprocessableEntity {
				t.Errorf("%+v with another file: got %d", c, got)
			}
		}
	}
}

func TestAnUploadIsTheSameWhereverItsHandlerStopsReading(t *testing.T) {
	first := upload("first", "content")
	for read := range int64(len(first) + 1) {
		handler := guardedBy(t, httpidem.Options{MaxHashedBody: 1}, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.CopyN(io.Discard, iotest.HalfReader(r.Body), read)
		})
		for _, boundary := range []string{"first", "b", "a-longer-one"} {
			content := strings.NewReader(upload(boundary, "content"))
			if got := post(t, handler, content, header("Content-Type", "multipart/mixed; boundary="+boundary)); got != http.StatusOK {
				t.Errorf("after %d bytes, under the boundary %s: got %d", read, boundary, got)
			}
		}
	}
}

func TestAFormThatAnEarlierReleaseHasHashedIsStillCompared(t *testing.T) {
	const form = "--X0\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\none\r\n--X0--\r\n"
	guard := newGuard(t, idempotency.Config{Store: &testguard.RecordingStore{}})
	execution, _, err := guard.Begin(t.Context(), idempotency.Op{Key: "req:3941754fc9237c236e5cd42e6f228a87904a91278941f7aa99b17e4189946540"})
	if err == nil {
		err = execution.Complete(t.Context(), "l2:63:aa889fb425d1c415c2058f60315c29043ed700473f1518c2158ffb223ceacb47",
			claims.Result{Kind: claims.Success, Payload: []byte("\x02\xc9\x01\x00")})
	}
	if err != nil {
		t.Fatal(err)
	}
	handler := httpidem.New(guard, httpidem.Options{MaxHashedBody: 10})(status(http.StatusTeapot))
	for content, want := range map[string]int{form: 201, strings.Replace(form, "one", "two", 1): 422} {
		if got := post(t, handler, strings.NewReader(content), header("Content-Type", "multipart/form-data; boundary=X0")); got != want {
			t.Errorf("%q: got %d, want %d", content, got, want)
		}
	}
}
