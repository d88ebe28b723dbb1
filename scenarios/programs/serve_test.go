package programs

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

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
	}
}

func exchanges(base string) (lines []string) {
	client := http.Client{Transport: &http.Transport{DisableCompression: true}}
	defer client.CloseIdleConnections()
	send := func(method, path string, body io.Reader) {
		request, _ := http.NewRequest(method, base+path, body)
		if path == "/upgrade" {
			request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}}
		}
		r, err := client.Do(request)
		if err != nil {
			lines = append(lines, err.Error())
			return
		}
		defer r.Body.Close()
		if conn, upgraded := r.Body.(io.Writer); upgraded && path == "/upgrade" {
			fmt.Fprintln(conn, "ping")
		}
		text, err := io.ReadAll(r.Body)
		r.Header.Del("Date")
		lines = append(lines, fmt.Sprintf("%s %v %d %v %d %.9q %v", r.Status, r.Header, r.ContentLength, r.TransferEncoding, len(text), text, err))
	}
	for _, path := range []string{"/", "/text?a=b%20c", "/none", "/large", "/flush"} {
		send("GET", path, nil)
		send("HEAD", path, nil)
		send("POST", path, nil)
		send("PUT", path, strings.NewReader("one"))
		send("PUT", path, io.MultiReader(strings.NewReader("of unknown length")))
	}
	send("GET", "/upgrade", nil)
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
			wrong.Saw(p, "it")
			return nil
		})
	})
	text := simtest.Describe(&report.Failures[0])
	for _, part := range []string{
		"2 bytes → sent  (serve_test.go:", " net.conn.Write)", "two lines", "(while serve_test.go:", "waits in http.Client.Get)",
		"PING → sent  (serve_test.go:", "GET / HTTP/1.1 → sent  (while serve_test.go:", "404 Not Found → sent\n", "web:8080 → sent\n",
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
