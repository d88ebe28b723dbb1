package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var storedResult = Invariant{
	ID: "C-II", Name: "stored", Stores: []string{inRedis},
	Statement: "An event that has succeeded is not executed again. " +
		"This holds unless Redis loses data or is unreachable, or a pause outlasts the lease.",
	Check: checkStoredResult,
}

func checkStoredResult(s *State, event *journal.Event) {
	g := s.Guards
	if g.DataLost && s.Excused(byDataLoss, event.Kind == journal.HandlerEnded || event.Kind == journal.ExecutionStarted) {
		return
	}
	switch event.Kind {
	case journal.HandlerEnded:
		h := s.Running(event)
		if h == nil || h.Error != "" {
			return
		}
		x := g.OfHandler(event.Task, h.Started)
		switch {
		case x == nil:
		case x.Completed:
			s.Checked()
		case !s.Excused(byPause, g.Paused(s, x)) && s.checkedUnless(byFault, g.wasFaulted(s, x.Process, x.Started)):
			s.Violate("expected a stored result when event %s succeeded; saw none",
				h.EventID)
		}
	case journal.ExecutionStarted:
		now := g.ofHandler[event.Task]
		for _, x := range g.Executions {
			if x != now && x.Completed && x.isFor(s, now.Group, now.Topic, now.EventID) && !s.Excused(byPause, g.startsLate(s, now)) {
				s.Violate("expected a replay of event %s; saw a second execution",
					now.EventID)
			}
		}
	}
}
