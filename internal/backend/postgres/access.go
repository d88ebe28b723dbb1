package postgres

// What a request has touched, as preload/tables.c reports it.

import (
	"bytes"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// describeAccess completes the operation of the running request.
func (c *session) describeAccess(reply backend.Reply) {
	const deadlockDetected = "40P01 "
	access := c.running.op.Access
	if access == nil { // the request was refused
		return
	}
	access.IsDeadlock = strings.HasPrefix(reply.Error, deadlockDetected)
	isComplete := true
	for entry := range bytes.SplitSeq(c.process.tables, []byte{0}) {
		switch {
		case len(entry) == 0:
		case entry[0] == '?':
			isComplete = false
			c.running.op.Does &^= operation.Reads // a SELECT may have called a function that truncates
		default:
			access.Add(string(entry[1:]), entry[0] == 'w')
		}
	}
	if isComplete {
		access.Complete()
	}
}
