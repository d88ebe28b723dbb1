package invariant

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Each engine is judged from its own Close: a process closes its engines in turn, and a later one
// works until then. Close fails only at its deadline. It then cancels the handlers, and within a
// grace period frees the leases of those that return. Unsubscribing also stops new work.
// Promptness counts from the end of the process's own work: its handlers, and the commands that the
// database has kept waiting, as it does for the locks of another process's transaction.
var closing = Property{
	ID: "I13", Name: "closing",
	Statement: "Close waits for running handlers, starts no new ones, and returns promptly " +
		"when they are done.",
	New: func() Checker {
		return &closingChecker{
			requests: map[int]closeRequest{}, told: map[*Engine]time.Duration{},
			left: map[subscriber]time.Duration{}, idleSince: map[int]time.Duration{}, slowUntil: map[int]time.Duration{},
			inPublish: map[int]bool{},
		}
	},
}

type closingChecker struct {
	closed    []Claimer // processes and lives that have closed
	faulty    bool      // a fault has been injected
	tasks     []liveTask
	requests  map[int]closeRequest         // by process: its latest Close
	told      map[*Engine]time.Duration    // when its Close was first called
	timedOut  []int                        // processes whose Close timed out, and that will exit
	left      map[subscriber]time.Duration // when a process unsubscribed
	idleSince map[int]time.Duration        // since when a process has been idle
	slowUntil map[int]time.Duration        // by process: until when a job makes its data
	inPublish map[int]bool                 // by task: the user's call of Publish has not returned
}

// maxIdleClose is how long Close may take when no handler runs.
const maxIdleClose = time.Second

// closeRequest is when Close was called, and its timeout (zero for none).
type closeRequest struct {
	since, timeout time.Duration
}

// liveTask is a task that has not ended.
type liveTask struct {
	process, task int
	name          string
}

func (d *closingChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.FaultStruck:
		d.faulty = true
	case journal.TaskStarted:
		// Close cannot wait for the application's own goroutines, whose tasks have the names of
		// their injection points.
		name := event.Data.(*journal.Task).Name
		if of := faultspec.BackendOf(name); of == faultspec.Engine || of == faultspec.Mongo {
			d.tasks = append(d.tasks, liveTask{event.Process, event.Task, name})
		}
	case journal.TaskEnded:
		d.tasks = slices.DeleteFunc(d.tasks, func(t liveTask) bool { return t.task == event.Task })
	case journal.ProcessDied:
		d.tasks = slices.DeleteFunc(d.tasks, func(t liveTask) bool { return t.process == event.Process })
		d.checkHandlersCancelled(s, event.Process)
		delete(d.requests, event.Process)
	case journal.ProcessClosing:
		if given, is := event.Data.(*journal.Pause); is {
			d.requests[event.Process] = closeRequest{since: event.Time, timeout: given.Span}
		} else if d.requests[event.Process].timeout == 0 { // a repeated Close keeps the first one's timeout
			d.requests[event.Process] = closeRequest{since: event.Time}
		}
		if engines := s.enginesOf(event.Process); len(engines) == 1 {
			d.tell(engines[0], event.Time)
		}
	case journal.EngineClosing:
		for _, engine := range s.enginesOf(event.Process) {
			if engine.closing {
				d.tell(engine, event.Time)
			}
		}
		d.idleSince[event.Process] = event.Time // each Close has its own time
	case journal.EngineClosed:
		if closed := event.Data.(*journal.Closing); closed.Error == "" {
			checkDrained(s, event.Process, func(h *Handler) bool { return slices.Contains(closed.Tasks, h.Task) })
		}
	case journal.Subscribed:
		given := event.Data.(*journal.Subscription)
		delete(d.left, subscriber{event.Process, given.Group, given.Topic})
		d.idleSince[event.Process] = event.Time // Close is timed from its call, after which Subscribe fails
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		d.left[subscriber{event.Process, left.Group, left.Topic}] = event.Time
	case journal.ProcessClosed:
		if d.checkTime(s, event); slices.Contains(d.timedOut, event.Process) {
			return
		}
		d.checkTasks(s, event)
		d.closed = append(d.closed, Claimer{Process: event.Process, Life: s.Life(event.Process)})
		checkDrained(s, event.Process, func(*Handler) bool { return true })
	case journal.EngineOpened:
		d.idleSince[event.Process] = event.Time
	case journal.HandlerEnded:
		d.idleSince[event.Process] = event.Time
	case journal.Remarked:
		if remark := event.Data.(*journal.Remark); remark.Text == protocol.IsSlow { // Close waits for the user's code
			d.slowUntil[event.Process] = decode[protocol.Slow](remark).Until
		}
	case journal.HandlerStarted:
		d.checkNotClosed(s, event.Process, "a handler start")
		d.checkNoNewWork(s, event.Process, event.Data.(*journal.Attempt))
	case journal.Issued:
		point := event.Data.(*journal.Command).Point
		if point == "redis.complete" { // a guard is still storing an outcome in Redis
			d.idleSince[event.Process] = event.Time
		}
		// The user's own transaction, a client of package operate, and a call of Publish that has
		// begun before Close are not the engine's.
		if !strings.HasPrefix(point, "driver.") && !strings.HasPrefix(point, "operator.") && !d.inPublish[event.Task] {
			d.checkNotClosed(s, event.Process, point)
		}
		if point == string(protocol.Publish) {
			d.inPublish[event.Task] = true
		}
	case journal.Published:
		delete(d.inPublish, event.Task)
	case journal.Applied:
		if s.unblocked {
			d.idleSince[event.Process] = event.Time
		}
	case journal.RunEnded:
		if s.Ended == sim.EndedCloseLimit && s.Now > s.disturbedUntil(allProcesses) { // otherwise a process may still wait for a server
			s.Violate("expected all processes to close in time; saw some still running")
		}
	}
}

