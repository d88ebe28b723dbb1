package postgres

// What a request has touched, as preload/tables.c reports it.

import (
	"bytes"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// utilities begin the tags of the commands that change tables without the executor.
var utilities = []string{"TRUNCATE", "CREATE", "ALTER", "DROP", "REFRESH", "LOCK", "DO"}

func isUtility(m message) bool {
	if m[0] != 'C' {
		return false
	}
	verb, _, _ := strings.Cut(m.text(), " ")
	return slices.Contains(utilities, verb)
}

// describeAccess completes the operation of the running request.
func (c *session) describeAccess(reply backend.Reply) {
	const deadlockDetected = "40P01 "
	access := c.running.op.Access
	if access == nil { // the request was refused
		return
	}
	access.IsDeadlock = strings.HasPrefix(reply.Error, deadlockDetected)
	isComplete := !slices.ContainsFunc(c.output, isUtility)
	for entry := range bytes.SplitSeq(c.process.tables, []byte{0}) {
		switch {
		case len(entry) == 0:
		case entry[0] == '?':
			isComplete = false
		default:
			access.Add(string(entry[1:]), entry[0] == 'w')
		}
	}
	if isComplete {
		access.Complete()
	}
}
