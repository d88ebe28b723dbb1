package crashtable

// The calls of a run so far, for a driver that has to know which of them has had an effect.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

type pendingCall struct {
	history.Call
	command *journal.Command
	task    int
}

// followCall keeps the calls that their servers have yet to finish.
func (r *Run) followCall(event *journal.Event, at Moment) {
	if command, ok := event.Data.(*journal.Command); ok {
		by := r.actorOf(event)
		if !faultspec.BackendOf(command.Point).Store().IsEmbedded { // a loop of those burdens no server
			r.countStreak(by, command.Point, at)
		}
		r.calling[by.Process] = true
		r.calledAt[by] = at.Time
		r.inFlight = append(r.inFlight, &pendingCall{history.Call{Actor: by, Point: command.Point, At: at}, command, event.Task})
		return
	}
	i := slices.IndexFunc(r.inFlight, func(c *pendingCall) bool { return c.task == event.Task })
	if i < 0 {
		return
	}
	call := r.inFlight[i]
	call.Answered = at.Time
	r.inFlight = slices.Delete(r.inFlight, i, i+1)
	if event.Kind == journal.Applied && (!faultspec.Relayed(call.Point) || call.command.Operation().MayChange()) {
		r.written = append(r.written[max(0, len(r.written)-maxWritten):], call)
	}
}

// maxWritten bounds the list of writes in a run whose driver never asks for it.
const maxWritten = 16

// Causes returns the workers' calls that may have changed something since the last call of Causes,
// the likeliest first. It reports false if no call of any process may have.
func (r *Run) Causes() (causes []*history.Call, changed bool) {
	var all []*pendingCall
	for _, call := range r.inFlight { // a host acts before its call ends
		if call.command.Operation().IsToHost() && r.Now-call.At.Time < time.Minute {
			all = append(all, call)
		}
	}
	slices.Reverse(r.written)
	all = append(all, r.written...)
	r.written = nil
	for _, call := range all {
		if r.Subject.isWorker(call.Process) && !slices.Contains(r.Subject.Helpers, call.command.Operation().Peer) {
			causes = append(causes, &call.Call)
		}
	}
	return causes, len(all) > 0
}

// Serve is Inspect for the handler of an outside host. It passes the call that the handler serves,
// or none for a request that has come over a connection of its own.
func (r *Run) Serve(read func(causes []*history.Call)) {
	task := r.ServedTask()
	r.serve(func(c *pendingCall) bool { return c.task == task && task != 0 }, read)
}

// ServeOp is Serve for a backend.Host, which knows the operation that it serves.
func (r *Run) ServeOp(op *operation.Op, read func(causes []*history.Call)) {
	r.serve(func(c *pendingCall) bool { return c.command.Op == op }, read)
}

func (r *Run) serve(isServed func(*pendingCall) bool, read func(causes []*history.Call)) {
	r.Inspect(func(Moment) {
		var causes []*history.Call
		if i := slices.IndexFunc(r.inFlight, isServed); i >= 0 {
			causes = append(causes, &r.inFlight[i].Call)
		}
		read(causes)
	})
}

// DelayReply makes the answer of an HTTP handler take time, in which its host serves other calls.
func (r *Run) DelayReply(delay time.Duration) {
	task := r.ServedTask()
	if task == 0 {
		time.Sleep(delay)
		return
	}
	r.Inspect(func(Moment) { r.world.DelayReply(task, delay) })
}

// writes implements history.Facts.Writes. It keeps what is past, since a checker asks at each tick.
func (r *Run) writes(until time.Duration) []Moment {
	all, isKnown := r.pastWrites[until]
	if !isKnown {
		all = slices.DeleteFunc(r.allWrites(), func(at Moment) bool { return at.Time > until })
	}
	if until < r.Now {
		r.pastWrites[until] = all
	}
	return all
}

// allWrites counts a write at its answer, since a call may block. One that has got none counts at
// the first fault, unless it was made later.
func (r *Run) allWrites() (all []Moment) {
	for _, d := range r.Deeds(r.Now) {
		if d.Of(faultspec.HTTP) || (d.Of(faultspec.Network) && d.Verb == "send") {
			return nil
		}
		at := d.answered
		if !at.IsSet() {
			at = Moment{Event: d.Event, Time: d.Time}
			if len(r.Faults) > 0 && r.Faults[0].From.Event > at.Event {
				at = r.Faults[0].From
			}
		}
		if d.IsDurable {
			all = append(all, at)
		}
	}
	return all
}
