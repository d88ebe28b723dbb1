// Package simsmtp adds a mail server to a world of package simtest.
//
//	mail := simsmtp.New(w, simsmtp.Options{Addr: "mail.example:587"})
//	w.Go("shop", func(context.Context, *simtest.Process) error {
//		auth := smtp.PlainAuth("", "shop", "password", mail.Host())
//		return smtp.SendMail(mail.Addr(), auth, from, to, message)
//	})
//
// The server offers STARTTLS with a certificate that every process trusts, and the logins PLAIN and
// LOGIN. On port 465 a connection begins with TLS.
//
// The injection points are smtp.hello, smtp.send.HOST and smtp.quit. The second is the end of a
// mail's data, at which the server takes the mail. So a mail can be lost, be refused with the code
// 451, or arrive although its sender gets an error.
//
// In package servicetest the server is an outside host: each mail is part of the outcome, and some
// runs decline one. For CheckEndpoint, name the server's host in Endpoint.Host.
//
// The package needs the deterministic runtime; see simtest.Main. It is a module of its own, so that
// only its users depend on go-smtp. Keep it at the same commit as Fencepost.
//
// # Limits
//
// The server accepts every sender and recipient, and closes no idle connection. Mails that it gets
// in simtest.Options.Prepare are not carried over.
package simsmtp

import (
	"cmp"
	"net"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Options configures [New].
type Options struct {
	// Addr is the host and port in the simulated network. Default mail.invalid:587.
	Addr string
	// If Username or Password is set, a client must log in with both. Otherwise it may use any
	// login, or none.
	Username, Password string
}

// Server is the mail server of one run.
type Server struct {
	world   backend.World
	options Options
	host    backend.Host
	port    string
	mails   []Mail
}

// New adds a server. Call it in the function that builds the world.
func New(w *simtest.World, options Options) *Server {
	s := &Server{world: w.Stores(), options: options}
	address := cmp.Or(options.Addr, "mail.invalid:587")
	s.world.Attach(store{s}, backend.Config{Address: address})
	simos.Reserve(address)
	s.host.Name, s.port, _ = net.SplitHostPort(address) // Attach has checked it
	s.host.Replay = func(mail any) { s.mails = append(s.mails, mail.(Mail)) }
	s.world.AddHost(&s.host)
	return s
}

// Addr returns the address that processes dial.
func (s *Server) Addr() string { return net.JoinHostPort(s.host.Name, s.port) }

// Host returns the host of Addr.
func (s *Server) Host() string { return s.host.Name }

// Port returns the port of Addr.
func (s *Server) Port() string { return s.port }

// Mails returns those that the server has accepted, in order. Checks may call it.
func (s *Server) Mails() []Mail { return slices.Clone(s.mails) }
