package stores

// Relays a client of Redis. A request is a command, a script, or a whole MULTI.
//
// A blocking read waits in the relay, and is tried again whenever one of its keys changes. In the
// server, it would take its job within the publisher's request. So being woken is a step of the
// worker, and the read times out before its client does, however far the clock skips.

import (
	"bytes"
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

type redisClient struct {
	*link
	server *redisServer
	handle Handler
	// queued has the signatures of an open MULTI, beginning with its own.
	queued        []string
	hasSubscribed atomic.Bool
}

// sessionCommands change no record, and are no sign that a worker polls.
var sessionCommands = []string{"AUTH", "CLIENT", "COMMAND", "HELLO", "INFO", "PING", "SCRIPT", "SELECT", "UNWATCH", "WATCH"}

func (s *redisServer) Relay(client net.Conn, handle Handler) (err error) {
	c := &redisClient{server: s, handle: handle}
	c.link, err = openLink(client, s.socket(), s.clock, framing{
		request: commandLength, isUnasked: c.isPush, isLast: func([]byte) bool { return true },
		reply: func(data []byte) int { _, length := resp.Cut(data); return length },
	})
	if err != nil {
		return err
	}
	defer c.close()
	for request := range c.requests {
		command, _, err := resp.ParseCommand(request)
		if err != nil {
			return err
		}
		if len(command) > 0 && !c.serve(command) {
			break
		}
	}
	return nil
}

// commandLength takes all of a malformed command, which then ends the connection.
func commandLength(data []byte) int {
	_, length, err := resp.ParseCommand(data)
	if err != nil {
		return len(data)
	}
	return length
}

// isPush holds for a message of a channel, and for the answer to a subscription.
func (c *redisClient) isPush(message []byte) bool {
	if resp.Kind(message[0]) != resp.Array || !c.hasSubscribed.Load() {
		return resp.Kind(message[0]) == resp.Push
	}
	value, _ := resp.Cut(message)
	if len(value.Items) < 3 {
		return false
	}
	kind := value.Items[0].Text
	return strings.HasSuffix(kind, "message") || strings.HasSuffix(kind, "subscribe")
}

// serve reports whether the connection stays open.
func (c *redisClient) serve(command []string) bool {
	name := strings.ToUpper(command[0])
	command[0] = name
	c.server.kind.shareScript(command)
	timeout, blocks := resp.Timeout(command)
	switch {
	case resp.Subscribes(command):
		c.hasSubscribed.Store(true)
		c.pass(encode(command...))
		return true
	case name == "QUIT": // the server hangs up right after its reply
		c.pass(encode(command...))
		return true
	case name == "EXEC" && c.queued != nil:
		request := c.newRequest(strings.Join(c.queued, "; "), func() []byte { return c.exchange(encode(command...)) })
		request.refuse = func() {
			c.exchange(encode("DISCARD"))
			request.reply = []byte("-EXECABORT injected refusal\r\n")
		}
		c.queued = nil
		return c.handle(request) && c.answer(request.reply)
	case name == "DISCARD":
		c.queued = nil
	case name == "MULTI" || c.queued != nil:
		c.queued = together(c.queued, commandSignature(command))
	case blocks:
		return c.block(command, timeout)
	case !slices.Contains(sessionCommands, name):
		request := c.newRequest(commandSignature(command), func() []byte { return c.exchange(encode(command...)) })
		return c.handle(request) && c.answer(request.reply)
	}
	return c.answer(c.exchange(encode(command...)))
}

func (c *redisClient) newRequest(signature string, exchange func() []byte) *Request {
	r := &Request{Server: c.server, Signature: signature}
	r.refuse = func() { r.reply = []byte("-ERR injected refusal\r\n") }
	r.send = func(Yield) {
		r.reply = exchange()
		if problem, isError := bytes.CutPrefix(r.reply, []byte("-")); isError {
			r.Problem = string(bytes.TrimSpace(problem))
		}
	}
	return r
}

// shareScript notes the text of a script, or puts it in place of its checksum. A server that has
// run for a while knows each script, and a new one would turn a frozen worker's late call down.
func (k *redisKind) shareScript(command []string) {
	switch name := command[0]; {
	case len(command) < 3:
	case name == "EVAL" || name == "EVAL_RO":
		k.scripts.Store(checksumOf(command[1]), command[1])
	case strings.HasPrefix(name, "EVALSHA"):
		if text, ok := k.scripts.Load(strings.ToLower(command[1])); ok {
			command[0], command[1] = strings.Replace(name, "SHA", "", 1), text.(string)
		}
	}
}

func checksumOf(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }

// commandSignature is the same for a script and for its checksum.
func commandSignature(command []string) string {
	name, arguments := command[0], command[1:]
	if strings.HasPrefix(name, "EVAL") && len(arguments) > 1 {
		sum := strings.ToLower(arguments[0])
		if !strings.HasPrefix(name, "EVALSHA") {
			sum = checksumOf(arguments[0])
		}
		name = fmt.Sprintf("script %.6s", sum)
		if arguments[1] == "0" { // it has no key
			return signatureOf(name, arguments[2:])
		}
		arguments = arguments[2:]
	}
	if len(arguments) == 0 {
		return name
	}
	return signatureOf(name+" "+state.General(arguments[0]), arguments[1:])
}

// waiter is a blocking read that has found nothing.
type waiter struct {
	client  net.Conn
	command []string
	woken   chan struct{}
}

func (w *waiter) wakeFor(key string) {
	if !slices.Contains(w.command, key) {
		return
	}
	clock.ExpectAnswer(w.client)
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// block serves a blocking read, and reports whether the connection stays open.
func (c *redisClient) block(command []string, timeout time.Duration) bool {
	if timeout == 0 {
		timeout = 100 * 365 * 24 * time.Hour
	}
	deadline := c.clock.Now().Add(timeout)
	signature := commandSignature(command)
	c.pinStreamIDs(command)
	w := &waiter{client: c.client, command: command, woken: make(chan struct{}, 1)}
	defer c.server.watch(w)()
	for {
		var request *Request
		request = c.newRequest(signature, func() []byte {
			reply := c.try(command)
			value, _ := resp.Cut(reply)
			request.Waits = value.Kind == resp.Null
			return reply
		})
		if !c.handle(request) {
			return false
		}
		if !request.Waits {
			return c.answer(request.reply)
		}
		timedOut, expire := context.WithCancel(context.Background())
		stop := c.clock.AnswerAt(deadline, func() {
			_, _ = c.client.Write(request.reply) // the reader of the client sees a failure too
			expire()
		})
		if len(w.woken) == 0 {
			clock.ExpectSilence(c.client)
		}
		select {
		case <-w.woken:
		case <-c.gone:
		case <-timedOut.Done():
		}
		if !stop() {
			return true
		}
	}
}

// try runs a blocking read in a MULTI, where it returns at once. As in Redis, a client that has
// hung up takes nothing.
func (c *redisClient) try(command []string) []byte {
	if c.isGone() {
		return nil
	}
	c.exchange(encode("MULTI"))
	queued := c.exchange(encode(command...))
	results := c.exchange(encode("EXEC"))
	if bytes.HasPrefix(queued, []byte("-")) {
		return queued
	}
	return bytes.TrimPrefix(results, []byte("*1\r\n"))
}

// pinStreamIDs replaces each $ of XREAD, which would mean a later entry in each try.
func (c *redisClient) pinStreamIDs(command []string) {
	first := resp.StreamOption(command, "STREAMS")
	if command[0] != "XREAD" || first == 0 {
		return
	}
	count := (len(command) - first) / 2
	for i := first; i < first+count; i++ {
		if command[i+count] != "$" {
			continue
		}
		command[i+count] = "0-0"
		last, _ := resp.Cut(c.exchange(encode("XREVRANGE", command[i], "+", "-", "COUNT", "1")))
		if len(last.Items) > 0 {
			command[i+count] = last.Items[0].Items[0].Text
		}
	}
}

// watch wakes a waiter at each change of its keys, until stop is called.
func (s *redisServer) watch(w *waiter) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters[w] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiters, w)
	}
}
