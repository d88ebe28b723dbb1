package redis

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// session implements backend.Session, and is the resp.Client of its connection.
type session struct {
	backend.Client
	store *Store
	conn  resp.Conn // nil until the first command

	command    []string      // the running one
	op         *operation.Op // of that
	repeats    bool          // it is a scan whose page is to come again
	db         int
	inMulti    bool
	isInScript bool // the running script has run a command
	loading    bool // a refusal at MULTI lasts for the whole transaction
	isDemoted  bool // see demoted.go
	invalid    bool // the client has violated the protocol, so the rest of its bytes is not read
}

func (c *session) Parse(data []byte) (backend.Request, int, error) {
	if c.invalid {
		return backend.Request{}, 0, nil
	}
	command, length, err := resp.ParseCommand(data)
	switch _, c.invalid = errors.AsType[resp.ProtocolError](err); {
	case c.invalid:
		return backend.Request{Text: "Redis closes the connection", Run: func(bool) { c.reject(err) }}, len(data), nil
	case len(command) == 0:
		return backend.Request{Run: func(bool) { c.Client.Reply(backend.Reply{}) }}, length, err
	}
	command[0] = strings.ToUpper(command[0])
	point := "redis." + strings.ToLower(command[0])
	op := operation.At(point)
	op.Access = accessOf(command)
	if resp.ScanCursor(command) > 0 {
		op.Does = operation.Reads | operation.Scans
	}
	request := backend.Request{Op: &op, Run: func(refused bool) {
		c.op = &op
		c.run(command, refused)
	}}
	if command[0] != "CLIENT" { // clients announce themselves with it, and ignore the result
		request.Point, request.Text = point, describeCommand(command)
	}
	return request, length, nil
}

func (c *session) reject(reason error) {
	reply := backend.Reply{Error: reason.Error()}
	if reason != resp.ErrHTTP {
		reply.Data = resp.Errorf("%v", reason).Encode(false)
	}
	c.Abort()
	c.Client.Reply(reply)
	c.Drop()
}

func (c *session) run(command []string, refused bool) {
	if c.conn == nil {
		if c.conn = c.store.server.Connect(c); c.store.resp3 {
			c.conn.Do("HELLO", "3")
		}
	}
	switch c.command = command; {
	case refused, c.loading && command[0] != "DISCARD":
		c.refuse()
	case resp.ScanCursor(command) > 0:
		c.scan()
	case c.isDemoted:
		c.runOnReplica()
	default:
		c.conn.Send(command)
	}
}

func (c *session) refuse() {
	const loading = "LOADING Redis is loading the dataset in memory"
	reply := resp.Errorf(loading)
	switch name := c.command[0]; {
	case c.inMulti && name == "EXEC":
		c.conn.Do("DISCARD")
		reply = resp.Errorf("EXECABORT Transaction discarded because of: " + loading)
	case name == "MULTI":
		// Redis accepts MULTI while loading, and refuses what follows.
		reply, c.loading = c.conn.Do(name), true
	case c.inMulti:
		c.conn.Do("GET") // a malformed command makes EXEC fail, as a refused one does
	}
	c.Reply(reply.Encode(false))
}

// Reply implements resp.Client.
func (c *session) Reply(data []byte) {
	if c.isDemoted {
		data = asReplica(data)
	}
	value, start, end := resp.CutReply(data)
	if end == 0 {
		value, _ = resp.Cut(data) // the confirmation of a subscription
	}
	if c.repeats {
		c.repeats, value = false, c.rewind(value)
		data = slices.Concat(data[:start], value.Encode(false), data[end:])
	}
	c.track(value)
	reply := describeReply(c.command, value)
	c.describeResult(reply.Text)
	reply.Data = data
	reply.Text += c.explainExpiry() + c.explainDurations(time.Now())
	c.Client.Reply(reply)
}

func (c *session) track(reply resp.Value) {
	switch ok := reply.Text == "OK"; c.command[0] {
	case "MULTI":
		c.inMulti = c.inMulti || ok
	case "EXEC":
		c.inMulti = false
	case "DISCARD":
		c.inMulti = c.inMulti && !ok
	case "RESET":
		c.inMulti, c.db = false, 0
	case "SELECT":
		if ok {
			c.db, _ = strconv.Atoi(c.command[1]) // the server has accepted it
		}
	}
	c.loading = c.loading && c.inMulti
}

// explainExpiry shows when the command's key expires, which may be a lease.
func (c *session) explainExpiry() string {
	key := 1
	if name := c.command[0]; strings.HasPrefix(name, "EVAL") || strings.HasPrefix(name, "FCALL") {
		key = 3
	} else if name == "CLIENT" || slices.Contains(sensitiveCommands, name) {
		return ""
	}
	if key < len(c.command) {
		if ttl := c.store.server.TTL(c.db, c.command[key]); ttl > 0 {
			return fmt.Sprintf(" (expires in %v)", c.noteLease(ttl.Round(time.Millisecond)))
		}
	}
	return ""
}

func (c *session) Hangup() { c.Abort() }

func (c *session) Abort() {
	if c.conn != nil {
		c.conn.Close()
	}
}

// IsNotification implements backend.Notifier, for the messages of Pub/Sub.
func (c *session) IsNotification(data []byte) bool {
	value, length := resp.Cut(data)
	return length == len(data) && len(value.Items) > 0 && strings.HasSuffix(value.Items[0].Text, "message")
}

// TCPTimers implements backend.Prober, for the default of the setting tcp-keepalive.
func (c *session) TCPTimers() backend.TCPTimers {
	return backend.TCPTimers{Idle: 300 * time.Second, Interval: 100 * time.Second, Probes: 3}
}
