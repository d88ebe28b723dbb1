package rig

// What a guarded program can reach. Each test runs in a network namespace, with stand-ins for the
// servers that it must not reach.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/smtp"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// clients has what the test binary does with an address as a guarded program.
var clients = map[string]func(address string) error{
	"post":        func(address string) error { return post(nil, "http://"+address) },
	"plain-proxy": func(address string) error { return post(&url.URL{Scheme: "http", Host: address}, "http://pay.example") },
	"tunnel": func(address string) error {
		return post(&url.URL{Scheme: "http", Host: address}, "https://pay.example")
	},
	"socks": func(address string) error {
		return post(&url.URL{Scheme: "socks5", Host: address}, "https://pay.example")
	},
	"mail": func(address string) error {
		return smtp.SendMail(address, nil, "shop@shop.example", []string{"ada@mail.example"}, []byte("Subject: Receipt\r\n\r\nPaid"))
	},
	"redis":    func(address string) error { return send("tcp", address) },
	"udp":      func(address string) error { return send("udp", address) },
	"unix":     func(address string) error { return send("unix", address) },
	"unixgram": func(address string) error { return send("unixgram", address) },
	"sendto": sendUnconnected(func(conn *net.UDPConn, to *net.UDPAddr) error {
		_, err := conn.WriteToUDP(ping, to)
		return err
	}),
	"sendmsg": sendUnconnected(func(conn *net.UDPConn, to *net.UDPAddr) error {
		_, _, err := conn.WriteMsgUDP(ping, nil, to)
		return err
	}),
	"sendmmsg": sendUnconnected(func(conn *net.UDPConn, to *net.UDPAddr) error {
		message := ipv4.Message{Buffers: [][]byte{ping}, Addr: to}
		_, err := ipv4.NewPacketConn(conn).WriteBatch([]ipv4.Message{message, message}, 0)
		return err
	}),
	"unix-sendto": func(address string) error {
		socket, _ := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)
		return unix.Sendto(socket, ping, 0, &unix.SockaddrUnix{Name: address})
	},
	"io_uring": func(string) error {
		_, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, 1, 0, 0)
		return errno
	},
	"sctp": func(string) error {
		_, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, unix.IPPROTO_SCTP)
		return err
	},
	// These two try to be the server, and call whoever is.
	"host": func(address string) error {
		if listener, err := net.Listen("tcp", address); err == nil {
			address = listener.Addr().String()
			go http.Serve(listener, http.NotFoundHandler())
		}
		return post(nil, "http://"+address)
	},
	"host-unix": func(address string) error {
		if listener, err := net.Listen("unix", address); err == nil {
			defer listener.Close()
			go http.Serve(listener, http.NotFoundHandler())
		}
		return send("unix", address)
	},
}

var ping = []byte("*1\r\n$4\r\nPING\r\n")

func post(proxy *url.URL, server string) error {
	client := http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{}}}
	answer, err := client.Post(server+"/charges", "", nil)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = errors.New(answer.Status)
	}
	return err
}

// send waits for the server of a stream to hang up.
func send(network, address string) error {
	conn, err := net.Dial(network, address)
	if err == nil {
		_, err = conn.Write(ping)
	}
	if err == nil && (network == "tcp" || network == "unix") {
		_, _ = io.Copy(io.Discard, conn)
	}
	return err
}

func sendUnconnected(write func(*net.UDPConn, *net.UDPAddr) error) func(string) error {
	return func(address string) error {
		to, _ := net.ResolveUDPAddr("udp4", address)
		conn, err := net.ListenUDP("udp4", nil)
		if err != nil {
			return err
		}
		return write(conn, to)
	}
}

func init() {
	if len(os.Args) != 3 || clients[os.Args[1]] == nil {
		return
	}
	err := clients[os.Args[1]](os.Args[2])
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno
	}
	fmt.Println(err)
	os.Exit(0)
}

