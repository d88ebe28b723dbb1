package provider

// Direct connections, and what is no plain request of HTTP/1.

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/smtp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// dial connects as the guard makes a process do: it asks the provider's resolver, and is
// redirected.
func (p process) dial(ctx context.Context, address string) (net.Conn, error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", p.ResolverAddress().String())
	}}
	host, port, _ := net.SplitHostPort(address)
	found, err := resolver.LookupHost(ctx, host+".")
	if err != nil {
		return nil, err
	}
	at, err := p.endpoint.Redirect(netip.MustParseAddrPort(net.JoinHostPort(found[0], port)))
	if err != nil {
		return nil, err
	}
	return net.Dial("tcp", at.String())
}

func (p process) sendMail(t *testing.T, port string) error {
	t.Helper()
	conn, err := p.dial(t.Context(), "mail.example:"+port)
	must(t, err)
	secure := &tls.Config{RootCAs: p.roots, ServerName: "mail.example"}
	if port == "465" {
		conn = tls.Client(conn, secure)
	}
	client, err := smtp.NewClient(conn, "mail.example")
	must(t, err)
	defer client.Close()
	if port != "465" {
		must(t, client.StartTLS(secure))
	}
	must(t, client.Auth(smtp.PlainAuth("", "shop", "made-up", "mail.example")))
	must(t, client.Mail("shop@shop.example"))
	must(t, client.Rcpt("ada@mail.example"))
	message, err := client.Data()
	must(t, err)
	fmt.Fprint(message, "Subject: Receipt 17\r\n\r\nThank you")
	return message.Close()
}

func TestAMailIsRecordedOrFailedOnAnyPort(t *testing.T) {
	p := newProcess(t, &Routes{})
	for _, port := range []string{"587", "465", "4025"} {
		must(t, p.sendMail(t, port))
	}
	p.declines.Store(true)
	if err := p.sendMail(t, "587"); err == nil || !strings.HasPrefix(err.Error(), "451") {
		t.Errorf("want a temporary failure, got %v", err)
	}
	const name = "MAIL mail.example/Receipt_*"
	p.wantEffects(t, name, name, name)
}

func TestAMailServerTakesEachUsualLogin(t *testing.T) {
	p := newProcess(t, &Routes{})
	for _, dialogue := range [][]string{
		{"AUTH PLAIN AGEAYg=="}, {"AUTH PLAIN", "AGEAYg=="}, {"AUTH LOGIN", "YQ==", "Yg=="}, {"AUTH LOGIN YQ==", "Yg=="},
		{"AUTH CRAM-MD5", "YSBi"}, {"AUTH XOAUTH2 YQ=="}, {"AUTH OAUTHBEARER YQ=="}, {"AUTH NTLM YQ=="},
	} {
		conn, err := p.dial(t.Context(), "mail.example:587")
		must(t, err)
		client, err := smtp.NewClient(conn, "mail.example")
		must(t, err)
		_, offered := client.Extension("AUTH")
		status := 334
		for _, line := range dialogue {
			if status == 334 {
				must(t, client.Text.PrintfLine("%s", line))
				status, _, _ = client.Text.ReadResponse(0)
			} else {
				status = 0
			}
		}
		mechanism := strings.Fields(dialogue[0])[1]
		if want := mechanism != "NTLM"; (status == 235) != want || strings.Contains(offered, mechanism) != want {
			t.Errorf("%q ends with %d, and the server offers %s", dialogue, status, offered)
		}
		must(t, client.Close())
	}
	if err := <-p.unreadable; !strings.Contains(err.Error(), "logs in with NTLM") {
		t.Error(err)
	}
}

// abandoningConn closes instead of its first read.
type abandoningConn struct{ net.Conn }

func (c abandoningConn) Read([]byte) (int, error) { return 0, cmp.Or(c.Close(), net.ErrClosed) }

