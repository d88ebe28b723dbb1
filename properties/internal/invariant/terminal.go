package invariant

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

// A failure is also final for the groups that take over later, and after its history has expired,
// under the conditions that I11 has for a success.
var terminal = Property{
	ID: "I4", Name: "terminal",
	Statement:     "An outcome never changes; only an operator's retry reopens a failed delivery.",
	SkipsCommands: true,
	New:           func() Checker { return terminalChecker{} },
}

type terminalChecker struct{}

func (terminalChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.HandlerStarted {
		checkFailureStays(s, s.Handlers[len(s.Handlers)-1])
	}
	// Every write to a completed record is a chance to change its outcome.
	if d, a := s.Delivery, s.Attempt; d != nil && d.Before.Terminal() || a != nil && a.Before != nil && a.Before.Status != "pending" {
		s.checked()
	}
	if c := s.Delivery; c != nil && c.Before.Terminal() && c.Before.Status != c.After.Status && !reopened(c, event) {
		s.Violate("expected delivery %s to stay %s; saw it become %s",
			c.After.ID, c.Before.Status, c.After.Status)
	}
	if c := s.Attempt; c != nil && c.Before != nil && c.Before.Status != "pending" &&
		(c.Before.Status != c.After.Status || c.Before.Code != c.After.Code) {
		s.Violate("expected attempt %d of delivery %s to stay %s %s; saw it become %s %s",
			c.After.Number, c.After.DeliveryID, c.Before.Status, c.Before.Code, c.After.Status, c.After.Code)
	}
}

// checkFailureStays checks that a handler does not run under a new delivery of a failed event.
func checkFailureStays(s *State, started *Handler) {
	for _, failed := range s.deliveriesOfEvent[started.EventID] {
		if failed.ID == started.DeliveryID || failed.Status != "error" {
			continue
		}
		isBinding := failed.Group == started.Group && failed.Gone && !s.forgotten(failed.ID, failed.Ended)
		for old := range s.replacedGroups(started) {
			if failed.Group == old.Group && failed.Ended < old.pauseChanged {
				isBinding = s.knownToSuccessors(failed.ID)
			}
		}
		if isBinding {
			s.Violate("expected event %s to stay failed, as its delivery %s to group %s is; saw group %s handle it again",
				started.EventID, failed.ID, failed.Group, started.Group)
		}
	}
}

func (terminalChecker) Finish(*State) {}
