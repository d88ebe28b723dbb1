package redis

// Connections that a failover has left on a read-only replica. One server stands for both the
// replica and the new primary, so the session refuses the writes.

import (
	"bytes"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

const readOnly = "READONLY You can't write against a read only replica."

// Demote implements backend.Demoter.
func (c *session) Demote() { c.isDemoted = true }

// runOnReplica lets a script run up to its first write, as a replica does.
func (c *session) runOnReplica() {
	name := c.command[0]
	switch u, _ := usageOf(c.command); {
	case name == "EVAL", name == "EVALSHA", name == "FCALL":
		c.conn.Send(slices.Concat([]string{name + "_RO"}, c.command[1:]))
	case u.writes:
		if c.inMulti {
			c.conn.Do("GET") // a malformed command makes EXEC fail, as a refused one does
		}
		c.Reply(resp.Errorf(readOnly).Encode(false))
	default:
		c.conn.Send(c.command)
	}
}

// ofReadOnlyScripts has the errors of EVAL_RO and FCALL_RO for a write.
var ofReadOnlyScripts = []string{
	"-ERR Write commands are not allowed from read-only scripts.",
	"-ERR Can not execute a script with write flag using *_ro command.",
}

// asReplica also replaces an error within the reply to EXEC.
func asReplica(reply []byte) []byte {
	for _, refusal := range ofReadOnlyScripts {
		reply = bytes.ReplaceAll(reply, []byte(refusal), []byte("-"+readOnly))
	}
	return reply
}
