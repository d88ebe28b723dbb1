package journal

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Data is the payload of an event. Each [Kind] has one payload type, or none. It is immutable, and
// so are the documents in it.
type Data interface {
	AppendFields(line []byte) []byte // as in AppendLine
}

// Advance is how far the clock moved, and how many tasks were ready when it did.
type Advance struct {
	Span  time.Duration
	Ready int
	// Stalled names the processes of those tasks, if the clock has moved. A run of real processes
	// names none.
	Stalled []string `json:",omitempty"`
}

// Task is a coroutine of a process.
type Task struct{ Name string }

// Problem is an error, or empty if there was none.
type Problem struct{ Error string }

// Start is the wall clock at the start of the run, in Unix milliseconds. Slack is the uncertainty
// of the journal's times in a run of real processes.
type Start struct {
	Clock int64
	Slack time.Duration
}

// End says why something ended.
type End struct {
	Reason string
	// Unhandled says that a program has died of SIGTERM, for which it had no handler.
	Unhandled bool `json:",omitempty"`
}

// Life is one incarnation of a process, counted from 1.
type Life struct {
	Number int
	// InShutdown says that the process restarts when the run is already shutting down.
	InShutdown bool
}

// Pause is for how long a process is frozen.
type Pause struct{ Span time.Duration }

// Command is a database operation that a task issues.
type Command struct {
	Point      string // its injection point
	Name       string
	Collection string
	// Detail is for timelines only. It may differ between equal runs, as temporary paths do.
	Detail string `json:",omitempty"`
	// Op is for the search. It is nil if the point says all that is known, as in a saved run.
	Op *operation.Op `json:"-"`
}

// Operation returns what the command does.
func (c *Command) Operation() operation.Op {
	if c.Op == nil {
		return operation.At(c.Point)
	}
	return *c.Op
}

// Reply is the outcome of a command, at the server or at the caller.
type Reply struct {
	Point     string
	Documents int64 // read or matched; the caller's reply has none
	Error     string
}

// Script is a script that Redis has run.
type Script struct {
	Point, Name, Key string
	Arguments, Reply []string
	Error            string
}

// Notification is a change that a change stream delivered.
type Notification struct{ Key string } // of the document

// Obstacle is a fault injected into a notification.
type Obstacle struct {
	Key   string // of the document
	Fault faults.Fault
}

// Fault is a planned fault that was injected.
type Fault struct{ faults.Fault }

// Member is a replica set member, numbered from 1, and how many of its writes were rolled back.
type Member struct{ Number, Undone int }

// Remark is a note that user code adds to the journal.
type Remark struct {
	Text   string
	Detail string `json:",omitempty"` // as that of a Command
}
