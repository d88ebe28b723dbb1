package properties

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// That includes a handler's outcome that is discarded because its lease was lost.
var heard = Property{
	ID: "I18", Name: "heard",
	Statement: "No failure is silent: it is returned to the caller, or reported to OnError.",
	New:       func() Checker { return &unheard{reaped: map[string]bool{}, loops: map[int]bool{}} },
}

type unheard struct {
	failures []silence       // of commands for which no caller waits, and which nobody has reported yet
	asked    []silence       // of commands for a caller, which have not succeeded since
	waiting  []Claimer       // who waits for an answer
	outcomes []outcome       // of handlers, unless somebody has heard that they do not count
	reaped   map[string]bool // attempts that were taken from their worker; looked up only
	loops    map[int]bool    // tasks of the engine's own; looked up only
}

type silence struct {
	process, task int
	at            time.Duration
	point, answer string
	over          bool // the task has gone on
	due           bool // it must be reported before Close returns
}

// outcome is that of a handler that has returned.
type outcome struct {
	process, life int
	attempt       *journal.Attempt
	at            time.Duration
}

func (u *unheard) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.TaskStarted:
		name := event.Data.(*journal.Task).Name
		u.loops[event.Task] = name == "coordinator" || strings.HasPrefix(name, "worker-")
	case journal.Issued:
		point := event.Data.(*journal.Command).Point
		u.again(event.Task, point)
		if !s.exact() { // of real processes nobody sees which task sends a read once more
			u.forget(func(f silence) bool { return f.process == event.Process && f.point == point })
		}
		u.waiting = append(u.waiting, Claimer{Process: event.Process, Task: event.Task})
	case journal.Answered:
		if s.selfReported(event) {
			return
		}
		u.waiting = slices.DeleteFunc(u.waiting, func(c Claimer) bool { return c.Task == event.Task })
		u.answered(event, event.Data.(*journal.Reply))
	case journal.EngineOpened, journal.Subscribed, journal.Published:
		u.told(s, event)
	case journal.Wrote:
		if s.Attempt != nil && pointOf(event) == string(protocol.Reap) {
			u.reaped[s.Attempt.After.ID] = true
		}
	case journal.HandlerEnded:
		u.outcomes = append(u.outcomes, outcome{event.Process, s.Life(event.Process), event.Data.(*journal.Attempt), event.Time})
	case journal.ErrorReported:
		text := event.Data.(*journal.Problem).Error
		u.outcomes = slices.DeleteFunc(u.outcomes, func(o outcome) bool {
			return o.process == event.Process && (strings.Contains(text, string(protocol.AttemptSucceed)) || strings.Contains(text, string(protocol.AttemptFail)) ||
				strings.Contains(text, fmt.Sprintf("attempt %d of delivery %s: ", o.attempt.Number, o.attempt.Delivery)))
		})
		u.forget(func(f silence) bool { return f.process == event.Process && f.isIn(text) })
	case journal.ProcessClosing:
		u.closing(s, event.Process)
		u.checkOutcomes(s, event.Process)
	case journal.ProcessClosed: // which a process may do by itself
		u.check(s, event.Process)
		fallthrough
	case journal.ProcessDied:
		// what the dead leave behind would tell states of the world apart that are the same
		u.waiting = slices.DeleteFunc(u.waiting, func(c Claimer) bool { return c.Process == event.Process })
		u.asked = slices.DeleteFunc(u.asked, func(f silence) bool { return f.process == event.Process })
		u.forget(func(f silence) bool { return f.process == event.Process })
	}
}

// again forgets a failure if the task's next command is the same: the driver sends it once more.
func (u *unheard) again(task int, point string) {
	for i, f := range slices.Backward(u.failures) {
		if f.task == task {
			if f.point == point && !f.over {
				u.failures = slices.Delete(u.failures, i, i+1)
			} else {
				u.failures[i].over = true
			}
			return
		}
	}
}