func (d *closingChecker) tell(engine *Engine, at time.Duration) {
	if _, ok := d.told[engine]; !ok {
		d.told[engine] = at
	}
}

// lastTold returns the latest first call of Close among the engines, and whether all have had one.
func (d *closingChecker) lastTold(engines []*Engine) (last time.Duration, all bool) {
	all = len(engines) > 0
	for _, engine := range engines {
		at, ok := d.told[engine]
		last = max(last, at)
		all = all && ok
	}
	return last, all
}

// checkDrained checks that a Close has waited for the handlers that it covers.
func checkDrained(s *State, process int, covers func(*Handler) bool) {
	for _, h := range s.Handlers {
		if !h.Ended && h.Process == process && covers(h) {
			s.Violate("expected %s to wait for its handlers on Close; "+
				"saw the one for event %s still running",
				s.Journal.ProcessName(process), h.EventID)
		}
	}
}

// checkTime checks that Close returned within its timeout, and failed only by reaching it.
func (d *closingChecker) checkTime(s *State, event *journal.Event) {
	problem, request, name := event.Data.(*journal.Problem).Error, d.requests[event.Process], s.Journal.ProcessName(event.Process)
	took := event.Time - request.since
	drift := time.Duration(float64(request.timeout) * s.drift[event.Process].Hours() * 2)
	slow := s.excused(byStall, s.stalledSince(event.Process, request.since)) ||
		!s.checkedUnless(byFault, s.struckSince(event.Process, request.since-2*s.longestLease()))
	switch {
	case problem == "" && request.timeout > 0 && took > request.timeout+drift && !slow:
		s.Violate("expected %s to close within %v; saw it take %v", name, request.timeout, took)
	case problem == "" && request.timeout > 0 && slices.ContainsFunc(s.Handlers, func(h *Handler) bool {
		return h.Process == event.Process && h.Life == s.Life(event.Process) && causeClosed.begins(h.cause) &&
			!s.closingTasks[h.Task]
	}):
		s.Violate("expected an error from Close in %s, which cancelled a handler; saw none", name)
	case problem == "" && d.knowsCall(s, event.Process) && s.earliest(event.Time) > max(request.since, d.idleSince[event.Process], d.slowUntil[event.Process])+maxIdleClose && !slow:
		s.Violate("expected %s to close promptly after the request at %v; saw it idle since %v",
			name, request.since, d.idleSince[event.Process])
	case problem == "":
	case request.timeout == 0:
		s.Violate("expected %s to close without an error, as it had no deadline; saw %s",
			name, problem)
	case took < request.timeout-drift || !causeDeadline.in(problem):
		s.Violate("expected Close in %s to fail only at its deadline of %v; saw it fail after %v: %s",
			name, request.timeout, took, problem)
	default:
		d.timedOut = append(d.timedOut, event.Process)
		if !d.faulty && s.exact() && !s.excused(byStall, s.stalledSince(event.Process, request.since-2*s.longestLease())) {
			lastCall, _ := d.lastTold(s.enginesOf(event.Process))
			checkGrace(s, event.Process, max(request.since+request.timeout, lastCall)+protocol.CloseGrace)
		}
	}
}