func TestAHandshakeThatIsGivenUpIsNoDistrust(t *testing.T) {
	var routes Routes
	p := newProcess(t, &routes)
	for range 5 {
		client, server := net.Pipe()
		go func() { _ = tls.Client(abandoningConn{client}, &tls.Config{ServerName: "pay.example"}).Handshake() }()
		p.endpoint.serveConnection(server, "pay.example", "443")
	}
	wantOnlyNamed := func() {
		t.Helper()
		_, gaps := routes.Notes()
		if !slices.Equal(gaps, []string{"TLS to pay.example"}) || len(routes.Distrusted()) > 0 || len(p.unreadable) > 0 {
			t.Errorf("got the gaps %q, the distrusted hosts %q, and %d errors", gaps, routes.Distrusted(), len(p.unreadable))
		}
	}
	wantOnlyNamed()
	for range 5 { // after the handshake
		conn, err := p.dial(t.Context(), "pay.example:443")
		must(t, err)
		secure := tls.Client(conn, &tls.Config{RootCAs: p.roots, ServerName: "pay.example"})
		must(t, errors.Join(secure.Handshake(), secure.CloseWrite()))
		_, _ = io.Copy(io.Discard, conn) // until the provider has closed it too
		must(t, conn.Close())
	}
	wantOnlyNamed()
}

func TestAUnaryCallOfGRPCIsRecordedMockedOrFailed(t *testing.T) {
	if !loopback.Only(t) {
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	mock := grpc.NewServer()
	healthpb.RegisterHealthServer(mock, health.NewServer())
	go func() { _ = mock.Serve(listener) }()
	defer mock.Stop()
	var routes Routes
	must(t, routes.AddMock("mocked.example=http://"+listener.Addr().String()))
	p := newProcess(t, &routes)
	check := func(address, service, key string, transport credentials.TransportCredentials, want codes.Code) *healthpb.HealthCheckResponse {
		t.Helper()
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(p.dial), grpc.WithTransportCredentials(transport))
		must(t, err)
		defer conn.Close()
		ctx := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", key)
		reply, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: service})
		if status.Code(err) != want {
			t.Errorf("%s: want %v, got %v", address, want, err)
		}
		return reply
	}
	secure, plain := credentials.NewTLS(&tls.Config{RootCAs: p.roots}), insecure.NewCredentials()
	check("pay.example:443", "a", "1", secure, codes.OK)
	check("pay.example:50051", "a", "1", plain, codes.OK)
	check("pay.example:443", "b", "1", secure, codes.InvalidArgument)
	check("mocked.example:443", "unknown", "", secure, codes.NotFound)
	if reply := check("mocked.example:443", "", "", secure, codes.OK); reply.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("the mock's answer is %v", reply)
	}
	p.declines.Store(true)
	check("pay.example:443", "c", "2", secure, codes.Unavailable)
	p.wantEffects(t, "POST pay.example/grpc.health.v1.Health/Check", "POST mocked.example/grpc.health.v1.Health/Check")
}

func TestAMocksStatusFollowsContinue(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusCreated)
	}))
	defer mock.Close()
	var routes Routes
	must(t, routes.AddMock("files.example="+mock.URL))
	p := newProcess(t, &routes)
	conn, err := p.dial(t.Context(), "files.example:80")
	must(t, err)
	defer conn.Close()
	replies := bufio.NewReader(conn)
	fmt.Fprint(conn, "POST /uploads HTTP/1.1\r\nHost: files.example\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
	for _, want := range []int{http.StatusContinue, http.StatusCreated} {
		reply, err := http.ReadResponse(replies, nil)
		if err != nil || reply.StatusCode != want {
			t.Fatalf("want the status %d, got %v, %v", want, reply, err)
		}
		fmt.Fprint(conn, "{}")
	}
	p.wantEffects(t, "POST files.example/uploads")
}

func TestOnlyAnUnknownProtocolIsReportedAndNoCallThatIsGivenUp(t *testing.T) {
	p := newProcess(t, &Routes{})
	for _, c := range []struct{ address, sent string }{
		{"pay.example:443", ""},
		{"pay.example:443", "\x16\x03\x01\x02\x00"},
		{"pay.example:80", "POST /charges HTTP/1.1\r\nHo"},
		{"pay.example:80", "POST /charges HTTP/1.1\r\nHost: pay.example\r\nContent-Length: 9\r\n\r\n{"},
		{"cache.example:6379", "*1\r\n$4\r\nPING\r\n"},
	} {
		conn, err := p.dial(t.Context(), c.address)
		must(t, err)
		fmt.Fprint(conn, c.sent)
		must(t, conn.Close())
	}
	if err := <-p.unreadable; !strings.Contains(err.Error(), "cache.example:6379") || len(p.unreadable) > 0 {
		t.Errorf("got %v, and %d more", err, len(p.unreadable))
	}
	p.wantEffects(t)
}
