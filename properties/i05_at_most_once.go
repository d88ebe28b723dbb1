package properties

import "github.com/fencepost-sim/fencepost/sim/journal"

// The delivery is the record of a start. See State.forgotten for when a group has none.
var atMostOnce = Property{
	ID: "I5", Name: "at-most-once",
	Statement: "With at-most-once delivery, a group's handler starts at most once for each " +
		"event. After its history has expired, this holds unless the subscription is deleted or Publish is still retrying.",
	SkipsCommands: true,
	New:           func() Checker { return atMostOnceChecker{} },
}

type atMostOnceChecker struct{}

func (atMostOnceChecker) Observe(s *State, event *journal.Event) {
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := event.Data.(*journal.Attempt)
	subscription := s.SubscriptionOf(started.Group, started.Topic)
	if subscription == nil || !subscription.AtMostOnce {
		return
	}
	s.checked()
	starts := 0
	for _, h := range s.Handlers {
		if h.Group == started.Group && h.EventID == started.Event && !s.forgotten(h.DeliveryID, h.Started) {
			starts++
		}
	}
	if starts > 1 {
		s.Violate("expected group %s to start the handler for event %s at most once; saw %d starts",
			started.Group, started.Event, starts)
	}
}

func (atMostOnceChecker) Finish(*State) {}
