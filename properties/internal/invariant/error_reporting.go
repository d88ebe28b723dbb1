package invariant

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A failure is a command that fails and is not retried, or a handler's outcome that is discarded
// because its lease was lost. So is an event that ExpireUnfinished lets go before its group has
// discovered it.
var errorReporting = Property{
	ID: "I18", Name: "heard", Conformance: true,
	Statement: "Every failure is returned to the caller or reported to OnError, " +
		"unless the process dies or the engine closes first.",
	New: func() Checker {
		return &errorReportingChecker{reaped: map[string]bool{}, loops: map[int]bool{}, toldOfLoss: map[string]time.Duration{}}
	},
}

type errorReportingChecker struct {
	failures []commandFailure // that the user has not been told of
	outcomes []*Handler       // that have returned, unless reported as discarded
	reaped   map[string]bool  // attempts that were taken from their worker
	loops    map[int]bool     // the engine's background tasks
	// toldOfLoss is when a replica of each group has last reported undiscovered events.
	toldOfLoss map[string]time.Duration
}

type commandFailure struct {
	process, task  int
	at             time.Duration
	point, message string
	ofCaller       bool // it must be returned, not reported
	movedOn        bool // the task has sent another command since
	busy           bool // and waits for a reply, after which it may report both
	due            bool // it must be reported before Close returns
}

func (u *errorReportingChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.TaskStarted:
		name := event.Data.(*journal.Task).Name
		u.loops[event.Task] = name == "coordinator" || strings.HasPrefix(name, "worker-")
	case journal.Issued:
		u.issued(s, event, event.Data.(*journal.Command).Point)
	case journal.Answered:
		if event.Task != 0 || s.exact() { // without a task, a real process reports the failure itself
			u.answered(event, event.Data.(*journal.Reply))
		}
	case journal.EngineOpened, journal.Subscribed, journal.Published:
		u.callReturned(s, event)
	case journal.Wrote:
		if s.Attempt != nil && pointOf(event) == string(protocol.Reap) {
			u.reaped[s.Attempt.After.ID] = true
		}
	case journal.HandlerEnded:
		if h := s.Running(event); h != nil {
			u.outcomes = append(u.outcomes, h)
		}
	case journal.ErrorReported:
		u.reported(s, event.Process, event.Data.(*journal.Problem).Error)
	case journal.ProcessClosing:
		u.take(func(f commandFailure) bool { return f.process == event.Process && f.ofCaller })
		u.closing(s, event.Process, func(task int) bool { return !s.closingTasks[task] })
	case journal.EngineClosing:
		tasks := event.Data.(*journal.Closing).Tasks
		u.closing(s, event.Process, func(task int) bool { return slices.Contains(tasks, task) })
	case journal.ProcessClosed:
		u.closed(s, func(f commandFailure) bool { return f.process == event.Process })
	case journal.EngineClosed:
		tasks := event.Data.(*journal.Closing).Tasks
		u.closed(s, func(f commandFailure) bool { return !f.ofCaller && slices.Contains(tasks, f.task) })
	case journal.ProcessDied:
		u.take(func(f commandFailure) bool { return f.process == event.Process })
	}
}

// closed judges the matching failures, whose engine has returned from Close.
func (u *errorReportingChecker) closed(s *State, match func(commandFailure) bool) {
	for _, f := range u.take(match) {
		if f.due {
			s.Violate("expected a report that %s failed in %s at %v; saw none for: %s",
				f.point, s.Journal.ProcessName(f.process), f.at, f.message)
		}
	}
}

// take removes the matching failures, and returns them.
func (u *errorReportingChecker) take(match func(commandFailure) bool) (taken []commandFailure) {
	for _, f := range u.failures {
		if match(f) {
			taken = append(taken, f)
		}
	}
	u.failures = slices.DeleteFunc(u.failures, match)
	return taken
}

// issued drops the failure that a command retries. A real process may retry in any task.
func (u *errorReportingChecker) issued(s *State, event *journal.Event, point string) {
	u.take(func(f commandFailure) bool {
		return f.point == point && f.process == event.Process &&
			(f.task == event.Task && (f.ofCaller || !f.movedOn) || !f.ofCaller && !s.exact())
	})
	for i := range u.failures {
		if f := &u.failures[i]; f.task == event.Task {
			f.movedOn, f.busy = true, true
		}
	}
}

func (u *errorReportingChecker) answered(event *journal.Event, reply *journal.Reply) {
	for i := range u.failures {
		if f := &u.failures[i]; f.task == event.Task {
			f.busy = false
		}
	}
	if reply.Error == "" || isResult(reply.Error) {
		return
	}
	if inLoop := u.loops[event.Task]; inLoop || hasCaller(reply.Point) || inBackground(reply.Point) {
		u.failures = append(u.failures, commandFailure{
			process: event.Process, task: event.Task, at: event.Time, point: reply.Point, message: reply.Error,
			ofCaller: !inLoop && hasCaller(reply.Point),
		})
	}
}

