package embedded

// Commands about the connection, including Pub/Sub.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

var connectionCommands = map[string]handler{
	"HELLO AUTH": (*conn).authenticate,
	"SELECT":     (*conn).selectDB,
	"CLIENT":     (*conn).clientCommand,
	"CLUSTER": func(*conn, []string) resp.Value {
		return resp.Errorf("ERR This instance has cluster support disabled")
	},
	"INFO": func(c *conn, command []string) resp.Value {
		return resp.Value{Kind: resp.Bulk, Text: c.server.info(command[1:])}
	},
	"PING": func(c *conn, command []string) resp.Value {
		if c.onlyListens() {
			return c.listener.do(command...)
		}
		return c.forward(command)
	},
}

func (c *conn) authenticate(command []string) resp.Value {
	if len(command) == 1 {
		command = []string{"HELLO", map[bool]string{false: "2", true: "3"}[c.resp3]}
	}
	reply := c.forward(command)
	if !reply.Failed() && (command[0] == "AUTH" || hasOption(command, "AUTH")) {
		c.login = command
	}
	c.resp3 = c.peer.Resp3
	return reply
}

func (c *conn) selectDB(command []string) resp.Value {
	db, valid := parseInt(command[1])
	if !valid {
		return errInteger
	} else if db < 0 || db >= databases {
		return errNoDB
	}
	c.use(int(db))
	return resp.OK
}

func (c *conn) use(db int) {
	c.db = db
	c.peer.do("SELECT", strconv.Itoa(db))
}

func (c *conn) clientCommand(command []string) resp.Value {
	switch name := strings.ToUpper(command[1]); name {
	case "ID":
		return resp.Int(c.id)
	case "NO-EVICT":
		return resp.OK
	case "TRACKING", "CACHING", "TRACKINGINFO", "GETREDIR":
		return c.refuse("it has no client-side caching (CLIENT %s), which rueidis uses unless DisableCache is set", name)
	case "KILL", "LIST", "INFO", "PAUSE", "UNPAUSE", "UNBLOCK", "REPLY":
		return c.refuse("it has no command CLIENT %s", name)
	}
	return c.forward(command) // what clients try with newer servers fails, as on Redis 7.0
}

// subscriptions use a peer of their own, since miniredis lets a subscriber run no other command.
type subscriptions struct {
	listener *peer
	channels int64 // and patterns
}

// onlyListens reports whether the connection is limited to Pub/Sub, as in RESP2.
func (c *conn) onlyListens() bool { return c.channels > 0 && !c.resp3 }

func isKeyspaceChannel(name string) bool {
	return slices.ContainsFunc([]string{"__keyspace@", "__keyevent@", "__key*"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func (c *conn) subscribe(command []string) resp.Value {
	if slices.ContainsFunc(command, isKeyspaceChannel) {
		return c.refuse("it sends no keyspace notifications")
	}
	if c.listener == nil {
		if c.listener = c.server.newPeer(c.client.Push); c.login != nil {
			c.listener.do(c.login...)
		}
	}
	c.listener.Resp3 = c.resp3
	output := c.listener.dispatch(command)
	for rest := output; len(rest) > 0; {
		confirmation, length := resp.Cut(rest)
		if rest = rest[max(1, length):]; len(confirmation.Items) == 3 && confirmation.Items[2].Kind == resp.Integer {
			c.channels = confirmation.Items[2].Int()
		}
	}
	return resp.Value{Kind: resp.Raw, Text: string(output)}
}

func (c *conn) unsubscribeAll() {
	if c.channels > 0 {
		c.channels = 0
		c.listener.do("UNSUBSCRIBE")
		c.listener.do("PUNSUBSCRIBE")
	}
}
