package postgres

// Sessions that a failover has left read-only. The server itself decides what is a write, and
// answers it with SQLSTATE 25006, as a standby does.

import (
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Demote implements backend.Demoter.
func (c *session) Demote() { c.isDemoted = true }

// keepReadOnly runs before each request, since RESET ALL or BEGIN READ WRITE would undo a setting.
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