// knowsCall reports whether the journal says when Close was called. It does not if a main function
// has returned by itself, and has left its engine open.
func (d *closingChecker) knowsCall(s *State, process int) bool {
	_, requested := d.requests[process]
	return requested || slices.ContainsFunc(s.enginesOf(process), func(engine *Engine) bool {
		_, told := d.told[engine]
		return told
	})
}

// checkGrace checks a Close that has timed out, and whose grace period ends at the given time.
func checkGrace(s *State, process int, end time.Duration) {
	name := s.Journal.ProcessName(process)
	if s.Now > end {
		s.Violate("expected Close in %s to return by %v; saw it wait longer", name, end)
	}
	for _, h := range s.Handlers {
		if h.Process != process || h.Life != s.Life(process) || !h.interrupted() || h.returnedAt >= end {
			continue
		}
		order := s.Claimer(s.SubscriptionOf(h.Group, h.Topic).Order.Token)
		if s.HoldsLease(h) || order.Process == process && order.Life == h.Life {
			s.Violate("expected %s to free the leases of event %s, whose handler Close interrupted; saw one held",
				name, h.EventID)
		}
	}
}

// checkHandlersCancelled checks that a process whose Close timed out cancelled its handlers.
func (d *closingChecker) checkHandlersCancelled(s *State, process int) {
	if !slices.Contains(d.timedOut, process) {
		return
	}
	d.timedOut = slices.DeleteFunc(d.timedOut, func(other int) bool { return other == process })
	for _, h := range s.Handlers {
		if h.Process == process && h.Life == s.Life(process) && !h.Returned && !h.Cancelled {
			s.Violate("expected %s to cancel its handlers when Close timed out; "+
				"saw the one for event %s not cancelled",
				s.Journal.ProcessName(process), h.EventID)
		}
	}
}

// checkNoNewWork checks that no handler starts after Unsubscribe or Close.
func (d *closingChecker) checkNoNewWork(s *State, process int, started *journal.Attempt) {
	name := s.Journal.ProcessName(process)
	if at, left := d.left[subscriber{process, started.Group, started.Topic}]; left && startsTooLate(s, process, at) {
		s.Violate("expected no new work after unsubscribing; "+
			"saw %s start event %s of topic %s, which it left at %v",
			name, started.Event, started.Topic, at)
	}
	ofGroup := slices.DeleteFunc(s.enginesOf(process), func(e *Engine) bool { return e.Group != started.Group })
	if at, all := d.lastTold(ofGroup); all && startsTooLate(s, process, at) {
		s.Violate("expected no new work after Close; saw %s start event %s after the request at %v",
			name, started.Event, at)
	}
}

// startsTooLate judges a handler that starts now, in a process that was asked to stop at the given
// time. One that was frozen or stalled since may have begun the start earlier.
func startsTooLate(s *State, process int, asked time.Duration) bool {
	thawed, wasFrozen := s.thawed[process]
	return asked < s.Now && !s.excused(byInexactTime, !s.exact()) &&
		!s.excused(byFreeze, wasFrozen && thawed >= asked) && !s.excused(byStall, s.mayActLate(process, asked))
}

func (d *closingChecker) checkNotClosed(s *State, process int, what string) {
	for _, closed := range d.closed {
		if closed.Process == process && closed.Life == s.Life(process) {
			s.Violate("expected no activity in %s after Close; saw %s",
				s.Journal.ProcessName(process), what)
		}
	}
}

// checkTasks checks that Close leaves no tasks behind, if the process opened only one engine.
func (d *closingChecker) checkTasks(s *State, event *journal.Event) {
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

func (d *closingChecker) Finish(*State) {}