// recorder is the driver of a rig, and the observer of its processes.
type recorder struct {
	http.Handler
	mu    sync.Mutex
	lines []string // each call, and what the processes print
}

func (r *recorder) Observe(*Process) Observer          { return r }
func (*recorder) Lease() time.Duration                 { return time.Hour }
func (*recorder) Stalled(time.Duration)                {}
func (*recorder) Request(string, *stores.Request) bool { return false }

func (*recorder) Command(*Exchange) bool { return true }
func (*recorder) Closing()               {}
func (*recorder) Exited(string)          {}
func (*recorder) IsReady() bool          { return true }

func (r *recorder) Call(_ context.Context, call *provider.Call) bool {
	call.Perform()
	r.Output(call.Name)
	return true
}

func (r *recorder) Output(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, line)
}

func (r *recorder) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.lines, "\n")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// runGuarded runs a command until its calls, its output, the rig's error and the notes have some
// texts, and returns all that. The shell that waits behind the command keeps its endpoint open.
func runGuarded(t *testing.T, name string, routes *provider.Routes, command []string, want ...string) (got string) {
	t.Helper()
	if err := seccomp.Available(); err != nil {
		loopback.Missing(t, err)
	}
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{Name: "rs0"})})
	defer server.Close()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { _ = server.Serve(t.Context(), listener) }()
	r := must(Open(t.Context(), Options{URI: "mongodb://" + listener.Addr().String(), Network: &Network{Routes: routes}}))
	defer r.Close()
	seen := &recorder{}
	r.Attach(seen)
	program := r.Add(name, func(*Process) *exec.Cmd {
		shell := exec.CommandContext(r.Context, "sh", append([]string{"-c", `"$@"; sleep 600`, "sh"}, command...)...)
		shell.Env = os.Environ()
		return shell
	})
	program.IsGuarded = true
	program.Start()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(PollInterval) {
		if err := r.TakeError(); err != nil {
			seen.Output(err.Error())
		}
		notes, _ := routes.Notes()
		got = strings.Join(append(notes, seen.text()), "\n")
		if !slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(got, text) }) {
			return got
		}
	}
	t.Fatalf("%q: want %q, got:\n%s", command, want, got)
	return got
}

// standIn starts a server, and counts its connections or datagrams.
func standIn(t *testing.T, network, address string, reached *atomic.Int64) {
	if network == "udp" || network == "unixgram" {
		conn := must(net.ListenPacket(network, address))
		t.Cleanup(func() { _ = conn.Close() })
		go func() {
			for _, _, err := conn.ReadFrom(make([]byte, 1)); err == nil; _, _, err = conn.ReadFrom(make([]byte, 1)) {
				reached.Add(1)
			}
		}()
		return
	}
	listener := must(net.Listen(network, address))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			reached.Add(1)
			_, _ = conn.Read(make([]byte, len(ping)))
			_ = conn.Close()
		}
	}()
}

