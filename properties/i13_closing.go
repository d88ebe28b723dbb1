package properties

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// It fails only at its deadline, and then cancels the handlers. Unsubscribing also stops new work.
var closing = Property{
	ID: "I13", Name: "closing",
	Statement: "Close waits for running handlers, starts no new ones, and returns promptly " +
		"when they are done.",
	New: func() Checker {
		return &drained{asked: map[int]allowance{}, left: map[subscriber]time.Duration{}, done: map[int]time.Duration{}}
	},
}

type drained struct {
	closed []Claimer // processes and lives that have closed
	tasks  []live
	asked  map[int]allowance            // by process: what the last that closes was given; looked up only
	gaveUp []int                        // processes that are about to exit
	left   map[subscriber]time.Duration // when a process unsubscribed; looked up only
	done   map[int]time.Duration        // since when a process has nothing to do; looked up only
}

// lingering is how long closing may take when no handler runs.
const lingering = time.Second

// allowance is how long closing may take.
type allowance struct{ since, patience time.Duration }

// live is a task that has not ended.
type live struct {
	process, task int
	name          string
}

func (d *drained) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.TaskStarted:
		d.tasks = append(d.tasks, live{event.Process, event.Task, event.Data.(*journal.Task).Name})
	case journal.TaskEnded:
		d.tasks = slices.DeleteFunc(d.tasks, func(t live) bool { return t.task == event.Task })
	case journal.ProcessDied:
		d.tasks = slices.DeleteFunc(d.tasks, func(t live) bool { return t.process == event.Process })
		d.checkTold(s, event.Process)
		delete(d.asked, event.Process)
	case journal.ProcessClosing:
		if given, is := event.Data.(*journal.Pause); is {
			d.asked[event.Process] = allowance{event.Time, given.Span}
		} else if d.asked[event.Process].patience == 0 { // else it is asked again, and the first answer counts
			d.asked[event.Process] = allowance{since: event.Time}
		}
	case journal.Subscribed:
		given := event.Data.(*journal.Subscription)
		delete(d.left, subscriber{event.Process, given.Group, given.Topic})
		d.done[event.Process] = event.Time // Close is timed from its call, after which Subscribe fails
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		d.left[subscriber{event.Process, left.Group, left.Topic}] = event.Time
	case journal.ProcessClosed:
		if d.checkTime(s, event); slices.Contains(d.gaveUp, event.Process) {
			return
		}
		d.checkTasks(s, event)
		d.closed = append(d.closed, Claimer{Process: event.Process, Life: s.Life(event.Process)})
		for _, h := range s.Handlers {
			if !h.Ended && h.Process == event.Process {
				s.Violate("expected %s to wait for its handlers on Close; "+
					"saw the one for event %s still running",
					s.Journal.ProcessName(event.Process), h.EventID)
			}
		}
	case journal.HandlerEnded, journal.EngineOpened: // it can be opened after the process was told
		d.done[event.Process] = event.Time
	case journal.HandlerStarted:
		d.goesOn(s, event.Process, "a handler start")
		d.checkLeft(s, event.Process, event.Data.(*journal.Attempt))
	case journal.Issued:
		point := event.Data.(*journal.Command).Point
		if point == "redis.complete" { // a guard waits for an outcome that Redis has not taken yet
			d.done[event.Process] = event.Time
		}
		d.goesOn(s, event.Process, point)
	case journal.RunEnded:
		if s.Ended == sim.EndedCloseLimit && s.Now > s.LastFault { // else somebody may still wait for a server
			s.Violate("expected all processes to close in time; saw some still running")
		}
	}
}

// checkTime looks whether closing took the time that it was given, and failed only because of that.
func (d *drained) checkTime(s *State, event *journal.Event) {
	problem, given, who := event.Data.(*journal.Problem).Error, d.asked[event.Process], s.Journal.ProcessName(event.Process)
	took := event.Time - given.since
	slow := s.Forced > 0 || s.Struck(event.Process)
	switch {
	case problem == "" && given.patience > 0 && took > given.patience && !slow:
		s.Violate("expected %s to close within %v; saw it take %v", who, given.patience, took)
	case problem == "" && s.earliest(event.Time) > max(given.since, d.done[event.Process])+lingering && !slow:
		s.Violate("expected %s to close promptly after the request at %v; saw it idle since %v",
			who, given.since, d.done[event.Process])
	case problem == "":
	case given.patience == 0:
		s.Violate("expected %s to close without an error, as it had no deadline; saw %s",
			who, problem)
	case took < given.patience || !causeDeadline.in(problem):
		s.Violate("expected Close in %s to fail only at its deadline of %v; saw it fail after %v: %s",
			who, given.patience, took, problem)
	default:
		d.gaveUp = append(d.gaveUp, event.Process)
	}
}

// checkTold looks whether the handlers of a process that could not wait for them were told.
func (d *drained) checkTold(s *State, process int) {
	if !slices.Contains(d.gaveUp, process) {
		return
	}
	d.gaveUp = slices.DeleteFunc(d.gaveUp, func(other int) bool { return other == process })
	for _, h := range s.Handlers {
		if h.Process == process && h.Life == s.Life(process) && !h.Returned && !h.Cancelled {
			s.Violate("expected %s to cancel its handlers when Close timed out; "+
				"saw the one for event %s not cancelled",
				s.Journal.ProcessName(process), h.EventID)
		}
	}
}

// checkLeft looks whether a process takes work that it wants no more. One that stood still can have
// begun before.
func (d *drained) checkLeft(s *State, process int, started *journal.Attempt) {
	if _, thawed := s.thawed[process]; thawed || !s.punctual() {
		return
	}
	who := s.Journal.ProcessName(process)
	if at, left := d.left[subscriber{process, started.Group, started.Topic}]; left && at < s.Now {
		s.Violate("expected no new work after unsubscribing; "+
			"saw %s start event %s of topic %s, which it left at %v",
			who, started.Event, started.Topic, at)
	}
	if asked, closing := d.asked[process]; closing && asked.since < s.Now {
		s.Violate("expected no new work after Close; saw %s start event %s after the request at %v",
			who, started.Event, asked.since)
	}
}

func (d *drained) goesOn(s *State, process int, what string) {
	for _, closed := range d.closed {
		if closed.Process == process && closed.Life == s.Life(process) {
			s.Violate("expected no activity in %s after Close; saw %s",
				s.Journal.ProcessName(process), what)
		}
	}
}

// checkTasks looks whether the engine has left tasks behind, where the process has opened only one.
func (d *drained) checkTasks(s *State, event *journal.Event) {
	if event.Data.(*journal.Problem).Error != "" {
		return
	}
	opened := 0
	for _, engine := range s.Engines {
		if engine.Process == event.Process && engine.Life == s.Life(event.Process) {
			opened++
		}
	}
	for _, t := range d.tasks {
		if opened == 1 && t.process == event.Process && t.task != event.Task && t.name != "main" && t.name != "close" {
			s.Violate("expected no task in %s after Close; saw %q",
				s.Journal.ProcessName(event.Process), t.name)
		}
	}
}

func (d *drained) Finish(*State) {}
