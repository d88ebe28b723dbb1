package postgres

// The first packet of a connection: a startup message, a cancel request or a request to encrypt.

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

const (
	protocol30    = 3 << 16
	cancelRequest = 80877102
	sslRequest    = 80877103
	gssRequest    = 80877104

	tlsHandshake = "\x16\x03" // the start of a TLS connection
)

func (c *session) parseStartup(data []byte) (request backend.Request, size int, err error) {
	const minSize, maxSize = 8, 10000
	if len(data) < 4 {
		return request, 0, nil
	}
	switch size = int(binary.BigEndian.Uint32(data)); {
	case string(data[:2]) == tlsHandshake: // valid since PostgreSQL 17
		return request, 0, errors.New("a PostgreSQL client uses TLS, which is not simulated: connect with sslmode=disable")
	case size < minSize, size > maxSize:
		return c.closing("", "invalid length of startup packet"), len(data), nil
	case len(data) < size:
		return request, 0, nil
	}
	code := binary.BigEndian.Uint32(data[4:])
	parameters, valid := startupParameters(data[minSize:size])
	switch {
	case code == sslRequest, code == gssRequest:
		if code == sslRequest {
			c.store.refusals.declinedTLS++
		}
		request.Text = "request encryption"
		request.Run = func(bool) {
			c.client.Reply(backend.Reply{Data: []byte("N"), Error: "not simulated: use sslmode=disable"})
		}
	case code == cancelRequest && size < 16: // pgx sends one if a handshake fails before it has a key
		request = c.closing("", "cancel request without a key")
	case code == cancelRequest:
		request.Point, request.Text = "postgres.cancel", "cancel request"
		request.Run = func(refused bool) { c.cancel(binary.BigEndian.Uint32(data[8:]), refused) }
	case code>>16 != protocol30>>16:
		request = c.closing("0A000", fmt.Sprintf("unsupported frontend protocol %d.%d", code>>16, code&0xffff))
	case !valid:
		request = c.closing(protocolViolation, "invalid startup packet layout")
	case parameters["replication"] != "":
		err = errors.New("PostgreSQL's replication protocol is not simulated: poll a table, or use LISTEN")
	default:
		c.store.refusals.noteLogin(c.id)
		c.started, request.Point, request.Text = true, "postgres.connect", "connect"
		request.Run = func(refused bool) { c.connect(code, parameters, refused) }
	}
	return request, size, err
}

// startupParameters parses pairs of strings. Older versions of pgproto3 reject protocol 3.2.
func startupParameters(data []byte) (parameters map[string]string, valid bool) {
	words := strings.Split(string(data), "\x00")
	parameters = map[string]string{}
	for ; len(words) > 2; words = words[2:] {
		parameters[words[0]] = words[1]
	}
	return parameters, slices.Equal(words, []string{"", ""})
}

func (c *session) cancel(id uint32, refused bool) {
	c.client.Reply(replyOf(nil))
	c.client.Drop()
	sessions := c.store.sessions
	if i := slices.IndexFunc(sessions, func(other *session) bool { return other.id == id }); i >= 0 && !refused {
		sessions[i].turn(nil, syscall.SIGINT)
	}
}

// connect accepts any password. An unknown user connects as the superuser.
func (c *session) connect(version uint32, parameters map[string]string, refused bool) {
	s := c.store
	if refused {
		c.reject(errorMessage("FATAL", "57P03", "the database system is starting up"))
		return
	}
	asked := cmp.Or(parameters["database"], parameters["user"])
	if asked == s.cluster.main && !s.refusals.isOwn(c.id) {
		s.databases.isMainNamed = true
	}
	name, isLocked := s.openDatabase(asked)
	parameters["database"] = name
	if isLocked {
		c.login = func() { c.connect(version, parameters, false) }
		s.databases.waiting = append(s.databases.waiting, c)
		return
	}
	if !slices.Contains(s.cluster.roles, parameters["user"]) {
		parameters["user"] = "postgres"
	}
	var p *process
	s.server.setClock(time.Now())
	// Whether a spare backend exists depends on earlier runs, so taking one must not consume this
	// run's random numbers.
	if hooks.Runtime.Outside(func() { p = s.server.take(parameters) }); p.exited {
		c.reject(p.greeting...)
		return
	}
	// Keep full precision: two sessions with the same seed would generate the same UUIDs.
	c.random = rand.New(rand.NewPCG(s.world.Seed(), uint64(s.ordinal)<<32|uint64(c.id)))
	p.query(fmt.Sprintf("select setseed(%g)", c.random.Float64()))
	c.process, c.synced, s.sessions = p, true, append(s.sessions, c)
	var greeting []message
	if version != protocol30 {
		greeting = append(greeting, newMessage('v', 0, 0)) // NegotiateProtocolVersion: 3.0, no options
	}
	for _, m := range p.greeting {
		if m[0] == 'K' {
			s.ids[binary.BigEndian.Uint32(m.body())] = c.id
			m = newMessage('K', c.id, binary.BigEndian.Uint32([]byte("none")))
		}
		greeting = append(greeting, m)
	}
	c.client.Reply(replyOf(greeting))
}

const protocolViolation = "08P01"

// closing is the request for bytes that the server answers by closing the connection. The reason
// is in the timeline. As with the real server, the client hears it only if it has an error code.
func (c *session) closing(code, reason string) backend.Request {
	return backend.Request{Text: "PostgreSQL closes the connection", Run: func(bool) {
		reply := backend.Reply{Error: reason}
		if code != "" {
			reply.Data = errorMessage("FATAL", code, reason)
		}
		c.Abort()
		c.client.Reply(reply)
		c.client.Drop()
	}}
}

func (c *session) reject(reason ...message) {
	c.client.Reply(replyOf(reason))
	c.client.Drop()
}
