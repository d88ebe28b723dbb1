package mysql

// Sessions that a failover has left read-only. The variable read_only would hit the new sessions
// too. So the old sessions get read-only transactions, whose error is replaced by a replica's.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

const inReadOnlyTransaction, optionPreventsStatement = 1792, 1290

// Demote implements backend.Demoter.
func (c *session) Demote() { c.isDemoted = true }

// keepReadOnly runs before each statement, since a client may reset its session. A transaction that
// is open stays as it is.
func (c *session) keepReadOnly() {
	if c.isDemoted {
		_, _ = c.conn.query("set session transaction read only") // it fails only with the server
	}
}

// asReplica takes the server's answer. An error is its last packet.
func (c *session) asReplica(answer []byte) []byte {
	if !c.isDemoted {
		return answer
	}
	last := 0
	for _, size := wire.Cut(answer); size > 0 && last+size < len(answer); _, size = wire.Cut(answer[last:]) {
		last += size
	}
	if _, err := wire.ParseResults(answer[last:]); !hasCode(err, inReadOnlyTransaction) {
		return answer
	}
	product := "MySQL"
	if c.store.server.isMariaDB {
		product = "MariaDB"
	}
	refusal := wire.Error{
		Code: optionPreventsStatement, State: "HY000",
		Message: "The " + product + " server is running with the --read-only option so it cannot execute this statement",
	}
	sequence := answer[last+3]
	return slices.Concat(answer[:last], refusal.Packet(sequence))
}