func (u *unheard) answered(event *journal.Event, reply *journal.Reply) {
	failures := &u.failures
	if hasCaller(reply.Point) && !u.loops[event.Task] {
		failures = &u.asked
		*failures = slices.DeleteFunc(*failures, func(f silence) bool { return f.task == event.Task && f.point == reply.Point })
	} else if !inBackground(reply.Point) && !u.loops[event.Task] {
		return // not the engine's
	}
	// that something is there already is an answer, and so is that it is too late to make it
	isAnswer := causeDuplicateKey.in(reply.Error) || causeNamespaceExists.in(reply.Error) ||
		causeConversionFailure.in(reply.Error)
	if reply.Error != "" && !isAnswer {
		*failures = append(*failures, silence{process: event.Process, task: event.Task, at: event.Time, point: reply.Point, answer: reply.Error})
	}
}

// told looks at what a caller is told.
func (u *unheard) told(s *State, event *journal.Event) {
	publication, _ := event.Data.(*journal.Publication)
	well := publication == nil || publication.Error == ""
	u.asked = slices.DeleteFunc(u.asked, func(f silence) bool {
		if well && f.task == event.Task {
			s.Violate("expected an error in %s; saw success (%s) after %s failed: %s",
				s.Journal.ProcessName(event.Process), event.Kind, f.point, f.answer)
		}
		return f.task == event.Task
	})
}

func (u *unheard) forget(which func(silence) bool) { u.failures = slices.DeleteFunc(u.failures, which) }

// hasCaller tells whether somebody waits for the step, and gets its error. Whether indexes could be
// made is seen by what is there afterwards.
func hasCaller(point string) bool {
	part, _, _ := strings.Cut(point, ".")
	return part == "startup" && point != "startup.indexes.create" || part == "subscription" ||
		slices.Contains([]string{"event.publish", "event.verify", "event.stamps", "event.restamp"}, point)
}

// inBackground tells whether the step belongs to the engine's own loops.
func inBackground(point string) bool {
	part, _, _ := strings.Cut(point, ".")
	return point == "event.read" ||
		slices.Contains([]string{"discovery", "cursor", "delivery", "attempt", "order", "retention", "reap", "reconcile", "leftover", "stream"}, part)
}

// isIn tells whether a report is about the failure. It names the step, or what the step is for.
func (f silence) isIn(report string) bool {
	purpose := map[string]string{"stream.open": "change stream", "delivery.create": "materialization"}[f.point]
	return strings.Contains(report, f.point) || purpose != "" && strings.Contains(report, purpose)
}

// closing marks the failures that precede Close. Later ones may go unreported, and so may that of a
// task whose next command Close interrupts.
func (u *unheard) closing(s *State, process int) {
	u.asked = slices.DeleteFunc(u.asked, func(f silence) bool { return f.process == process })
	for i, f := range u.failures {
		interrupted := slices.Contains(u.waiting, Claimer{Process: process, Task: f.task})
		if f.process == process && s.latest(f.at) < s.Now && !interrupted {
			u.failures[i].due = true
		}
	}
}

func (u *unheard) check(s *State, process int) {
	for _, f := range u.failures {
		if f.process == process && f.due {
			s.Violate("expected a report that %s failed in %s at %v; saw none for: %s",
				f.point, s.Journal.ProcessName(process), f.at, f.answer)
		}
	}
}

// checkOutcomes looks at what a process that is told to close has had the time to record.
func (u *unheard) checkOutcomes(s *State, process int) {
	recorded := s.Now - 3*s.shortestLease(process)
	for _, o := range u.outcomes {
		if o.process != process || o.life != s.Life(process) || max(o.at, s.LastFault) >= recorded || s.Forced > 0 {
			continue
		}
		for _, attempt := range s.AttemptsOf(o.attempt.Delivery) {
			if attempt.Number == o.attempt.Number && u.reaped[attempt.ID] {
				s.Violate("expected a report that the outcome of attempt %d of delivery %s, returned in %s at %v, was discarded; "+
					"saw none",
					attempt.Number, attempt.DeliveryID, s.Journal.ProcessName(process), o.at)
			}
		}
	}
}

func (u *unheard) Finish(*State) {}
