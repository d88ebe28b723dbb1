package httpidem_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
)

// The backend drops the connection after each payment, including one that the proxy kept alive.
func TestSendOncePreventsProxyResend(t *testing.T) {
	var paid atomic.Int64
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			return
		}
		if r.Header.Get("Idempotency-Key") != "k1" {
			t.Error("the service does not see the key")
		}
		paid.Add(1)
		panic(http.ErrAbortHandler)
	}))
	defer service.Close()
	target, err := url.Parse(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	proxy := &httputil.ReverseProxy{Transport: httpidem.SendOnce(transport), Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	s := serve(t, httpidem.Options{}, proxy.ServeHTTP)
	s.do(method(http.MethodGet)) // opens the connection
	request, err := http.NewRequest(http.MethodPost, s.url+"/orders/1/capture", nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"Idempotency-Key": "k1", "Tenant": "t1", "Actor": "a1"} {
		request.Header.Set(name, value)
	}
	response, err := s.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusBadGateway || paid.Load() != 1 {
		t.Errorf("%s, after %d payments", response.Status, paid.Load())
	}
}

// Proxies and middleware can re-encode a request in transit.
func TestEquivalentPathEncodingsShareKey(t *testing.T) {
	s := serve(t, httpidem.Options{}, created)
	post := func(path, contentType, body string) int {
		request, err := http.NewRequest(http.MethodPost, s.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{
			"Idempotency-Key": path[:3], "Tenant": "t1", "Actor": "a1", "Content-Type": contentType,
		} {
			request.Header.Set(name, value)
		}
		response, err := s.client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		return response.StatusCode
	}
	for _, path := range []string{"/a/~ann", "/a/%7Eann", "/a/%7eann"} {
		if post(path, "", ""); s.runs.Load() != 1 {
			t.Errorf("%s was run again", path)
		}
	}
	if post("/a/x%2Fy", "", ""); s.runs.Load() != 2 {
		t.Error("a/x%2Fy was taken for another path")
	}
	if post("/a/x/y", "", ""); s.runs.Load() != 3 {
		t.Error("a/x/y was taken for a/x%2Fy")
	}
	const form = "application/x-www-form-urlencoded"
	post("/b/", form, `{"to":"anna+bob"}`)
	if status := post("/b/", form, `{"to":"anna bob"}`); status != http.StatusUnprocessableEntity {
		t.Errorf("another receiver: %d", status)
	}
}

// The Actor resolver parses the form before the middleware reads the body.
func TestFormConsumedByResolverIsCompared(t *testing.T) {
	s := serve(t, httpidem.Options{Actor: func(r *http.Request) (string, error) { return r.PostFormValue("user"), nil }}, created)
	form := header("Content-Type", "application/x-www-form-urlencoded")
	s.expect(201, "", 1, form, body("user=ann&amount=5"))
	s.expect(201, "", 1, form, body("amount=5&user=ann"))
	s.expect(422, "idempotency_key_body_mismatch", 1, form, body("user=ann&amount=500"))
}
