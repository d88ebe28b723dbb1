package postgres

// Sessions that a failover has left read-only. The server itself decides what is a write, and
// answers it with SQLSTATE 25006, as a standby does.

import (
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Demote implements backend.Demoter.
func (c *session) Demote() { c.isDemoted = true }

// modeOfWriter matches a command that asks for a mode of transaction which no standby has.
var modeOfWriter = regexp.MustCompile(`(?i)^(?:begin|start\s+transaction|set\s+transaction)\b[^;]*?\b(serializable|read\s+write)\b`)

// refusalOfMode returns the message with which a standby refuses such a command, or "". A client
// that begins its transactions in that way never gets as far as 25006.
func (c *session) refusalOfMode(b *batch) string {
	if !c.isDemoted || c.status == 'E' || b.source == nil {
		return ""
	}
	switch match := modeOfWriter.FindStringSubmatch(b.source.text); {
	case match == nil:
		return ""
	case strings.EqualFold(match[1], "serializable"):
		return "cannot use serializable mode in a hot standby"
	}
	return "cannot set transaction read-write mode during recovery"
}

// keepReadOnly runs before each request, since RESET ALL would undo the setting.
func (c *session) keepReadOnly() {
	if !c.isDemoted || !c.synced || c.status == 'E' {
		return
	}
	setting := "set default_transaction_read_only = on"
	if c.status == 'T' {
		setting = "set transaction read only"
	}
	const name = "fencepost read-only" // a simple query would drop the client's unnamed statement
	request := encode(
		&pgproto3.Parse{Name: name, Query: setting},
		&pgproto3.Bind{PreparedStatement: name, DestinationPortal: name},
		&pgproto3.Execute{Portal: name},
		&pgproto3.Close{ObjectType: 'P', Name: name},
		&pgproto3.Close{ObjectType: 'S', Name: name},
		&pgproto3.Sync{},
	)
	c.store.server.setClock(time.Now())
	for _, m := range c.process.turn(request, 0) {
		if m[0] == 'A' || m[0] == 'S' { // a notification, or the report of the setting
			c.output = append(c.output, m)
		}
	}
}
