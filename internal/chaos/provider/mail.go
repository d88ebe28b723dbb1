package provider

// Mail by SMTP. The provider accepts any sender, password and recipient. It passes no mail on,
// since a server on this machine may be a real relay.

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// serveMail serves a connection until it closes. It reports whether the client has spoken SMTP.
func (e *Endpoint) serveMail(conn net.Conn, host, port string, isSecure bool) (isSMTP bool) {
	var hasGreeted, hasCertificate atomic.Bool
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) {
		hasGreeted.Store(true)
		if hasCertificate.Load() { // a client greets again after STARTTLS
			e.noteTLS(host, requested)
		}
		if isLocal(host) {
			e.provider.routes.Note(answeredAsRelay, nameOf(host, port))
		}
		return &mailSession{endpoint: e, conn: conn, host: hostInName(host)}, nil
	}))
	server.Domain = host
	server.ErrorLog = silent
	server.AllowInsecureAuth = true
	server.EnableSMTPUTF8 = true
	server.MaxMessageBytes = maxBody
	server.MaxLineLength = maxBody
	if !isSecure {
		server.TLSConfig = e.provider.tlsConfig(host, func() { hasCertificate.Store(true) })
		server.TLSConfig.NextProtos = nil
	}
	_ = server.Serve(listenerOf(conn)) // it ends with net.ErrClosed
	if hasCertificate.Load() {
		e.noteTLS(host, hungUp)
	}
	return hasGreeted.Load()
}

// mailSession implements smtp.AuthSession.
type mailSession struct {
	endpoint   *Endpoint
	conn       net.Conn
	host, from string
	to         []string
}

// logins has what the server asks in each usual mechanism. A client may send its first answer
// unasked.
var logins = map[string]login{
	"PLAIN":       {""},
	"LOGIN":       {"Username:", "Password:"},
	"CRAM-MD5":    {"<1@fencepost>"},
	"XOAUTH2":     {""},
	"OAUTHBEARER": {""},
}

// login implements sasl.Server, and accepts any answer to its remaining challenges.
type login []string

func (l *login) Next(response []byte) (challenge []byte, done bool, err error) {
	if response != nil {
		*l = (*l)[1:]
	}
	if len(*l) == 0 {
		return nil, true, nil
	}
	return []byte((*l)[0]), false, nil
}

func (s *mailSession) AuthMechanisms() []string { return slices.Sorted(maps.Keys(logins)) }

func (s *mailSession) Auth(mechanism string) (sasl.Server, error) {
	challenges, ok := logins[mechanism]
	if !ok {
		s.endpoint.caller.Unreadable(fmt.Errorf("a mail for %s logs in with %.20s; let its client use one of %s",
			s.host, mechanism, strings.Join(s.AuthMechanisms(), ", ")))
		return nil, smtp.ErrAuthUnknownMechanism
	}
	return &challenges, nil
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
	call := e.provider.newCall(outbound.Mail(s.host, s.from, s.to, string(data)), func(bool) *answer { return &answer{status: http.StatusOK} })
	if !e.caller.Serve(e.ctx, call) {
		_ = s.conn.Close() // hangs up
		return net.ErrClosed
	}
	if call.answer.status == http.StatusUnprocessableEntity {
		return &smtp.SMTPError{Code: 554, EnhancedCode: smtp.EnhancedCode{5, 6, 0}, Message: "this idempotency key was used for another mail"}
	}
	if call.answer.status != http.StatusOK {
		return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: "injected failure"}
	}
	return nil
}

func (s *mailSession) Reset()        { s.to = nil }
func (s *mailSession) Logout() error { return nil }
