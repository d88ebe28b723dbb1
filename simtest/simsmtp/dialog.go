package simsmtp

// One connection of go-smtp, which takes turns with its session.

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"time"

	"github.com/emersion/go-smtp"
)

// turn is what the server has done until it had to wait.
type turn struct {
	output []byte
	// greeted is set at the first EHLO, and closed if the server has ended the connection.
	greeted, closed bool
	// mail waits for a decision.
	mail *Mail
}

// dialog is the server's net.Conn, and the net.Listener that has only that one.
type dialog struct {
	server *Server
	turn   turn
	unread []byte
	// The server sends each turn, and then waits for resume.
	turns    chan turn
	resume   chan struct{}
	decision error

	accepted, greeted bool
	// closed is set by the server, and hungUp by the session.
	closed, hungUp bool
}

func newDialog(s *Server) *dialog {
	return &dialog{server: s, turns: make(chan turn, 1), resume: make(chan struct{}, 1)}
}

func (d *dialog) serve() {
	server := smtp.NewServer(smtp.BackendFunc(d.hello))
	server.Domain = d.server.Host()
	server.TLSConfig = tlsConfig(d.server.Host())
	server.AllowInsecureAuth = true
	server.EnableSMTPUTF8 = true
	server.MaxLineLength = 0 // real servers fold the long lines of an HTML template
	server.ErrorLog = log.New(io.Discard, "", 0)
	var listener net.Listener = d
	if d.server.port == "465" {
		listener = tls.NewListener(d, server.TLSConfig)
	}
	_ = server.Serve(listener) // it fails at the second Accept, and the connection goes on
}

func (d *dialog) hello(*smtp.Conn) (smtp.Session, error) {
	d.turn.greeted = !d.greeted
	d.greeted = true
	return &envelope{dialog: d}, nil
}

func (d *dialog) await() turn { return <-d.turns }

// feed and decide let the server take its next turn.
func (d *dialog) feed(data []byte) turn {
	d.unread = append(d.unread, data...)
	return d.next()
}

func (d *dialog) decide(decision error) turn {
	d.decision = decision
	return d.next()
}

func (d *dialog) next() turn {
	if d.closed || d.hungUp {
		return turn{}
	}
	d.resume <- struct{}{}
	return d.await()
}

func (d *dialog) hangUp() {
	if !d.hungUp {
		d.hungUp = true
		close(d.resume)
	}
}

// yield ends the server's turn. It reports false if there is no further one.
func (d *dialog) yield() bool {
	if d.closed || d.hungUp {
		return false
	}
	d.turns <- d.turn
	d.turn = turn{}
	_, resumed := <-d.resume
	return resumed
}

func (d *dialog) Read(into []byte) (int, error) {
	if len(d.unread) == 0 && !d.yield() {
		return 0, io.EOF
	}
	n := copy(into, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

func (d *dialog) Write(data []byte) (int, error) {
	d.turn.output = append(d.turn.output, data...)
	return len(data), nil
}

func (d *dialog) Close() error {
	if !d.closed {
		d.closed = true
		d.turn.closed = true
		d.turns <- d.turn
	}
	return nil
}

func (d *dialog) Accept() (net.Conn, error) {
	if d.accepted {
		return nil, net.ErrClosed
	}
	d.accepted = true
	return d, nil
}

func (*dialog) Addr() net.Addr                   { return &net.TCPAddr{} }
func (*dialog) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*dialog) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*dialog) SetDeadline(time.Time) error      { return nil }
func (*dialog) SetReadDeadline(time.Time) error  { return nil }
func (*dialog) SetWriteDeadline(time.Time) error { return nil }
