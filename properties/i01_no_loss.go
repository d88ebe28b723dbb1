package properties

import "github.com/fencepost-sim/fencepost/sim/journal"

// A paused topic must deliver only after it is resumed. A group that replaces another must deliver
// what that has not finished.
var noLoss = Property{
	ID: "I1", Name: "no-loss",
	Statement: "Every acknowledged event is stored, and its delivery completes in every " +
		"subscribed group, unless the topic stays paused.",
	New: func() Checker { return &noLossChecker{open: map[int]bool{}} },
}

type noLossChecker struct {
	open   map[int]bool // processes that are in service: neither they nor the run have begun to close
	closed int          // step at which the last one began to close, or to close its last engine; or 0
}

func (l *noLossChecker) Observe(s *State, event *journal.Event) {
	if s.Unstored {
		s.Violate("expected the event that %s published to be stored; "+
			"saw an acknowledgement, but no event",
			s.Journal.ProcessName(event.Process))
	}
	switch event.Kind {
	case journal.ProcessStarted:
		l.open[event.Process] = !event.Data.(*journal.Life).InShutdown
	case journal.ProcessDied, journal.ProcessClosing:
		delete(l.open, event.Process)
	case journal.EngineOpened, journal.EngineClosing:
	default:
		return
	}
	for process := 1; process <= len(s.Journal.Processes); process++ {
		if l.open[process] && !s.closedAllEngines(process) {
			l.closed = 0
			return
		}
	}
	if l.closed == 0 {
		l.closed = event.Step
	}
}

// Finish expects the delivery of the events that were published while, or before, some process was
// in service. No engine is given the time to deliver a later one.
func (l *noLossChecker) Finish(s *State) {
	for _, event := range s.Events {
		if !event.Acknowledged || l.closed > 0 && event.step > l.closed {
			continue
		}
		for _, subscription := range s.Subscriptions {
			if !s.Deserves(subscription, event) || subscription.paused {
				continue
			}
			s.checked()
			if !delivered(s, subscription.Group, event.ID) {
				s.Violate("expected acknowledged event %s to reach group %s; saw no completed delivery",
					event.ID, subscription.Group)
			}
		}
	}
}

func delivered(s *State, group, event string) bool {
	for _, delivery := range s.Deliveries {
		if delivery.Group == group && delivery.EventID == event && delivery.Terminal() {
			return true
		}
	}
	return false
}
