package invariant

// An operator's skip of a running attempt. It changes nothing until that attempt fails or snoozes,
// and then takes the place of the next attempt.

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

// requestsSkip reports whether the change only stores such a skip.
func requestsSkip(c *Change[Attempt], event *journal.Event) bool {
	if c == nil || c.Before == nil || c.Before.skipRequested || !operatorStep(event) {
		return false
	}
	before := *c.Before
	before.skipRequested, before.lapsed = true, c.After.lapsed
	return before == *c.After
}

// completesSkip reports whether the change is a worker's insertion of a skipped attempt.
func completesSkip(c *Change[Attempt], event *journal.Event) bool {
	return c != nil && c.Before == nil && c.After.Code == "skipped" && !operatorStep(event)
}

// snoozesAfterSkip reports whether the handler's snooze must end its attempt.
func snoozesAfterSkip(attempt *Attempt, h *Handler) bool {
	return attempt.skipRequested && causeSnoozed.begins(h.Error)
}

// checkSkipIsObeyed is the part of I6 that judges a worker's write: an attempt is skipped if and
// only if an operator has skipped the one before, which cannot snooze.
func checkSkipIsObeyed(s *State, c *Change[Attempt], event *journal.Event) {
	now, attempts := c.After, s.AttemptsOf(c.After.DeliveryID)
	if snoozed(event) && now.skipRequested {
		s.Violate("expected skipped attempt %d of delivery %s to end; saw it snooze", now.Number, now.DeliveryID)
	}
	d := s.DeliveryOf(now.DeliveryID)
	if c.Before != nil || operatorStep(event) || d == nil || d.Gone || d.retry.after == now.Number-1 || len(attempts) < 2 {
		return
	}
	previous := attempts[len(attempts)-2]
	if previous.Number == now.Number-1 && previous.skipRequested != completesSkip(c, event) {
		s.Violate("expected attempt %d of delivery %s to be skipped if and only if an operator has asked for that; saw it %s %s",
			now.Number, now.DeliveryID, now.Status, now.Code)
	}
}
