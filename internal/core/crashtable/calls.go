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
		r.calledAt[by] = event.Time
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
		r.written = append(r.written[max(0, len(r.written)-maxWritten):], call)
	}
}

// maxWritten bounds Run.written in a run whose judge never asks for it.
const maxWritten = 16

// Causes returns the workers' calls that may have changed something since the last call of Causes,
// the likeliest first. It reports false if no call of any process may have.
func (r *Run) Causes() (causes []*Call, changed bool) {
	r.follow()
	var atHosts []*Call // a host acts before its call ends
	for _, call := range r.inFlight {
		if call.command.Operation().Backend == faultspec.HTTP && r.Now().Time-call.At.Time < time.Minute {
			atHosts = append(atHosts, call)
		}
	}
	slices.Reverse(r.written)
	all := append(atHosts, r.written...)
	r.written = nil
	changed = len(all) > 0
	return slices.DeleteFunc(all, func(c *Call) bool {
		return !slices.Contains(r.Workers, c.Process) || slices.Contains(r.Helpers, c.command.Operation().Peer)
	}), changed
}

// Served is called by the handler of an outside host, and returns the call that it serves. It
// returns none for a request that has come over a connection of its own.
func (r *Run) Served(point string) []*Call {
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
	if oldest == nil {
		return nil
	}
	oldest.served = true
	return []*Call{oldest}
}

func (r *Run) isHeldUp(c *Call) bool {
	now := r.Now().Time
	return slices.ContainsFunc(r.hits, func(h Hit) bool { return h.Actor == c.Actor && (h.Hangs || now < h.End || !r.IsAlive(c.Actor)) })
}
