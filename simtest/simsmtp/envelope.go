package simsmtp

// What go-smtp leaves to its user: the login, the envelope and the certificate.

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// envelope implements smtp.AuthSession.
type envelope struct {
	dialog   *dialog
	loggedIn bool
	mail     Mail
}

func (e *envelope) AuthMechanisms() []string { return []string{"PLAIN", "LOGIN"} }

func (e *envelope) Auth(mechanism string) (sasl.Server, error) {
	switch mechanism {
	case "PLAIN":
		return sasl.NewPlainServer(func(_, username, password string) error { return e.logIn(username, password) }), nil
	case "LOGIN":
		return &login{check: e.logIn}, nil
	}
	return nil, smtp.ErrAuthUnknownMechanism
}

func (o Options) needsLogin() bool { return o.Username != "" || o.Password != "" }

func (e *envelope) logIn(username, password string) error {
	if o := e.dialog.server.options; o.needsLogin() && (username != o.Username || password != o.Password) {
		return smtp.ErrAuthFailed
	}
	e.loggedIn = true
	return nil
}

func (e *envelope) Mail(from string, _ *smtp.MailOptions) error {
	if e.dialog.server.options.needsLogin() && !e.loggedIn {
		return smtp.ErrAuthRequired
	}
	e.mail = Mail{From: from}
	return nil
}

func (e *envelope) Rcpt(to string, _ *smtp.RcptOptions) error {
	e.mail.To = append(e.mail.To, to)
	return nil
}

func (e *envelope) Data(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	mail := e.mail
	mail.Data = string(data)
	mail.decode()
	e.dialog.turn.mail = &mail
	if !e.dialog.yield() {
		return io.ErrClosedPipe
	}
	return e.dialog.decision
}

func (e *envelope) Reset()        { e.mail = Mail{} }
func (e *envelope) Logout() error { return nil }

// login is the server of the mechanism LOGIN, which newer versions of go-sasl lack.
type login struct {
	check    func(username, password string) error
	username []byte
}

func (l *login) Next(response []byte) (challenge []byte, done bool, err error) {
	switch {
	case l.username != nil:
		return nil, true, l.check(string(l.username), string(response))
	case len(response) == 0:
		return []byte("Username:"), false, nil
	}
	l.username = response
	return []byte("Password:"), false, nil
}

func tlsConfig(host string) *tls.Config {
	get := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificateOf(host) }
	return &tls.Config{GetCertificate: get, SessionTicketsDisabled: true}
}

// certificateOf is valid under any clock skew. Its key is no secret, and protects nothing.
func certificateOf(host string) (*tls.Certificate, error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: backend.TrustedIssuer},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Unix(0, 0).AddDate(1000, 0, 0),
		DNSNames:     []string{host},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	}
	signed, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	return &tls.Certificate{Certificate: [][]byte{signed}, PrivateKey: key}, err
}
