//go:build fencepost_integration

package programs

import (
	"bufio"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// mirror tells the client what it has received, in the way that the path selects.
func mirror(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Seen", fmt.Sprint(r.Method, r.URL, r.RequestURI, r.Proto, r.Header, r.ContentLength, r.TransferEncoding, string(body)))
	switch r.URL.Path {
	case "/none":
		w.WriteHeader(http.StatusNoContent)
	case "/large":
		fmt.Fprint(w, strings.Repeat("x", 3000))
	case "/flush":
		fmt.Fprint(w, "part")
		_ = http.NewResponseController(w).Flush()
	case "/upgrade":
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		line, _ := buffered.ReadString('\n')
		fmt.Fprint(conn, line)
	case "/text":
		fmt.Fprint(w, "<html>")
	case "/short", "/long":
		w.Header().Set("Content-Length", "4")
		if fmt.Fprint(w, "abc"); r.URL.Path == "/long" {
			fmt.Fprint(w, "def")
		}
	case "/hints":
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusCreated)
	case "/gzip":
		w.Header().Set("Content-Encoding", "gzip")
		w.Header().Set("Content-Type", "text/plain")
		zipped := gzip.NewWriter(w)
		fmt.Fprint(zipped, "text")
		zipped.Close()
	case "/stream", "/abort":
		w.Header().Set("Trailer", "Sum")
		for range 3 {
			fmt.Fprint(w, strings.Repeat("x", 1<<20))
			_ = http.NewResponseController(w).Flush()
		}
		if w.Header().Set("Sum", "3"); r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
	case "/slow":
		select {
		case <-r.Context().Done():
		case <-time.After(time.Minute):
		}
	}
}

func exchanges(base string) (lines []string) {
	client := http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()
	send := func(method, path string, body io.Reader) {
		request, _ := http.NewRequest(method, base+path, body)
		if path == "/upgrade" {
			request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}}
		} else if path == "/invalid" {
			request.Header.Set("Name", "two\nlines")
		}
		r, err := client.Do(request)
		if err != nil {
			lines = append(lines, fmt.Sprint(errors.Unwrap(err), errors.Is(err, context.DeadlineExceeded)))
			return
		}
		defer r.Body.Close()
		if conn, upgraded := r.Body.(io.Writer); upgraded && path == "/upgrade" {
			fmt.Fprintln(conn, "ping")
		}
		text, err := io.ReadAll(r.Body)
		r.Header.Del("Date")
		lines = append(lines, fmt.Sprintf("%s %v %d %v %d %.9q %v %s",
			r.Status, r.Header, r.ContentLength, r.TransferEncoding, len(text), text, err, r.Trailer.Get("Sum")))
	}
	for _, path := range []string{"/", "/text?a=b%20c", "/none", "/large", "/flush", "/short", "/long", "/hints", "/gzip", "/invalid"} {
		send("GET", path, nil)
		send("HEAD", path, nil)
		send("POST", path, nil)
		send("PUT", path, strings.NewReader("one"))
		send("PUT", path, io.MultiReader(strings.NewReader("of unknown length")))
	}
	for _, path := range []string{"/upgrade", "/stream", "/abort"} {
		send("GET", path, nil)
	}
	client.CloseIdleConnections()
	client.Transport = &http.Transport{DisableCompression: true}
	send("GET", "/gzip", nil)
	client.CloseIdleConnections()
	client.Transport = &http.Transport{ResponseHeaderTimeout: 50 * time.Millisecond}
	send("GET", "/slow", nil)
	return lines
}

func TestServeBehavesAsARealServer(t *testing.T) {
	real := httptest.NewServer(http.HandlerFunc(mirror))
	defer real.Close()
	want, got := exchanges(real.URL), []string(nil)
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Serve("api.example", http.HandlerFunc(mirror))
		w.Go("a", func(context.Context, *simtest.Process) error {
			got = exchanges("http://api.example")
			return nil
		})
	})
	if len(got) != len(want) {
		t.Fatalf("%d replies, want %d", len(got), len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("\n got %s\nwant %s", got[i], want[i])
		}
	}
}

