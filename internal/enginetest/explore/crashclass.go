package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// crashClass is what other processes can observe of a crash: the process, the time, and how many
// visible effects it had before. Crashes of one class are equivalent, so only one needs to run:
// between them the process has only read, and what it read dies with it.
type crashClass struct {
	process int
	at      time.Duration
	effects int
}

// crashPoint is a position around the command that was issued in a step.
type crashPoint struct {
	step     int
	point    string
	position faults.Position
}

// crashClasses returns the class of every crash point of a run. Pending faults count the visits to
// their points, so such a visit is a visible effect too.
func crashClasses(j *journal.Journal, pending []faults.Fault) map[crashPoint]crashClass {
	found := map[crashPoint]crashClass{}
	effects := make([]int, 1+len(j.Processes))
	type task struct{ process, number int }
	type command struct {
		step int
		*journal.Command
	}
	issued := map[task]command{}
	record := func(event *journal.Event, position faults.Position) {
		c := issued[task{event.Process, event.Task}]
		found[crashPoint{c.step, c.Point, position}] = crashClass{event.Process, event.Time, effects[event.Process]}
	}
	var applied *journal.Event
	for i := range j.Events {
		event := &j.Events[i]
		switch event.Kind {
		case journal.Resumed: // the writes of the applied command have been journaled by now
			if applied != nil {
				record(applied, faults.Unanswered)
				applied = nil
			}
		case journal.Issued:
			c := command{event.Step, event.Data.(*journal.Command)}
			issued[task{event.Process, event.Task}] = c
			drewID := c.Point == string(protocol.Publish) // which changes the IDs of the process's next life
			if drewID || slices.ContainsFunc(pending, func(f faults.Fault) bool { return f.Point == c.Point }) {
				effects[event.Process]++
			}
			record(event, faults.Before)
		case journal.Applied:
			if c := issued[task{event.Process, event.Task}]; mayChangeState(c.Command, event.Data.(*journal.Reply)) {
				effects[event.Process]++
			}
			applied = event
		case journal.Answered:
			record(event, faults.After)
		case journal.TaskStarted, journal.TaskEnded:
		case journal.FaultStruck: // the order of crashes decides the order of restarts
			for process := range effects {
				effects[process]++
			}
		default:
			effects[event.Process]++
		}
	}
	return found
}

// mayChangeState reports whether a command may have changed what other processes see. The journal
// does not show every change: it omits collections, indexes and a transaction's locks.
func mayChangeState(c *journal.Command, reply *journal.Reply) bool {
	switch kind := store.Kind(c.Name); {
	case reply.Point != c.Point: // the reply to an earlier, late command
		return true
	case kind == store.Insert, kind == store.Update, kind == store.FindAndModify, kind == store.Delete:
		return reply.Documents > 0
	default:
		return kind.Writes()
	}
}

// crashDedup detects equivalent crashes of a run. The zero value treats all as distinct.
type crashDedup struct {
	classes map[crashPoint]crashClass
	seen    map[crashClass]bool
}

// isDuplicate reports whether the crash is equivalent to one of an earlier call.
func (o *crashDedup) isDuplicate(w Window) bool {
	d, known := o.classes[crashPoint{w.Step, w.Point, w.Position}]
	if !known {
		return false
	}
	duplicate := o.seen[d]
	o.seen[d] = true
	return duplicate
}
