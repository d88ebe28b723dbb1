package mysql

// TLS ends here, since the real server would encrypt what we have to read.

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"os"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// certificateOf is valid under any clock skew. Its key is no secret, and protects nothing.
func certificateOf(address string) (tls.Certificate, error) {
	host, _, _ := net.SplitHostPort(address) // simmysql has checked it
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: backend.TrustedIssuer},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Unix(0, 0).AddDate(1000, 0, 0),
		DNSNames:     []string{host, backend.AnyName},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	}
	signed, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{signed}, PrivateKey: key}, err
}

// tunnel is a session's backend.Client under TLS.
type tunnel struct {
	backend.Client
	conn *tls.Conn
	pipe *pipe
	// plain has what is decrypted and not parsed, and decrypted counts its bytes in the data that
	// the world has yet to consume.
	plain      []byte
	decrypted  int
	hasReplied bool
}

// pipe is the net.Conn below a tunnel. A handshake cannot be resumed after an error, so it has a
// goroutine, which runs only while the session waits for it.
type pipe struct {
	net.Conn        // nil; crypto/tls needs only the methods below
	unread, written []byte
	inHandshake     bool
	isAborted       bool
	err             error // of the handshake
	resume, yield   chan struct{}
}

func (p *pipe) Read(into []byte) (int, error) {
	if len(p.unread) == 0 && p.inHandshake && !p.isAborted {
		p.yield <- struct{}{}
		<-p.resume
	}
	if p.isAborted {
		return 0, io.EOF
	}
	if len(p.unread) == 0 {
		return 0, os.ErrDeadlineExceeded // after which a tls.Conn can read again
	}
	n := copy(into, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

func (p *pipe) Write(data []byte) (int, error) {
	p.written = append(p.written, data...)
	return len(data), nil
}

func (p *pipe) takeWritten() []byte {
	written := p.written
	p.written = nil
	return written
}

func (c *session) startTLS() {
	p := &pipe{inHandshake: true, resume: make(chan struct{}, 1), yield: make(chan struct{}, 1)}
	config := &tls.Config{Certificates: []tls.Certificate{c.store.cluster.certificate}, SessionTicketsDisabled: true}
	t := &tunnel{Client: c.client, conn: tls.Server(p, config), pipe: p}
	c.tls = t
	c.client = t
	c.store.world.Go(func() {
		<-p.resume
		p.err = t.conn.Handshake()
		p.inHandshake = false
		p.yield <- struct{}{}
	})
}

// abort ends the goroutine of a handshake. It may be called repeatedly.
func (t *tunnel) abort() {
	if !t.pipe.isAborted {
		t.pipe.isAborted = true
		close(t.pipe.resume)
	}
}

// answering is a step of the handshake, which is no injection point.
func (c *session) answering(data []byte) backend.Request {
	return backend.Request{Run: func(bool) { c.tls.Client.Reply(backend.Reply{Data: data}) }}
}

func (c *session) parseEncrypted(data []byte) (backend.Request, int, error) {
	t, p := c.tls, c.tls.pipe
	if p.isAborted {
		return backend.Request{}, 0, nil
	}
	p.unread = append(p.unread, data[t.decrypted:]...)
	if p.inHandshake {
		p.resume <- struct{}{}
		<-p.yield
		if p.err != nil {
			return c.closing("bad TLS handshake"), len(data), nil
		}
		return c.answering(p.takeWritten()), len(data), nil
	}
	t.decrypt()
	request, size, err := c.parsePacket(t.plain)
	t.plain = t.plain[size:]
	consumed := 0
	if size > 0 {
		// A record is longer than its content, so some bytes can stay for the further packets, and
		// the world asks again.
		consumed = max(1, len(data)-len(t.plain))
	}
	t.decrypted = len(data) - consumed
	return request, consumed, err
}

// decrypt stops at the end of the input. After any other error, the client gets no more answers.
func (t *tunnel) decrypt() {
	plain := bytes.NewBuffer(t.plain)
	simos.Detached(func() { _, _ = plain.ReadFrom(t.conn) })
	t.plain = plain.Bytes()
}

func (t *tunnel) Reply(reply backend.Reply) {
	const sequence = 3 // the index of that byte in a packet
	if len(reply.Data) > sequence {
		if !t.hasReplied { // the request for TLS has taken a number before the login
			reply.Data[sequence]++
		}
		t.hasReplied = true
		simos.Detached(func() { _, _ = t.conn.Write(reply.Data) }) // a pipe takes all
		reply.Data = t.pipe.takeWritten()
	}
	t.Client.Reply(reply)
}
