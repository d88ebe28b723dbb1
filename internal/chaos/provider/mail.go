package provider

// Mail by SMTP. The provider accepts any sender, password and recipient. It passes no mail on,
// since a server on this machine may be a real relay.

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// serveMail serves a connection until it closes. It reports whether the client has spoken SMTP.
func (e *Endpoint) serveMail(conn net.Conn, host string, isSecure bool) (isSMTP bool) {
	var hasGreeted atomic.Bool
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) {
		hasGreeted.Store(true)
		return &mailSession{endpoint: e, conn: conn, host: hostInName(host)}, nil
	}))
	server.Domain = host
	server.ErrorLog = silent
	server.AllowInsecureAuth = true
	server.EnableSMTPUTF8 = true
	server.MaxMessageBytes = maxBody
	server.MaxLineLength = maxBody
	if !isSecure {
		server.TLSConfig = e.provider.tlsConfig(host)
		server.TLSConfig.NextProtos = nil
	}
	_ = server.Serve(listenerOf(conn)) // it ends with net.ErrClosed
	return hasGreeted.Load()
}

// mailSession implements smtp.AuthSession.
type mailSession struct {
	endpoint   *Endpoint
	conn       net.Conn
	host, from string
	to         []string
}

func (s *mailSession) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s *mailSession) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, _, _ string) error { return nil }), nil
}

func (s *mailSession) Mail(from string, _ *smtp.MailOptions) error {
	s.from = from
	return nil
}

func (s *mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.to = append(s.to, to)
	return nil
}

func (s *mailSession) Data(message io.Reader) error {
	data, err := io.ReadAll(message)
	if err != nil { // the caller has given up
		return err
	}
	e := s.endpoint
	call := e.provider.newCall(outbound.Mail(s.host, s.from, s.to, string(data)), func() *answer { return &answer{status: http.StatusOK} })
	if !e.caller.Serve(e.ctx, call) {
		_ = s.conn.Close() // hangs up
		return net.ErrClosed
	}
	if call.answer.status != http.StatusOK {
		return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: "injected failure"}
	}
	return nil
}

func (s *mailSession) Reset()        { s.to = nil }
func (s *mailSession) Logout() error { return nil }
