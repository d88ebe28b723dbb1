package httpidem_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

// If keys, fingerprints or stored responses changed, clients that retry during a deploy would be
// charged twice, or rejected. A deliberate change needs a new label.
func TestStoredFormatIsStable(t *testing.T) {
	const form = "--X0\r\nContent-Type: text/plain\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\none\r\n--X0--\r\n"
	const large = "--X0\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\none\r\n--X0--\r\n"
	for _, c := range []struct {
		contentType, target, text string
		limit, read               int64
		fingerprint               claims.Fingerprint
	}{
		{
			"application/json", "/payments?z=1&y=2", `{"b": 2, "a": 1}`, 100, 100,
			"c1:f69f6c20210fa71abc2c91b0410a31d0d35aa67022f7d1702830dbcce58a7d52",
		},
		{"application/json", "/payments", "", 100, 100, "c1:58bda86b209e7241563919c9d558282318910a821c3c5c81aa516d416c5425ea"},
		{
			"application/x-www-form-urlencoded", "/payments", "b=2&a=1", 100, 100,
			"c1:54ef16efe919ac80bddb6c569404084f616ce7e6d16adcfc18f601ca6621a66a",
		},
		{
			"multipart/form-data; boundary=X0", "/payments", form, 100, 100,
			"c1:1f1bcda5851ec168d72561668816b3553244f17cde0ba27a82ecc02b31b00097",
		},
		{"text/plain", "/payments", "one", 100, 100, "c1:674eb046279a36e2fb532983edc5b0d7f1eb2eb6864f8ba89b7104b8f63148e9"},
		{
			"text/plain", "/payments", "0123456789abcdefghij", 10, 100,
			"l2:20:8ff865c61b00c8270ef3f673051d88b3337af19b8689ff6ee3a5e109eb1cb674",
		},
		{
			"text/plain", "/payments", "0123456789abcdefghij", 10, 15,
			"s2:15:125db6e9d95c2110ccb5e507ef488cd60462cafc42b0270f0920917a30ae1be5",
		},
		{
			"multipart/form-data; boundary=X0", "/payments", large, 10, 100,
			"m1:61:5dc322562b2e1d1db28d5901dd3e66be8d10259be993230aef42990c1ec8a742",
		},
	} {
		store := &testguard.RecordingStore{}
		mounted := httpidem.New(newGuard(t, idempotency.Config{Store: store}), httpidem.Options{MaxHashedBody: c.limit})
		handler := mounted(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Body = io.NopCloser(io.LimitReader(r.Body, c.read))
			created(w, r)
		}))
		request := (&service{T: t, url: "http://example"}).build(path(c.target), header("Content-Type", c.contentType), body(c.text))
		authenticate(handler).ServeHTTP(httptest.NewRecorder(), request)
		if store.Key != "req:3941754fc9237c236e5cd42e6f228a87904a91278941f7aa99b17e4189946540" {
			t.Errorf("%s: the key is %s", c.target, store.Key)
		}
		if store.Fingerprint != c.fingerprint {
			t.Errorf("%s, %q: the fingerprint is %s, want %s", c.contentType, c.text, store.Fingerprint, c.fingerprint)
		}
		want := "\x02\xc9\x01\x03\x0cContent-Type\x01\x10application/json\x08Location\x01\x0b/payments/1\x0aX-Trace-Id\x01\x03abc" +
			`{"echo":` + c.text[:min(int64(len(c.text)), c.read)] + "}"
		if string(store.Payload) != want {
			t.Errorf("the answer is stored as %q, want %q", store.Payload, want)
		}
	}
}