// hasCaller reports whether the step's error is returned to a caller. Index creation is judged by
// the indexes that exist afterwards.
func hasCaller(point string) bool {
	part, _, _ := strings.Cut(point, ".")
	return part == "startup" && point != "startup.indexes.create" || part == "subscription" ||
		slices.Contains([]string{"event.publish", "event.verify", "event.stamps", "event.restamp"}, point)
}

// inBackground reports whether the step belongs to the engine's background loops.
func inBackground(point string) bool {
	part, _, _ := strings.Cut(point, ".")
	return point == "event.read" || point == "event.keep" || point == "event.delete" ||
		slices.Contains([]string{
			"discovery", "cursor", "delivery", "attempt", "order", "retention", "reap", "reconcile", "leftover", "stream", "collect", "key",
		}, part)
}

// callReturned checks that a call does not succeed after one of its commands failed.
func (u *errorReportingChecker) callReturned(s *State, event *journal.Event) {
	publication, _ := event.Data.(*journal.Publication)
	for _, f := range u.take(func(f commandFailure) bool { return f.ofCaller && f.task == event.Task }) {
		if s.checked(); publication == nil || publication.Error == "" {
			s.Violate("expected an error in %s; saw success (%s) after %s failed: %s",
				s.Journal.ProcessName(event.Process), event.Kind, f.point, f.message)
		}
	}
}

// reported drops the failures whose step the report names, and the outcomes that it may be about.
func (u *errorReportingChecker) reported(s *State, process int, report string) {
	if causeUndiscovered.in(report) {
		for _, e := range s.enginesOf(process) {
			u.toldOfLoss[e.Group] = s.Now
		}
	}
	names := func(step store.Point) bool { return strings.Contains(report, string(step)) }
	s.verdict.Checked += len(u.take(func(f commandFailure) bool {
		return f.process == process && !f.ofCaller && (names(store.Point(f.point)) ||
			f.point == string(protocol.StreamOpen) && strings.Contains(report, "change stream"))
	}))
	u.outcomes = slices.DeleteFunc(u.outcomes, func(h *Handler) bool {
		return h.Process == process && (names(protocol.AttemptSucceed) || names(protocol.AttemptFail) ||
			names(protocol.AttemptVerify) || // the worker could not find out whether its outcome is stored
			causeSnoozed.in(h.Error) && names(protocol.AttemptSnooze) ||
			strings.Contains(report, fmt.Sprintf("attempt %d of delivery %s: ", h.Number, h.DeliveryID)))
	})
}

// closing marks the failures that precede Close, and judges the outcomes that there has been time
// to record. It looks only at the tasks whose engine begins to close now.
func (u *errorReportingChecker) closing(s *State, process int, closes func(task int) bool) {
	for i, f := range u.failures {
		if f.process == process && closes(f.task) && !f.ofCaller && s.latest(f.at) < s.Now && !f.busy {
			u.failures[i].due = true
		}
	}
	recorded := s.Now - 3*s.shortestLease(process)
	for _, h := range u.outcomes {
		if h.Process != process || h.Life != s.Life(process) || !closes(h.Task) {
			continue
		}
		if h.postponed || max(h.returnedAt, s.disturbedUntil(process)) >= recorded {
			continue
		}
		lost := func(a *Attempt) bool { return a.Number == h.Number && u.reaped[a.ID] }
		if slices.ContainsFunc(s.AttemptsOf(h.DeliveryID), lost) &&
			s.checkedUnless(byStall, s.stalledSince(process, recorded)) {
			s.Violate("expected a report that the outcome of attempt %d of delivery %s, returned in %s at %v, "+
				"was discarded; saw none", h.Number, h.DeliveryID, s.Journal.ProcessName(process), h.returnedAt)
		}
	}
}

// Finish judges the events that the collector has deleted before a group that was owed them had a
// delivery. A replica must report that within a lease and a few polls.
func (u *errorReportingChecker) Finish(s *State) {
	for _, event := range s.Events {
		for _, sub := range s.Subscriptions {
			isOwed := event.collected && event.Acknowledged && s.Deserves(sub, event) && sub.created < event.goneAt
			isStanding := sub.successor == "" && !s.removedFrom(sub.Topic)
			if !isOwed || !isStanding || !s.hasAskedForLoss(sub.Group) || firstDelivery(s, sub.Group, event.ID) != nil {
				continue
			}
			pace := s.paceOf(sub.Group)
			if !s.wasServedFor(sub, event.goneAt, pace.lock+pollsToStart*pace.poll) {
				continue
			}
			s.checked()
			if at, told := u.toldOfLoss[sub.Group]; !told || at < event.Stored {
				s.Violate("expected a replica of group %s to report that event %s has expired undiscovered; saw none", sub.Group, event.ID)
			}
		}
	}
}
