package simsmtp

// The server as a store of the world.
//
// Under TLS only the server can tell what a client has written. So it gets each write at once, and
// its answer is held back until the request has passed the faults. Nobody can notice that, since
// only the end of a mail has an effect outside its connection. There the server waits.

import (
	"fmt"
	"strings"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// store implements backend.Store and backend.Saver.
type store struct{ *Server }

func (store) Settle() time.Time     { return time.Time{} }
func (store) Failover(faults.Fault) {}
func (store) Close()                {}

func (store) Save() (backend.Restore, error) { return func(backend.Store) error { return nil }, nil }

func (s store) Open(client backend.Client) backend.Session {
	c := &session{Client: client, server: s.Server, dialog: newDialog(s.Server)}
	s.world.Go(c.dialog.serve)
	client.Push(c.dialog.await().output)
	return c
}

// session implements backend.Session.
type session struct {
	backend.Client
	server *Server
	dialog *dialog
	// waiting counts the requests that the server has yet to finish. What follows them must wait
	// too.
	waiting int
}

func (c *session) Parse(data []byte) (backend.Request, int, error) {
	if c.waiting > 0 {
		input := string(data)
		return c.later(backend.Request{}, func() turn { return c.dialog.feed([]byte(input)) }), len(data), nil
	}
	t := c.dialog.feed(data)
	switch {
	case t.mail != nil:
		text := fmt.Sprintf("MAIL %q to %s", t.mail.Subject, strings.Join(t.mail.To, ", "))
		request := requestAt("smtp.send."+c.server.Host(), text)
		request.Op.Does = operation.Writes
		return c.later(request, func() turn { return t }), len(data), nil
	case t.closed:
		return c.answered(requestAt("smtp.quit", "QUIT"), t), len(data), nil
	case t.greeted:
		return c.answered(requestAt("smtp.hello", "EHLO"), t), len(data), nil
	}
	return c.answered(backend.Request{}, t), len(data), nil
}

func requestAt(point, text string) backend.Request {
	return backend.Request{Point: point, Text: text, Op: new(operation.At(point))}
}

const unavailable = "the server is unavailable"

// answered completes a request that the server has finished.
func (c *session) answered(request backend.Request, t turn) backend.Request {
	request.Run = func(refused bool) {
		reply := backend.Reply{Data: t.output, Text: "ok"}
		if refused {
			reply = backend.Reply{Error: unavailable}
		}
		c.Reply(reply)
		if refused || t.closed {
			c.Abort()
			c.Drop()
		}
	}
	return request
}

// later completes a request that the server works on when it arrives.
func (c *session) later(request backend.Request, begin func() turn) backend.Request {
	c.waiting++
	request.Run = func(refused bool) {
		c.ReplyLater(func() backend.Reply {
			defer func() { c.waiting-- }()
			t := begin()
			reply := backend.Reply{Data: t.output, Text: "accepted"}
			for t.mail != nil {
				reply.Error = c.server.receive(t.mail, request.Op, refused)
				t = c.dialog.decide(errorOf(reply.Error))
				reply.Data = append(reply.Data, t.output...)
			}
			reply.Last = t.closed
			return reply
		})
	}
	return request
}

func errorOf(reason string) error {
	if reason == "" {
		return nil
	}
	return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: reason}
}

// receive returns why the server does not take a mail, or "".
func (s *Server) receive(m *Mail, op *operation.Op, refused bool) (reason string) {
	if refused {
		return unavailable
	}
	var decision backend.Decision
	if s.host.Decide != nil {
		decision = s.host.Decide(m.effect(s.Host(), op))
	}
	defer time.Sleep(decision.Takes)
	if decision.Declined {
		return backend.Declined
	}
	s.mails = append(s.mails, *m)
	return ""
}

func (c *session) Hangup() { c.Abort() }
func (c *session) Abort()  { c.dialog.hangUp() }
