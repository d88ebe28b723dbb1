package crashtable

// The calls of a run so far, for a judge that has to know which of them has had an effect.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Call is a call that a process has made.
type Call struct {
	Actor
	At Moment
	// Answered is when its server has finished it, or 0.
	Answered time.Duration

	command *journal.Command
	task    int
	// served says that Run.Served has returned it.
	served bool
}

// followCall keeps the calls that their servers have yet to finish.
func (r *Run) followCall(event *journal.Event, by Actor) {
	if command, ok := event.Data.(*journal.Command); ok {
		r.calling[by.Process] = true
		r.inFlight = append(r.inFlight, &Call{Actor: by, At: Moment{r.read, event.Time}, command: command, task: event.Task})
		return
	}
	i := slices.IndexFunc(r.inFlight, func(c *Call) bool { return c.task == event.Task })
	if i < 0 {
		return
	}
	call := r.inFlight[i]
	call.Answered = event.Time
	r.inFlight = slices.Delete(r.inFlight, i, i+1)
	// PostgreSQL tells which of its statements commit a write.
	if op := call.command.Operation(); event.Kind == journal.Applied && (op.Backend != faultspec.Postgres || op.Has(operation.Commits)) {
		r.lastWrite = call
	}
}

// LastWrite returns the last call that may have changed a store. Before the first, it has no actor.
func (r *Run) LastWrite() *Call {
	r.follow()
	return r.lastWrite
}

// Served is called by the handler of an outside host, and returns the call that it serves.
func (r *Run) Served(point string) *Call {
	r.follow()
	// A host serves one call at a time, in order, except for those that a fault holds up.
	var oldest *Call
	for _, call := range r.inFlight {
		if call.command.Point != point || call.served {
			continue
		}
		if oldest == nil || (r.isHeldUp(oldest) && !r.isHeldUp(call)) {
			oldest = call
		}
	}
	if oldest == nil { // it has come over a connection of its own
		return r.lastWrite
	}
	oldest.served = true
	return oldest
}

func (r *Run) isHeldUp(c *Call) bool {
	now := r.Now().Time
	return slices.ContainsFunc(r.hits, func(h Hit) bool { return h.Actor == c.Actor && (h.Hangs || now < h.End || !r.IsAlive(c.Actor)) })
}
