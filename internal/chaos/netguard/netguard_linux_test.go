package netguard

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// clients has what the test binary does with an address as a child. It prints the result.
var clients = map[string]func(at netip.AddrPort) (any, error){
	"dial": func(at netip.AddrPort) (any, error) {
		conn, err := net.Dial("tcp", at.String())
		if err != nil {
			return nil, err
		}
		return conn.RemoteAddr(), nil
	},
	"fast-open": func(at netip.AddrPort) (any, error) {
		socket, _ := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		return "sent", unix.Sendto(socket, []byte("?"), unix.MSG_FASTOPEN, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())})
	},
	"listen": func(at netip.AddrPort) (any, error) {
		_, err := net.Listen("tcp", at.String())
		return "listens", err
	},
}

func TestMain(m *testing.M) {
	if len(os.Args) != 3 || clients[os.Args[1]] == nil {
		os.Exit(m.Run())
	}
	result, err := clients[os.Args[1]](netip.MustParseAddrPort(os.Args[2]))
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		result = errno
	}
	fmt.Print(result)
}

func listen(t *testing.T) netip.AddrPort {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return netip.MustParseAddrPort(listener.Addr().String())
}

func TestThePolicyDecidesAboutTheSocketsOfAGrandchild(t *testing.T) {
	if !loopback.Only(t) {
		return
	}
	if err := seccomp.Available(); err != nil {
		loopback.Missing(t, err)
	}
	asked, other := listen(t), listen(t)
	for _, c := range []struct {
		client string
		given  netip.AddrPort
		want   any
	}{
		{"dial", asked, asked},
		{"dial", other, other},
		{"dial", netip.AddrPort{}, syscall.ECONNREFUSED},
		{"fast-open", asked, syscall.EOPNOTSUPP},
		{"listen", asked, syscall.EADDRINUSE},
		{"listen", netip.AddrPortFrom(asked.Addr(), 0), "listens"},
	} {
		decide := func(at netip.AddrPort) netip.AddrPort {
			if at != asked {
				t.Errorf("want a question about %v, got %v", asked, at)
			}
			return c.given
		}
		client := exec.Command("sh", "-c", `"$0" "$@"; exit $?`, os.Args[0], c.client, asked.String())
		out := &strings.Builder{}
		client.Stdout = out
		if _, err := seccomp.Start(client, Policy{Connect: decide, Listen: decide, Own: &Sockets{}}.Rules(), client.Start); err != nil {
			t.Fatal(err)
		}
		if err := client.Wait(); err != nil || out.String() != fmt.Sprint(c.want) {
			t.Errorf("%s, given %v: want %v, got %q, %v", c.client, c.given, c.want, out, err)
		}
	}
}