func TestNoStandInGetsAnythingUnlessItIsAllowed(t *testing.T) {
	if !loopback.Only(t) {
		return
	}
	var reached atomic.Int64
	stream, datagrams := filepath.Join(t.TempDir(), "s"), filepath.Join(t.TempDir(), "d")
	for _, server := range [][2]string{
		{"tcp", ":25"}, {"tcp", ":1080"}, {"tcp", ":3128"}, {"tcp", ":6379"}, {"tcp", ":8080"}, {"udp", ":8125"},
		{"unix", stream}, {"unix", "@daemon"}, {"unixgram", datagrams},
	} {
		standIn(t, server[0], server[1], &reached)
	}
	const succeeds, card = "<nil>", loopback.CardAddress
	denied := syscall.EACCES.Error()
	cases := [][]string{ // a client, its address, and what must be seen
		{"post", "127.0.0.1:8080", succeeds, "POST localhost/charges", "name it with --mock): localhost:8080"},
		{"post", "[::1]:8080", succeeds, "POST localhost/charges"},
		{"post", "0.0.0.0:8080", succeeds, "POST localhost/charges"},
		{"post", card + ":8080", succeeds, "POST " + card + "/charges"},
		{"host", "127.0.0.1:8080", succeeds, "POST localhost/charges"},
		{"mail", "localhost:25", succeeds, "MAIL localhost/Receipt", "mail server on this machine: localhost:25"},
		{"plain-proxy", "127.0.0.1:3128", succeeds, "POST pay.example/charges", "own proxy: localhost:3128"},
		{"tunnel", "127.0.0.1:3128", succeeds, "POST pay.example/charges", "own proxy: localhost:3128"},
		{"tunnel", "proxy.example:3128", succeeds, "POST pay.example/charges", "own proxy: proxy.example:3128"},
		{"socks", "127.0.0.1:1080", "localhost:1080 is for a SOCKS proxy"},
		{"redis", "127.0.0.1:6379", "localhost:6379 is not HTTP, gRPC or SMTP"},
		{"udp", "127.0.0.1:8125", succeeds, "UDP to localhost:8125"},
		{"udp", "[::1]:8125", succeeds, "UDP to localhost:8125"},
		{"udp", "metrics.example:8125", succeeds, "UDP to metrics.example:8125"},
		{"sendto", card + ":8125", succeeds, "UDP to " + card + ":8125"},
		{"sendmsg", "127.0.0.1:8125", succeeds, "UDP to localhost:8125"},
		{"sendmmsg", "127.0.0.1:8125", succeeds, "UDP to localhost:8125"},
		{"unix", stream, denied, "the Unix socket " + stream},
		{"host-unix", stream, denied, "the Unix socket " + stream},
		{"unix", "@daemon", syscall.ENOENT.Error(), "the Unix socket @daemon"},
		{"unixgram", datagrams, denied, "the Unix socket " + datagrams},
		{"unix-sendto", datagrams, denied, "the Unix socket " + datagrams},
		{"io_uring", "", syscall.ENOSYS.Error(), "as in a container: io_uring"},
		{"sctp", "", denied, "neither TCP nor UDP"},
	}
	for i, c := range cases {
		name := []string{"worker", history.Publisher}[i%2]
		got := runGuarded(t, name, &provider.Routes{}, []string{os.Args[0], c[0], c[1]}, c[2:]...)
		if reached.Swap(0) > 0 || strings.Contains(got, "--allow "+c[1]) {
			t.Errorf("%q has reached a stand-in, or is advised to:\n%s", c[:2], got)
		}
	}
	for _, c := range [][2]string{{"redis", "localhost:6379"}, {"udp", "127.0.0.1:8125"}, {"unix", stream}, {"unix-sendto", datagrams}} {
		var routes provider.Routes
		if err := routes.Allow(c[1]); err != nil {
			t.Fatal(err)
		}
		runGuarded(t, "worker", &routes, []string{os.Args[0], c[0], c[1]}, succeeds)
		for deadline := time.Now().Add(time.Minute); reached.Load() == 0 && time.Now().Before(deadline); {
			time.Sleep(PollInterval)
		}
		if reached.Swap(0) != 1 || !slices.Equal(routes.Uncovered(), c[1:]) {
			t.Errorf("%q is allowed, but has not reached its server, or is not among %q", c, routes.Uncovered())
		}
	}
}

func TestAServiceReachesItsOwnServersWhichAreNamed(t *testing.T) {
	if !loopback.Only(t) {
		return
	}
	for _, c := range [][]string{
		{"host", "127.0.0.1:8080", "404 Not Found", "the service itself is the server: localhost:8080"},
		{"host", "[::1]:0", "404 Not Found", "the service itself is the server: localhost:*"},
		{"host-unix", filepath.Join(t.TempDir(), "s"), "<nil>", "the service itself is the server: its own Unix sockets"},
	} {
		runGuarded(t, "worker", &provider.Routes{}, []string{os.Args[0], c[0], c[1]}, c[2:]...)
	}
}
