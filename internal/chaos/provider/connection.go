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
var requestLine = regexp.MustCompile(`^(GET |PUT |POST|HEAD|DELE|PATC|OPTI|PRI )`)

// tlsHandshake is the first byte of a TLS connection.
const tlsHandshake = 0x16

// serveConnection serves a connection to a host and a port until it closes.
func (e *Endpoint) serveConnection(conn net.Conn, host, port string) {
	defer conn.Close()
	defer context.AfterFunc(e.ctx, func() { _ = conn.Close() })()
	origin := &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
	client, first, isSilent := e.peek(conn, port, false)
	if len(first) > 0 && first[0] == tlsHandshake {
		origin.Scheme = "https"
		secure := tls.Server(client, e.provider.tlsConfig(host))
		err := secure.HandshakeContext(e.ctx)
		host = cmp.Or(secure.ConnectionState().ServerName, host)
		first = nil
		if err == nil {
			client, first, isSilent = e.peek(secure, port, true)
		}
		if e.provider.isDistrusted(host, err, len(first) > 0 || isSilent) {
			e.reportUnlessClosed(fmt.Errorf("TLS to %s:%s has failed, as it does if the client has its own certificates", host, port))
		}
	}
	switch {
	case isSilent && e.serveMail(client, host, origin.Scheme == "https"):
	case requestLine.Match(first):
		server := newServer(func(w http.ResponseWriter, request *http.Request) { e.serveOrigin(w, request, origin) })
		_ = server.Serve(listenerOf(client)) // it ends with net.ErrClosed
	case len(first) >= 4 || (isSilent && !slices.Contains(mailPorts, port) && client.hasSpoken()):
		e.reportUnlessClosed(fmt.Errorf("a connection to %s:%s is not HTTP, gRPC or SMTP", host, port))
	}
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

// isDistrusted takes the result of a TLS connection, and reports whether its client rejects the
// certificate. Some clients say so. Others only hang up, as one does that gives a call up, so that
// must happen several times, and no call must ever have come.
func (p *Provider) isDistrusted(host string, handshakeErr error, isUsed bool) bool {
	const maxUnused = 3
	p.mu.Lock()
	defer p.mu.Unlock()
	if isUsed || p.handshakes[host] < 0 {
		p.handshakes[host] = -1
		return false
	}
	p.handshakes[host]++
	alert, ok := errors.AsType[*net.OpError](handshakeErr)
	return p.handshakes[host] >= maxUnused || (ok && (alert.Op == "remote error" || alert.Op == "local error"))
}

// Distrusted lists the hosts to which TLS connections were opened, but none was used.
func (p *Provider) Distrusted() (hosts []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for host, unused := range p.handshakes {
		if unused > 0 {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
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
