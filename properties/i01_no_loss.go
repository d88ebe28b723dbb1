package properties

import "github.com/fencepost-sim/fencepost/sim/journal"

// A paused topic owes its deliveries only once it is resumed.
var noLoss = Property{
	ID: "I1", Name: "no-loss",
	Statement: "Every acknowledged event is stored, and its delivery completes in every " +
		"subscribed group.",
	New: func() Checker { return &lossless{open: map[int]bool{}} },
}

type lossless struct {
	open   map[int]bool // processes that were not told to close; only counted
	closed int          // the step at which the last of them was, or 0
}

func (l *lossless) Observe(s *State, event *journal.Event) {
	if s.Unstored {
		s.Violate("expected the event that %s published to be stored; "+
			"saw an acknowledgement, but no event",
			s.Journal.ProcessName(event.Process))
	}
	switch event.Kind {
	case journal.ProcessStarted:
		l.open[event.Process], l.closed = true, 0
	case journal.ProcessDied, journal.ProcessClosing:
		if delete(l.open, event.Process); len(l.open) == 0 && l.closed == 0 {
			l.closed = event.Step
		}
	}
}

// Finish leaves out what was published when all had been told to close, by a handler that has gone
// on: nobody is there to deliver it.
func (l *lossless) Finish(s *State) {
	for _, event := range s.Events {
		if !event.Acknowledged || l.closed > 0 && event.step > l.closed {
			continue
		}
		for _, subscription := range s.Subscriptions {
			if s.Deserves(subscription, event) && !subscription.paused && !delivered(s, subscription.Group, event.ID) {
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
