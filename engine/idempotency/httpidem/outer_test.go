package httpidem_test

import (
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
)

// behind runs outer before the guard sees each request.
func (s *service) behind(outer http.HandlerFunc) *service {
	inner := s.server.Config.Handler
	s.server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		outer(w, r)
		inner.ServeHTTP(w, r)
	})
	return s
}

// invoice is a form with a random boundary. It has no file if name is empty.
func invoice(field, name, content string) requestOption {
	return func(r *http.Request) {
		var text strings.Builder
		form := multipart.NewWriter(&text)
		_ = form.WriteField("note", field)
		if name != "" {
			file, _ := form.CreateFormFile("file", name)
			_, _ = io.WriteString(file, content)
		}
		_ = form.Close()
		r.Header.Set("Content-Type", form.FormDataContentType())
		body(text.String())(r)
	}
}

func TestFormParsedByOuterMiddlewareIsComparedWithFiles(t *testing.T) {
	const mismatch = "idempotency_key_body_mismatch"
	for _, limit := range []int64{4, 1 << 20} { // 4: files are on disk, and the body counts as large
		s := serve(t, httpidem.Options{MaxHashedBody: limit}, status(200)).
			behind(func(_ http.ResponseWriter, r *http.Request) { _ = r.ParseMultipartForm(limit) })
		s.expect(200, "", 1, invoice("x", "a.pdf", "invoice A"))
		s.expect(200, "", 1, invoice("x", "a.pdf", "invoice A"))
		s.expect(422, mismatch, 1, invoice("x", "a.pdf", "invoice B"))
		s.expect(422, mismatch, 1, invoice("x", "b.pdf", "invoice A"))
		s.expect(422, mismatch, 1, invoice("y", "a.pdf", "invoice A"))
		s.expect(422, mismatch, 1, invoice("x", "", ""))
		s.expect(422, mismatch, 1)

		key := header("Idempotency-Key", "k2")
		encoded := header("Content-Type", "application/x-www-form-urlencoded")
		s.expect(200, "", 2, key, encoded, body("amount=1"))
		s.expect(200, "", 2, key, encoded, body("amount=1"))
		s.expect(422, mismatch, 2, key, encoded, body("amount=2"))
	}
}

func TestReplayKeepsHandlersChangesToOuterHeaders(t *testing.T) {
	names := []string{"Link", "Access-Control-Allow-Origin", "Set-Cookie", "Content-Type"}
	for _, policy := range []httpidem.HeaderPolicy{nil, httpidem.AllowList()} {
		s := serve(t, httpidem.Options{ReplayHeaders: policy}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Link"][0] = "edited"
			for _, name := range names[1:] {
				w.Header().Del(name)
			}
			_, _ = io.WriteString(w, "paid")
		}).behind(func(w http.ResponseWriter, _ *http.Request) {
			for _, name := range names {
				w.Header().Set(name, "outer")
			}
		})
		first, replay := s.expect(200, "", 1).header, s.expect(200, "", 1).header
		for _, name := range names {
			if first.Get(name) == "outer" || !slices.Equal(first[name], replay[name]) {
				t.Errorf("%s: first %q, replay %q", name, first[name], replay[name])
			}
		}
	}
}

func TestQuotedKeyMayContainSpaces(t *testing.T) {
	s := serve(t, httpidem.Options{}, status(200))
	s.expect(200, "", 1, header("Idempotency-Key", `"order 1"`))
	s.expect(200, "", 1, header("Idempotency-Key", `"order 1"`))
	s.expect(200, "", 2, header("Idempotency-Key", `"order 2"`))
}
