package invariant

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

// The delivery is the record of a start. See State.forgotten for when a group has none. A start
// also counts for the groups that take over, whatever their own policy, if it has obeyed the pause.
var atMostOnce = Property{
	ID: "I5", Name: "at-most-once",
	Statement: "With at-most-once delivery, a handler starts at most once for each event, in a group and those that replace " +
		"it. After a takeover or the expiry of its history, this holds unless the subscription is deleted or Publish is still retrying.",
	SkipsCommands: true,
	New:           func() Checker { return atMostOnceChecker{} },
}

type atMostOnceChecker struct{}

func (atMostOnceChecker) Observe(s *State, event *journal.Event) {
	if event.Kind != journal.HandlerStarted {
		return
	}
	checkStartInReplacedGroups(s, s.Handlers[len(s.Handlers)-1])
	started := event.Data.(*journal.Attempt)
	subscription := s.SubscriptionOf(started.Group, started.Topic)
	if subscription == nil || !subscription.AtMostOnce {
		return
	}
	s.checked()
	starts := 0
	for _, h := range s.handlersOfEvent[started.Event] {
		if h.Group == started.Group && !s.forgotten(h.DeliveryID, h.Started) {
			starts++
		}
	}
	if starts > 1 {
		s.Violate("expected group %s to start the handler for event %s at most once; saw %d starts",
			started.Group, started.Event, starts)
	}
}

func checkStartInReplacedGroups(s *State, started *Handler) {
	for earlier := range s.awaitedHandlers(started) {
		isRepeated := earlier.EventID == started.EventID && !s.isReborn(earlier.EventID, earlier.Started) && s.knownToSuccessors(earlier.DeliveryID)
		if isRepeated && s.SubscriptionOf(earlier.Group, earlier.Topic).AtMostOnce {
			s.checked()
			s.Violate("expected the handler for event %s to start at most once; saw it start in group %s and in its successor %s",
				started.EventID, earlier.Group, started.Group)
		}
	}
}

func (atMostOnceChecker) Finish(*State) {}
