package httpidem

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// manyNames returns a megabyte of JSON with 5,000 unsorted 200-byte names that differ at the end.
func manyNames(filling string) []byte {
	var b strings.Builder
	b.WriteByte('{')
	for i := range 5000 {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, `"%s%04d":%d`, strings.Repeat(filling, 196/len(filling)), i*7919%5000, i)
	}
	b.WriteByte('}')
	return []byte(b.String())
}

// BenchmarkLongNames compares fingerprinting a body as JSON with hashing the same bytes raw.
// "times" is the ratio of the fastest runs, which have the least noise.
func BenchmarkLongNames(b *testing.B) {
	for _, c := range []struct{ name, filling string }{{"small", "name"}, {"capital", "Name"}, {"accented", "é"}} {
		b.Run(c.name, func(b *testing.B) {
			body := manyNames(c.filling)
			m := &middleware{options: Options{MaxHashedBody: 2 << 20}}
			read := func(contentType string) time.Duration {
				r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
				r.Header["Content-Type"] = []string{contentType}
				start := time.Now()
				if m.readBody(r).fingerprint == "" {
					b.Fatal("the body was not read")
				}
				return time.Since(start)
			}
			plain, canonical := time.Hour, time.Hour
			for b.Loop() {
				plain, canonical = min(plain, read("text/plain")), min(canonical, read("application/json"))
			}
			b.ReportMetric(float64(canonical)/float64(plain), "times")
		})
	}
}
