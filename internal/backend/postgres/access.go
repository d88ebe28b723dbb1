package postgres

// What a request has touched, as preload/tables.c reports it.

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// The modes of an entry, other than a read.
const (
	modeWrite      = 'w'
	modeIncomplete = '?'
)

// entries yields the mode and the name of each table in a list.
func entries(list []byte) iter.Seq2[byte, string] {
	return func(yield func(byte, string) bool) {
		for entry := range bytes.SplitSeq(list, []byte{0}) {
			if len(entry) > 0 && !yield(entry[0], string(entry[1:])) {
				return
			}
		}
	}
}

// writtenTables has the tables that a run may have changed, whether or not it has committed that.
type writtenTables struct {
	names        []string
	isIncomplete bool
}

func (w *writtenTables) add(list []byte) {
	for mode, name := range entries(list) {
		if mode == modeIncomplete {
			w.isIncomplete = true
		} else if mode == modeWrite && !slices.Contains(w.names, name) {
			w.names = append(w.names, name)
		}
	}
}

// sql returns the argument of information_schema.fencepost_reset.
func (w *writtenTables) sql() string {
	if w.isIncomplete {
		return "null"
	}
	var literals []string
	for _, name := range w.names {
		literals = append(literals, literal(name))
	}
	return "array[" + strings.Join(literals, ", ") + "]::name[]"
}

// describeAccess completes the operation of the running request.
func (c *session) describeAccess(reply backend.Reply) {
	const deadlockDetected = "40P01 "
	access := c.running.op.Access
	if access == nil { // the request was refused
		return
	}
	access.IsDeadlock = strings.HasPrefix(reply.Error, deadlockDetected)
	isComplete := true
	for mode, name := range entries(c.process.tables) {
		if mode == modeIncomplete {
			isComplete = false
			c.running.op.Does &^= operation.Reads // a SELECT may have called a function that truncates
		} else {
			access.Add(name, mode == modeWrite)
		}
	}
	if isComplete {
		access.Complete()
	}
}
