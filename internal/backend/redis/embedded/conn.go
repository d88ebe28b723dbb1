package embedded

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

// conn implements resp.Conn.
type conn struct {
	server *Server
	client resp.Client
	id     int
	peer   *peer
	db     int
	resp3  bool
	login  []string // the last command that authenticated

	transaction
	subscriptions
	wait     *wait
	inScript bool
}

// Send implements resp.Conn.
func (c *conn) Send(command []string) {
	if timeout, blocks := resp.Timeout(command); blocks && !c.inMulti && !c.onlyListens() {
		c.block(command, timeout)
		return
	}
	reply := c.record(command)
	if c.client.Reply(reply.Encode(c.resp3)); c.peer.Closed() {
		c.Close()
		c.client.Drop()
	}
}

// Do implements resp.Conn.
func (c *conn) Do(command ...string) resp.Value {
	rejection, rejected := c.reject(command)
	switch {
	case rejected && command[0] == "EXEC" && c.inMulti:
		c.endTransaction()
		return resp.Errorf("EXECABORT Transaction discarded because of: %s", rejection.Text)
	case rejected:
		c.aborted = c.inMulti
		return rejection
	case c.inMulti && !slices.Contains([]string{"EXEC", "DISCARD", "MULTI", "WATCH", "QUIT"}, command[0]):
		c.queue = append(c.queue, command)
		return resp.Value{Kind: resp.Status, Text: "QUEUED"}
	}
	return c.call(command)
}

// probes are commands that managed servers lack too, so clients expect an error.
var probes = []string{"CONFIG", "MODULE", "DEBUG", "SENTINEL", "READONLY"}

// reject makes the checks that Redis makes before it runs or queues a command.
func (c *conn) reject(command []string) (rejection resp.Value, rejected bool) {
	name := command[0]
	switch {
	case slices.Contains(probes, name) && !c.server.handlers.IsRegisteredCommand(name):
		return resp.Errorf("ERR unknown command '%s'", name), true
	case handlers[name] == nil && !c.server.handlers.IsRegisteredCommand(name):
		if c.inScript {
			return c.refuse("a script calls %q, and it has no such command", name), true
		}
		return c.refuse("it has no command %s", strings.Trim(fmt.Sprintf("%.60q", name), `"`)), true
	case !specs[name].accepts(len(command)):
		return wrongArity(name), true
	case c.onlyListens() && !resp.Subscribes(command) && name != "PING" && name != "QUIT":
		return resp.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
			"are allowed in this context", strings.ToLower(name)), true
	case c.inScript, name == "HELLO", name == "AUTH", name == "QUIT", handlers[name] == nil && !c.inMulti:
		return rejection, false
	}
	// miniredis will not see the command now, so ask it whether RequireAuth or SetError applies.
	rejection = c.peer.do("ECHO", "")
	return rejection, rejection.Failed()
}

// lacking matches the errors by which miniredis says that it lacks something.
var lacking = regexp.MustCompile(`(?i)not supported|not implemented|unsupported|unknown subcommand`)

// call runs a command, at the top level or within a transaction or script. It does not block.
func (c *conn) call(command []string) (reply resp.Value) {
	c.dropStaleExtras(command)
	name := command[0]
	if expiresTooLate(command) {
		return c.refuse("it cannot keep a key for more than 200 years, as %s asks (is the unit right?)", name)
	} else if handle := handlers[name]; handle != nil {
		reply = handle(c, command)
	} else if reply = c.forward(command); reply.Failed() && lacking.MatchString(reply.Text) {
		return c.refuse("for %s it answers %q", name, reply.Text)
	}
	if shape := shapes[name]; shape != nil && !reply.Failed() {
		reply = shape(c, command, reply)
	}
	if spec, known := specs[name]; spec.writes || !known {
		c.noteWrite(command, reply)
	}
	return reply
}

// forward has miniredis run a command. Inside MULTI a blocking command returns at once.
func (c *conn) forward(command []string) resp.Value {
	c.peer.Resp3 = c.resp3 && shapes[command[0]] == nil
	if _, blocks := resp.Timeout(command); !blocks {
		return c.peer.do(command...)
	}
	c.peer.do("MULTI")
	queued, result := c.peer.do(command...), c.peer.do("EXEC")
	if len(result.Items) != 1 {
		return queued
	}
	if result.Items[0].Kind == resp.Null && (command[0] == "BLMOVE" || command[0] == "BRPOPLPUSH") {
		return resp.Nil
	}
	return result.Items[0]
}

// refuse ends the test, since any reply would be a guess.
func (c *conn) refuse(format string, args ...any) resp.Value {
	reason := fmt.Sprintf(format, args...)
	c.server.run.Fail(fmt.Errorf("the embedded Redis cannot run this test: %s. Use the real server: "+
		"simredis.Start, and Server.In in place of simredis.New", reason))
	return resp.Errorf("ERR not simulated: %s", reason)
}

func (c *conn) data() *miniredis.RedisDB { return c.server.Data.DB(c.db) }

// now is the server's clock, which a test may have set.
func (c *conn) now() time.Time {
	if clock := c.peer.do("TIME").Items; len(clock) == 2 {
		return time.Unix(clock[0].Int(), clock[1].Int()*1000)
	}
	return time.Now()
}

// Close implements resp.Conn.
func (c *conn) Close() {
	c.server.clients = slices.DeleteFunc(c.server.clients, func(other *conn) bool { return other == c })
	c.unblock()
	c.endTransaction()
	c.unsubscribeAll()
}
