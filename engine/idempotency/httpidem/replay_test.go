package httpidem_test

import (
	"compress/gzip"
	"io"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
)

func TestReplayHasAllHeadersExceptCookies(t *testing.T) {
	wanted := http.Header{
		"Content-Disposition": {`attachment; filename="receipt.txt"`}, "Content-Range": {"bytes 0-1/2"},
		"X-Content-Type-Options":      {"nosniff"},
		"Access-Control-Allow-Origin": {"*"}, "X-Receipt": {"7"}, "Link": {"</payments/7>; rel=self", "</payments/8>; rel=next"},
	}
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), wanted)
		w.Header().Set("Set-Cookie", "session=secret")
	})
	s.do()
	replay := s.do()
	if replay.header.Get(httpidem.ReplayedHeader) != "true" || replay.header.Get("Set-Cookie") != "" {
		t.Errorf("%v", replay.header)
	}
	for name, values := range wanted {
		if got := replay.header[name]; !slices.Equal(got, values) {
			t.Errorf("%s: %q, want %q", name, got, values)
		}
	}
}

func TestReplayHonorsAcceptEncoding(t *testing.T) {
	s := serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		zipped := gzip.NewWriter(w)
		_, _ = io.WriteString(zipped, "paid")
		_ = zipped.Close()
	})
	s.do(header("Accept-Encoding", "gzip"))
	for accepted, coding := range map[string]string{
		"gzip": "gzip", "br, GZIP;q=0.5": "gzip", "*": "gzip", "identity": "", "gzip;q=0": "", "gzip; q=0.0": "",
		"gzip;q=0.05": "gzip", "br": "",
	} {
		replay := s.do(header("Accept-Encoding", accepted))
		if got := replay.header.Get("Content-Encoding"); got != coding || (coding == "") != (replay.body == "paid") {
			t.Errorf("a client that accepts %q gets %q %q", accepted, got, replay.body)
		}
	}
	if replay := s.do(header("Accept-Encoding", "br", "gzip")); replay.header.Get("Content-Encoding") != "gzip" {
		t.Errorf("a client that accepts it in a second line gets %q", replay.body)
	}
	s = serve(t, httpidem.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = io.WriteString(w, "which it is not")
	})
	s.do(header("Accept-Encoding", "gzip"))
	s.expect(409, "idempotency_result_not_stored", 1, header("Accept-Encoding", "identity"))
}

func TestHostsShareKeysUnlessPerHost(t *testing.T) {
	for perHost, runs := range map[bool]int64{false: 1, true: 2} {
		s := serve(t, httpidem.Options{PerHost: perHost}, func(http.ResponseWriter, *http.Request) {})
		for _, host := range []string{"eu.example", "us.example", "EU.example"} {
			s.do(func(r *http.Request) { r.Host = host })
		}
		if got := s.runs.Load(); got != runs {
			t.Errorf("PerHost %v: %d runs, want %d", perHost, got, runs)
		}
	}
}

// A 30 s lease does not mean that the handler takes that long.
func TestRetryAfterFollowsHandlerLatency(t *testing.T) {
	started, proceed := make(chan bool, 1), make(chan bool)
	s := serve(t, httpidem.Options{}, func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get(httpidem.KeyHeader) == "second" {
			started <- true
			<-proceed
		}
	})
	s.do(header(httpidem.KeyHeader, "first"))
	ended := make(chan reply, 1)
	go func() { ended <- s.do(header(httpidem.KeyHeader, "second")) }()
	<-started
	refused := s.do(header(httpidem.KeyHeader, "second"))
	if got := refused.header.Get("Retry-After"); refused.status != http.StatusConflict || got != "1" {
		t.Errorf("%d, Retry-After %s", refused.status, got)
	}
	close(proceed)
	if first := <-ended; first.status != http.StatusOK {
		t.Errorf("the first response: %d", first.status)
	}
}