// ticks streams a line each second, and records when its client has left.
func ticks(left *time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		for r.URL.Path != "/other" {
			if r.URL.Path == "/watch" {
				fmt.Fprintln(w, "tick")
				_ = http.NewResponseController(w).Flush()
			}
			select {
			case <-time.After(time.Second):
			case <-r.Context().Done():
				*left = time.Since(began).Round(time.Second / 2)
				return
			}
		}
	}
}

func TestAHandlerStreamsUntilItsClientLeaves(t *testing.T) {
	const fault = " process=a point=time.1500ms span=1h"
	for name, c := range map[string]struct {
		path, plan string
		closes     bool // at the second line
		lines      int
		err        error
		left       time.Duration
	}{
		"close":     {"/watch", "", true, 2, nil, time.Second},
		"deadline":  {"/watch", "", false, 4, context.DeadlineExceeded, 3500 * time.Millisecond},
		"no flush":  {"/poll", "", false, 0, context.DeadlineExceeded, 3500 * time.Millisecond},
		"crash":     {"/watch", "fault crash" + fault, false, 2, nil, 1500 * time.Millisecond},
		"partition": {"/watch", "fault partition" + fault, false, 2, context.DeadlineExceeded, 3500 * time.Millisecond},
		"truncated": {"/watch", "fault truncate-body process=a point=http.api.example position=unanswered", false, 1, io.ErrUnexpectedEOF, 0},
	} {
		lines, left, err := 0, time.Duration(-1), error(nil)
		once(t, simtest.Options{Plan: c.plan, Limit: time.Minute}, func(w *simtest.World) {
			w.Serve("api.example", ticks(&left))
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				defer time.Sleep(time.Second)
				ctx, cancel := context.WithTimeout(ctx, 3500*time.Millisecond)
				defer cancel()
				request, _ := http.NewRequestWithContext(ctx, "GET", "http://api.example"+c.path, nil)
				var r *http.Response
				if r, err = http.DefaultClient.Do(request); err != nil {
					return nil
				}
				if _, err = http.Get("http://api.example/other"); err != nil { // a stream delays no other request
					return nil
				}
				scanner := bufio.NewScanner(r.Body)
				for scanner.Scan() {
					if lines++; c.closes && lines == 2 {
						r.Body.Close()
						time.Sleep(time.Second)
						return nil
					}
				}
				err = scanner.Err()
				return nil
			})
		})
		if lines != c.lines || !errors.Is(err, c.err) || left != c.left {
			t.Errorf("%s: %d lines, then %v; the handler saw the end after %v", name, lines, err, left)
		}
	}
}

func TestACorrectWatchPassesTheSearch(t *testing.T) {
	twins.NeedRuntime(t)
	simtest.Check(t, simtest.Options{Runs: 20}, func(w *simtest.World) {
		seen := w.AtLeastOnce("the event is seen", "tick\n")
		w.Serve("api.example", ticks(new(time.Duration)))
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			r, err := http.Get("http://api.example/watch")
			if err != nil {
				return err
			}
			defer r.Body.Close()
			line, err := bufio.NewReader(r.Body).ReadString('\n')
			if err == nil {
				seen.Did(p, line)
			}
			return err
		})
	})
}

func TestDialingAHostOfServeWithTLSIsRefused(t *testing.T) {
	for _, address := range []string{"api.example:443", "api.example:8443"} {
		var err error
		report := once(t, simtest.Options{}, func(w *simtest.World) {
			w.Serve("api.example", http.HandlerFunc(mirror))
			w.Go("a", func(context.Context, *simtest.Process) error {
				_, err = tls.Dial("tcp", address, nil)
				return nil
			})
		})
		if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(fmt.Sprint(report.NotSimulated), "uses TLS") {
			t.Errorf("%s: %v, %q", address, err, report.NotSimulated)
		}
	}
}

func TestATimelineSaysWhyItNamesNoCodeBehindSends(t *testing.T) {
	var runs atomic.Int64
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		wrong, dials := w.Never("the end"), runs.Add(1)
		w.Serve("api.example", http.HandlerFunc(mirror))
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			for range dials {
				_, _ = net.Dial("tcp", "api.example:80")
			}
			wrong.Saw(p, "it")
			return nil
		})
	})
	if text := simtest.Describe(&report.Failures[0]); !strings.Contains(text, "because a replay differed: runs share") {
		t.Error(text)
	}
}

