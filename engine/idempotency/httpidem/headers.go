package httpidem

import (
	"net/http"
	"slices"
	"strings"
)

// HeaderPolicy reports whether a response header is stored and replayed. It receives the canonical
// header name.
type HeaderPolicy func(name string) bool

// stores also keeps a removal that the policy does not cover: it has no value to leak. It keeps
// Content-Encoding too, without which the body is unreadable.
func (p HeaderPolicy) stores(f headerField) bool {
	name := http.CanonicalHeaderKey(strings.TrimPrefix(f.name, http.TrailerPrefix))
	return p(name) || name == "Content-Encoding" || (len(f.values) == 0 && !slices.Contains(neverStored, name))
}

// defaultAllowed are the headers that AllowList always stores.
var defaultAllowed = []string{"Content-Type", "Content-Encoding", "Content-Language", "Location", "Etag", "Last-Modified", "Link"}

// neverStored are the hop-by-hop headers (RFC 9110, section 7.6.1), and those that this package or
// net/http sets for each message.
var neverStored = []string{
	"Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding",
	"Upgrade", "Content-Length", "Date", ReplayedHeader, StoredHeader,
}

// AllowList returns a policy that stores only Content-Type, Content-Encoding, Content-Language,
// Location, ETag, Last-Modified, Link and the extra headers. Cookies, dates, rate limits and trace
// IDs are thus left out.
func AllowList(extra ...string) HeaderPolicy {
	names := slices.Clone(defaultAllowed)
	for _, name := range extra {
		names = append(names, http.CanonicalHeaderKey(name))
	}
	return func(name string) bool { return slices.Contains(names, name) && !slices.Contains(neverStored, name) }
}

// AllExcept returns a policy that stores every header except the named and the hop-by-hop ones.
// Include Set-Cookie, or cookies are replayed to anyone with the key.
func AllExcept(names ...string) HeaderPolicy {
	excluded := slices.Clone(neverStored)
	for _, name := range names {
		excluded = append(excluded, http.CanonicalHeaderKey(name))
	}
	return func(name string) bool { return !slices.Contains(excluded, name) }
}

// headerField is one response header.
type headerField struct {
	name   string
	values []string
}

// typicalHeaderCount covers most responses without an allocation.
const typicalHeaderCount = 12

// headerSnapshot is a shallow copy of an http.Header. Cloning the map would cost two allocations.
type headerSnapshot struct {
	fields []headerField
	buf    [typicalHeaderCount]headerField
}

func (s *headerSnapshot) take(h http.Header) {
	s.fields = s.buf[:0]
	for name, values := range h { // the order does not matter: see restore and encodeResponse
		s.fields = append(s.fields, headerField{name, values})
	}
}

// values returns the values of a header.
func (s *headerSnapshot) values(name string) []string {
	for _, f := range s.fields {
		if f.name == name {
			return f.values
		}
	}
	return nil
}

// get returns the first value of a header, by its canonical name.
func (s *headerSnapshot) get(name string) string {
	if values := s.values(name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// restore resets h to the snapshot.
func (s *headerSnapshot) restore(h http.Header) {
	clear(h)
	for _, f := range s.fields {
		h[f.name] = f.values
	}
}
