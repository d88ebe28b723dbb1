package invariant

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

// Convergence has two halves: no record is made twice, and none stays missing. partial.go has the
// time that each repair may take.
var uniqueness = Property{
	ID: "I2", Name: "uniqueness",
	Statement: "Convergence: however replicas race, they end up with one record of each " +
		"subscription, delivery and attempt, and repair each partial state in time: a delivery without an attempt, " +
		"a success under a pending delivery, an error without its retry, and an interrupted discovery.",
	SkipsCommands: true,
	New:           func() Checker { return uniquenessChecker{} },
}

type uniquenessChecker struct{}

func (uniquenessChecker) Observe(s *State, _ *journal.Event) {
	if s.repaired.missing != nothingMissing {
		checkRepair(s, s.repaired)
	}
	if s.Delivery != nil && s.Delivery.Before == nil {
		s.checked()
		now := s.Delivery.After
		for _, other := range s.deliveriesOfEvent[now.EventID] {
			if other != now && other.Group == now.Group && !other.Gone {
				s.Violate("expected convergence on one delivery to group %s of event %s; "+
					"saw a second delivery",
					now.Group, now.EventID)
			}
		}
	}
	if s.Subscription != nil && s.Subscription.Before == nil {
		s.checked()
		now := s.Subscription.After
		for _, other := range s.Subscriptions {
			if other != now && other.Group == now.Group && other.Topic == now.Topic {
				s.Violate("expected convergence on one subscription of group %s to topic %s; "+
					"saw a second subscription",
					now.Group, now.Topic)
			}
		}
	}
	if s.Attempt != nil && s.Attempt.Before == nil {
		s.checked()
		now := s.Attempt.After
		for _, other := range s.AttemptsOf(now.DeliveryID) {
			if other != now && other.Number == now.Number && !other.Gone {
				s.Violate("expected exactly one next attempt for delivery %s; saw a second attempt %d",
					now.DeliveryID, now.Number)
			}
		}
	}
}

func (uniquenessChecker) Finish(s *State) {
	for _, p := range s.remainingPartialStates() {
		checkRepair(s, p)
	}
}

func checkRepair(s *State, p partialState) {
	if p.missing == missingReap { // its records are complete: I6 and I8 judge it
		return
	}
	overdue := s.overdue(p)
	if p.repaired || overdue != "" {
		s.checked()
	}
	if overdue == "" {
		return
	}
	switch p.missing {
	case missingDelivery:
		s.Violate("expected group %s to discover event %s %s", p.group, p.event, overdue)
	case missingAttempt:
		s.Violate("expected an attempt for pending delivery %s %s", p.delivery.ID, overdue)
	case missingEnd:
		s.Violate("expected the end of delivery %s, whose attempt %d has succeeded, %s", p.delivery.ID, p.attempt.Number, overdue)
	case missingFollowUp:
		s.Violate("expected a retry or the end of delivery %s, whose attempt %d has failed, %s",
			p.delivery.ID, p.attempt.Number, overdue)
	}
}