// As some websocket clients do.
func TestAClientCanDialAHostOfServe(t *testing.T) {
	var status string
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Serve("api.example", http.HandlerFunc(mirror))
		w.Go("a", func(context.Context, *simtest.Process) error {
			conn, err := net.Dial("tcp", "api.example:80")
			if err == nil {
				fmt.Fprint(conn, "GET /upgrade HTTP/1.1\r\nHost: api.example\r\n\r\n")
				status, err = bufio.NewReader(conn).ReadString('\n')
			}
			return err
		})
	})
	if !strings.Contains(status, "101") {
		t.Errorf("got %q", status)
	}
}

func TestATimelineNamesTheCodeBehindSends(t *testing.T) {
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		w.Serve("api.example", http.HandlerFunc(mirror))
		wrong := w.Never("the end")
		w.Go("server", func(context.Context, *simtest.Process) error {
			_, err := net.Listen("tcp", ":7000")
			time.Sleep(time.Minute)
			return err
		})
		w.Go("web", func(context.Context, *simtest.Process) error {
			return http.ListenAndServe(":8080", http.NotFoundHandler())
		})
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			time.Sleep(time.Second)
			if conn, err := net.Dial("tcp", "server:7000"); err == nil {
				_, _ = conn.Write([]byte{0, 1})
				_, _ = conn.Write([]byte("PING\r\n"))
			}
			_, _ = http.Get("http://web:8080/")
			_, _ = http.Post("http://api.example/", "", strings.NewReader("two\nlines"))
			_, _ = (&http.Client{Timeout: time.Second}).Get("https://server:7000/")
			p.Note("a long\nnote")
			wrong.Saw(p, "the\nlast")
			return nil
		})
	})
	text := simtest.Describe(&report.Failures[0])
	for _, part := range []string{
		"2 bytes → sent  (serve_test.go:", " net.conn.Write)", "two lines", "(while serve_test.go:", "waits in http.Client.Get)",
		"PING → sent  (serve_test.go:", "GET / HTTP/1.1 → sent  (while serve_test.go:", "404 Not Found → sent\n", "web:8080 → sent\n",
		"a long note", "the last",
	} {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
}

// ipVersions listens on one port in several ways, and says which work and which ends of a
// connection see mapped addresses.
func ipVersions() (got []string) {
	for _, pair := range [][4]string{
		{"tcp6", "::", "tcp4", "0.0.0.0"}, {"tcp", "::1", "tcp", "127.0.0.1"},
		{"tcp4", "", "tcp4", ""}, {"tcp6", "", "tcp", ""}, {"tcp", "0.0.0.0", "tcp6", ""},
	} {
		first, err := net.Listen(pair[0], net.JoinHostPort(pair[1], "7000"))
		if err != nil {
			panic(err)
		}
		last, err := net.Listen(pair[2], net.JoinHostPort(pair[3], "7000"))
		if err != nil {
			last = first
		}
		result := fmt.Sprint("shared:", err == nil)
		if pair[0] != "tcp6" || err == nil {
			client, _ := net.Dial("tcp", "127.0.0.1:7000")
			server, _ := last.Accept()
			for _, end := range []net.Conn{client, server} {
				result += " " + end.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().String()
				end.Close()
			}
		}
		got = append(got, result)
		first.Close()
		last.Close()
	}
	return got
}

func TestEachIPVersionHasItsOwnPortsAndAddresses(t *testing.T) {
	var got []string
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Finally("nothing", func() error { return nil })
		w.Go("a", func(context.Context, *simtest.Process) error { got = ipVersions(); return nil })
	})
	const plain = " 127.0.0.1 127.0.0.1"
	onLinux := []string{"shared:true" + plain, "shared:true" + plain, "shared:false" + plain, "shared:false", "shared:false 127.0.0.1 ::ffff:127.0.0.1"}
	if !slices.Equal(got, onLinux) {
		t.Errorf("got %q, want %q", got, onLinux)
	}
}
