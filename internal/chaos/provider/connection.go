package provider

// A connection that was meant for another server: a tunnel of the proxy, or a direct one that the
// guard has redirected. Its first bytes tell its protocol.

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"
)

// requestLine matches the first four bytes of HTTP/1, and of HTTP/2.
var requestLine = regexp.MustCompile(`^(GET |PUT |POST|HEAD|DELE|PATC|OPTI|CONN|PRI )`)

// socksGreeting matches the first bytes of SOCKS 4 and 5.
var socksGreeting = regexp.MustCompile(`^(\x04\x01|\x05[\x01-\x09])`)

// tlsHandshake is the first byte of a TLS connection.
const tlsHandshake = 0x16

// The advice for a call that cannot be recorded. It never names the address for --allow, since a
// real database or a proxy may be there.
const (
	trustAdvice = "let its client trust the certificates in $SSL_CERT_FILE, or give it a URL with --url-env NAME"
	ownAdvice   = "turn that off, or start a stand-in for this test alone, point your service at it, and name the stand-in with --allow"
)

// serveConnection serves a connection to a host and a port until it closes.
func (e *Endpoint) serveConnection(conn net.Conn, host, port string) {
	defer conn.Close()
	defer context.AfterFunc(e.ctx, func() { _ = conn.Close() })()
	if port == dnsPort {
		e.provider.serveStream(conn)
		return
	}
	origin := &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
	client, first, isSilent := e.peek(conn, port, false)
	if len(first) > 0 && first[0] == tlsHandshake {
		origin.Scheme = "https"
		secure, name := e.handshake(client, host, port)
		if secure == nil {
			return
		}
		host = name
		e.noteTLS(host, trusted)
		client, first, isSilent = e.peek(secure, port, true)
		if len(first) > 0 || isSilent {
			e.noteTLS(host, requested)
		}
	}
	name := nameOf(host, port)
	switch {
	case isSilent && e.serveMail(client, host, port, origin.Scheme == "https"):
	case requestLine.Match(first):
		server := newServer(func(w http.ResponseWriter, request *http.Request) { e.serveDirect(w, request, origin) })
		_ = server.Serve(listenerOf(client)) // it ends with net.ErrClosed
	case socksGreeting.Match(first):
		e.reportUnlessClosed(fmt.Errorf("a connection to %s is for a SOCKS proxy; turn that setting of its client off", name))
	case len(first) >= 4 || (isSilent && !slices.Contains(mailPorts, port) && client.hasSpoken()):
		e.reportUnlessClosed(fmt.Errorf("a connection to %s is not HTTP, gRPC or SMTP; %s", name, ownAdvice))
	case isSilent && !slices.Contains(mailPorts, port): // as a client of MySQL does
		e.provider.routes.Note(unused, name)
	}
}

// handshake opens TLS, and returns the host that the client has asked for. secure is nil if the
// handshake fails.
func (e *Endpoint) handshake(client *bufferedConn, host, port string) (secure *tls.Conn, name string) {
	hasCertificate := false
	secure = tls.Server(client, e.provider.tlsConfig(host, func() { hasCertificate = !client.hasHungUp() }))
	err := secure.HandshakeContext(e.ctx)
	name = cmp.Or(secure.ConnectionState().ServerName, host)
	if err == nil {
		return secure, name
	}
	if !hasCertificate {
		e.noteTLS(name, gaveUp)
	} else if e.noteTLS(name, hungUp) == hungUp && isRejection(err) {
		e.reportUnlessClosed(fmt.Errorf("TLS to %s:%s has failed, as it does if the client has its own certificates; %s", name, port, trustAdvice))
	}
	return nil, name
}

// isRejection reports whether a handshake has ended with an alert, other than that of a client that
// cancels. OpenSSL does not encrypt its alert, which makes that a local error.
func isRejection(err error) bool {
	const userCanceled = tls.AlertError(90)
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && (alert.Op == "remote error" || alert.Op == "local error") && alert.Err.Error() != userCanceled.Error()
}

// A client of SMTP waits for a greeting, and so does one of HTTP that has connected ahead of its
// request. The port decides how long the provider waits before it greets.
var (
	mailPorts       = []string{"25", "587", "1025", "2525"}
	secureMailPorts = []string{"465", "2465"}
	webPorts        = []string{"80", "443"}
)

const greetingDelay = 500 * time.Millisecond

// peek returns the first bytes that a client sends. isSilent says that it waits for a greeting.
func (e *Endpoint) peek(conn net.Conn, port string, isSecure bool) (client *bufferedConn, first []byte, isSilent bool) {
	client = &bufferedConn{Conn: conn, buffer: bufio.NewReader(conn)}
	switch {
	case slices.Contains(mailPorts, port), isSecure && slices.Contains(secureMailPorts, port):
		return client, nil, true
	case slices.Contains(webPorts, port), slices.Contains(secureMailPorts, port), e.provider.speaksHTTP(port):
	default:
		defer e.provider.clock.Busy()()
		_ = conn.SetReadDeadline(time.Now().Add(greetingDelay)) // Peek reports a closed connection
		defer conn.SetReadDeadline(time.Time{})
	}
	first, err := client.buffer.Peek(4)
	if requestLine.Match(first) {
		e.provider.httpPorts.Store(port, true)
	}
	return client, slices.Clone(first), len(first) == 0 && errors.Is(err, os.ErrDeadlineExceeded)
}

// speaksHTTP reports whether any process has sent HTTP to a port before.
func (p *Provider) speaksHTTP(port string) bool {
	_, ok := p.httpPorts.Load(port)
	return ok
}

// reportUnlessClosed gives the endpoint time to close, since a killed process breaks off its
// connections too.
func (e *Endpoint) reportUnlessClosed(err error) {
	defer e.provider.clock.Busy()()
	select {
	case <-e.ctx.Done():
	case <-time.After(time.Second):
		e.caller.Unreadable(err)
	}
}

// bufferedConn is a connection whose first bytes have been read into a buffer.
type bufferedConn struct {
	net.Conn
	buffer *bufio.Reader
	read   int
}

func (c *bufferedConn) Read(p []byte) (int, error) {
	n, err := c.buffer.Read(p)
	c.read += n
	return n, err
}

func (c *bufferedConn) hasSpoken() bool { return c.read > 0 }

// hasHungUp reports whether a client that should be waiting has closed its connection.
func (c *bufferedConn) hasHungUp() bool {
	_ = c.SetReadDeadline(time.Now().Add(time.Millisecond)) // Peek reports a closed connection
	defer c.SetReadDeadline(time.Time{})
	_, err := c.buffer.Peek(1)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// singleListener accepts one connection, and closes with it. The servers of HTTP and SMTP take
// only listeners.
type singleListener struct {
	net.Conn
	conns chan net.Conn
	close func()
}

func listenerOf(conn net.Conn) net.Listener {
	conns := make(chan net.Conn, 1)
	l := singleListener{conn, conns, sync.OnceFunc(func() { close(conns) })}
	conns <- l
	return l
}

func (l singleListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l singleListener) Close() error {
	defer l.close()
	return l.Conn.Close()
}

func (l singleListener) Addr() net.Addr { return l.LocalAddr() }
