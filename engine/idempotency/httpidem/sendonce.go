package httpidem

import (
	"net/http"
	"strings"
)

// SendOnce wraps a transport so that it does not resend keyed requests. Use it when a guarded
// handler forwards requests, as httputil.ReverseProxy does. A nil transport means
// http.DefaultTransport.
//
// If a connection closes without a response, http.Transport resends a request that has an
// Idempotency-Key, assuming that the receiver deduplicates it. A backend that does not would repeat
// the work. SendOnce sends the header name in lowercase, which the receiver recognizes and the
// transport does not.
func SendOnce(transport http.RoundTripper) http.RoundTripper {
	if transport == nil {
		transport = http.DefaultTransport
	}
	return sendOnceTransport{transport}
}

type sendOnceTransport struct{ next http.RoundTripper }

func (o sendOnceTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	sent := *r // a RoundTripper must not modify the request
	sent.Header = r.Header.Clone()
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} { // see isReplayable in net/http
		if values, ok := sent.Header[name]; ok {
			delete(sent.Header, name)
			sent.Header[strings.ToLower(name)] = values
		}
	}
	return o.next.RoundTrip(&sent)
}
