package stores

// Relays a client of PostgreSQL. A request is all that it sends up to a point at which a
// transaction can commit: a simple query, a Sync, or the end of a COPY.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// The first bytes of the messages that the relay looks at.
const (
	queryType, parseType, bindType, syncType, flushType = 'Q', 'P', 'B', 'S', 'H'
	copyDoneType, copyFailType, passwordType, endType   = 'c', 'f', 'p', 'X'

	readyType, copyInType, errorType, completeType, backendType = 'Z', 'G', 'E', 'C', 'K'
)

// headerLength is that of a message's type and its length.
const headerLength = 5

type postgresClient struct {
	*link
	server  *postgresServer
	handle  Handler
	backend uint32
	// statements has the general form of each prepared one, by its name.
	statements map[string]string
	// unsent has the messages of the next request, and signatures those of its transaction so far.
	unsent     []byte
	signatures []string
	// isSimple says that the last request was a simple query, and isOpen that it has left a
	// transaction or a COPY open.
	isSimple, isOpen bool
}

func (s *postgresServer) Relay(client net.Conn, handle Handler) (err error) {
	c := &postgresClient{server: s, handle: handle, statements: map[string]string{}}
	c.link, err = openLink(client, s.socket(), s.clock, framing{
		request: messageLength, reply: messageLength, isUnasked: func([]byte) bool { return false },
		isLast: func(message []byte) bool { return message[0] == readyType || message[0] == copyInType },
	})
	if err != nil {
		return err
	}
	defer c.close()
	for message := range c.requests {
		var isOpen bool
		if message[0] == 0 {
			isOpen, err = c.greet(message)
		} else {
			isOpen = c.serve(message)
		}
		if !isOpen {
			break
		}
	}
	return err
}

// messageLength also takes the first message of a client, which has no type.
func messageLength(data []byte) int {
	if len(data) < headerLength {
		return 0
	}
	length := 1 + int(binary.BigEndian.Uint32(data[1:]))
	if data[0] == 0 {
		length = int(binary.BigEndian.Uint32(data))
	}
	if len(data) < length {
		return 0
	}
	return max(length, headerLength)
}

func eachReply(reply []byte, visit func(kind byte, body []byte)) {
	for n := messageLength(reply); n > 0; n = messageLength(reply) {
		visit(reply[0], reply[headerLength:n])
		reply = reply[n:]
	}
}

// greet declines encryption, and passes a start-up or a cancellation on.
func (c *postgresClient) greet(message []byte) (isOpen bool, err error) {
	first, _ := pgproto3.NewBackend(bytes.NewReader(message), nil).ReceiveStartupMessage() // the server judges it too
	switch first := first.(type) {
	case *pgproto3.SSLRequest, *pgproto3.GSSEncRequest:
		return c.answer([]byte("N")), nil
	case *pgproto3.StartupMessage:
		if name := cmp.Or(first.Parameters["database"], first.Parameters["user"]); name != postgresName {
			return false, fmt.Errorf("it asks PostgreSQL for the database %q, but must use the one in its connection string", name)
		}
		if user := first.Parameters["user"]; user != postgresName {
			return false, fmt.Errorf("it connects to PostgreSQL as %q, but must be the user in its connection string", user)
		}
		reply := c.exchange(message)
		eachReply(reply, func(kind byte, body []byte) {
			if kind == backendType {
				c.backend = binary.BigEndian.Uint32(body)
			}
		})
		return c.answer(reply), nil
	}
	c.pass(message)
	return true, nil
}

// serve reports whether the connection stays open.
func (c *postgresClient) serve(message []byte) bool {
	kind, body := message[0], message[headerLength:]
	c.unsent = append(c.unsent, message...)
	var parse pgproto3.Parse
	var bind pgproto3.Bind
	switch {
	case kind == parseType && parse.Decode(body) == nil:
		c.statements[parse.Name] = generalSQL(parse.Query)
	case kind == bindType && bind.Decode(body) == nil:
		var arguments []string
		for _, parameter := range bind.Parameters {
			arguments = append(arguments, string(parameter))
		}
		c.signatures = together(c.signatures, signatureOf(c.statements[bind.PreparedStatement], arguments))
	case kind == queryType:
		c.signatures = together(c.signatures, generalSQL(strings.TrimSuffix(string(body), "\x00")))
		c.isSimple = true
		return c.submit()
	case kind == syncType:
		c.isSimple = false
		return c.submit()
	case (kind == copyDoneType || kind == copyFailType) && c.isSimple:
		return c.submit()
	case kind == flushType || kind == passwordType || kind == endType:
		c.pass(c.unsent)
		c.unsent = nil
	}
	return true
}

// generalSQL returns the first word of a statement, and a digest without its numbers and IDs.
func generalSQL(text string) string {
	words := strings.Fields(text)
	if len(words) == 0 {
		return ""
	}
	for i, word := range words {
		if strings.ContainsAny(word, "0123456789'") { // any other is a keyword or a name
			words[i] = state.General(word)
		}
	}
	return state.General(words[0]) + " " + digest(strings.Join(words, " "))
}

// refusal fails as a statement would.
const refusal = `do $$ begin raise insufficient_privilege using message = 'injected refusal'; end $$`

// submit runs the unsent request, and reports whether the connection stays open.
func (c *postgresClient) submit() bool {
	messages := c.unsent
	c.unsent = nil
	r := &Request{Server: c.server, Signature: strings.Join(c.signatures, "; "), MayHoldLocks: c.isOpen}
	r.send = func(yield Yield) { c.takeReply(r, c.await(messages, yield)) }
	r.refuse = func() { // a commit that fails has ended its transaction
		if c.isOpen {
			c.exchange(queryOf("rollback"))
		}
		c.takeReply(r, c.exchange(queryOf(refusal)))
	}
	if r.Signature == "" { // it only prepares a statement
		c.ask(messages)
		c.takeReply(r, <-c.replies)
	} else if !c.handle(r) {
		return false
	}
	return c.answer(r.reply)
}

func queryOf(text string) []byte {
	encoded, _ := (&pgproto3.Query{String: text}).Encode(nil) // it is short
	return encoded
}

// await returns the reply to a request. It yields once that waits for a lock.
func (c *postgresClient) await(messages []byte, yield Yield) (reply []byte) {
	const patience = 20 * time.Millisecond
	c.ask(messages)
	for {
		select {
		case reply = <-c.replies:
			return reply
		case <-time.After(patience):
		}
		if c.server.isWaiting(c.backend) {
			yield(func() { reply = <-c.replies })
			return reply
		}
	}
}

func (c *postgresClient) takeReply(r *Request, reply []byte) {
	r.reply = reply
	eachReply(reply, func(kind byte, body []byte) {
		var problem pgproto3.ErrorResponse
		switch {
		case kind == errorType && problem.Decode(body) == nil:
			r.Problem = problem.Message
		case kind == completeType:
			r.Waits = r.Waits || string(body) == "LISTEN\x00"
		case kind == readyType:
			c.isOpen = string(body) != "I"
		case kind == copyInType:
			c.isOpen = true
		}
	})
	r.IsUncommitted = c.isOpen
	if !c.isOpen {
		c.signatures = nil
	}
}
