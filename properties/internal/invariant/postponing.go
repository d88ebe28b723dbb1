package invariant

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Work that is put off without a failure, as the journal shows it: delayed events, snoozes, and
// handlers that Close interrupts.

// delayOf returns an event's delay, and when that ends. A workload repeats in a header what it
// asked for.
func (s *State) delayOf(event bson.D) (delay, until time.Duration) {
	headers, _ := document.Get(event, "headers").(bson.D)
	delay, err := time.ParseDuration(document.Text(headers, protocol.DelayHeader))
	if err != nil {
		delay = time.Duration(integer(event, "delayMs")) * time.Millisecond
	}
	if !document.Has(event, "delayedAt") { // a legacy event
		return delay, s.virtual(document.Get(event, "createdAt")) + delay
	}
	return delay, s.virtual(document.Get(event, "delayedAt")) + delay
}

// interrupted reports whether the handler failed after Close had cancelled it.
func (h *Handler) interrupted() bool { return h.Error != "" && causeClosed.begins(h.cause) }

// snoozed reports whether the event is the write of a snooze.
func snoozed(event *journal.Event) bool {
	return event.Kind == journal.Wrote && pointOf(event) == string(protocol.AttemptSnooze)
}

// currentHandler returns the attempt's latest handler, unless that has postponed it.
func (s *State) currentHandler(attempt *Attempt) (last *Handler) {
	for _, h := range s.handlersOfEvent[attempt.EventID] {
		if h.DeliveryID == attempt.DeliveryID && h.Number == attempt.Number && !h.postponed {
			last = h
		}
	}
	return last
}

// markPostponed notes a write that lets an attempt run again although its handler has run: a
// snooze, or the release of an interrupted handler.
func (s *State) markPostponed(event *journal.Event) {
	c := s.Attempt
	if c == nil || c.Before == nil || c.Before.Token == "" || c.After.Token != "" {
		return
	}
	if h := s.currentHandler(c.After); h != nil {
		h.postponed = h.interrupted() || h.Error != "" && snoozed(event)
	}
}

// checkDueDate checks when an attempt is due, other than after a backoff. A first attempt waits for
// its event's delay, unless an operator has ended that before a takeover, and for what was left of
// a wait in a replaced group. Later, only a snooze and an operator move the date.
func checkDueDate(s *State, c *Change[Attempt], event *journal.Event) {
	now := c.After
	stored := s.EventOf(now.EventID)
	if stored != nil && (ranNow(c, event) || skipped(c, event)) { // a skipped event can be retried
		stored.waitEnded = true
	}
	switch {
	case c.Before == nil:
		if now.Number == 1 && stored != nil && stored.delay > 0 && now.Due < stored.notBefore-s.setBack && now.Status == "pending" && !s.inheritsEndedWait(now, stored) {
			s.Violate("expected delayed event %s to be due at %v; saw %v", now.EventID, stored.notBefore, now.Due)
		}
		// An ordering key or a takeover can only create it later, and Due is then that time.
		if latest := max(s.latest(s.Now), storedDelayEnd(stored)) + s.setBack; now.Number == 1 && now.Due > latest && s.hasNoPredecessor(now) {
			s.Violate("expected event %s to be due by %v; saw %v", now.EventID, latest, now.Due)
		}
		if old := s.inheritedWait(now); old != nil && now.Due < old.Due && s.latest(s.Now) < old.Due {
			s.Violate("expected event %s to stay due at %v, as in group %s; saw its successor %s make it due at %v",
				now.EventID, old.Due, old.Group, now.Group, now.Due)
		}
	case snoozed(event):
		checkSnooze(s, now)
	case pointOf(event) == string(protocol.KeyYield): // it has not run; I8 bounds the wait
	case pointOf(event) == string(protocol.AttemptRedate):
		if c.Before.Due > c.Before.CreatedAt || c.Before.snoozed {
			s.Violate("expected attempt %d of delivery %s to keep its delay; saw it made due", now.Number, now.DeliveryID)
		}
	case now.Due != c.Before.Due && !(ranNow(c, event) && now.Due <= s.latest(s.Now)+s.setBack):
		s.Violate("expected attempt %d of delivery %s to stay due at %v; saw %s move it to %v",
			now.Number, now.DeliveryID, c.Before.Due, pointOf(event), now.Due)
	}
}

// storedDelayEnd is when the delay that was asked for is over at the latest. The event may be nil.
func storedDelayEnd(event *Event) time.Duration {
	if event == nil || event.Position.Legacy() { // a legacy event has its publisher's clock
		return forever
	}
	return event.Stored + event.delay + time.Second
}

func (s *State) hasNoPredecessor(a *Attempt) bool { return s.originOf(a.Group, a.Topic) == a.Group }

func (s *State) inheritsEndedWait(attempt *Attempt, event *Event) bool {
	subscription := s.SubscriptionOf(attempt.Group, attempt.Topic)
	return event.waitEnded && (subscription == nil || subscription.predecessor != nil)
}

func checkSnooze(s *State, attempt *Attempt) {
	h := s.currentHandler(attempt)
	if h == nil || h.Error == "" {
		s.Violate("expected a handler to ask for the snooze of attempt %d of delivery %s; saw none",
			attempt.Number, attempt.DeliveryID)
		return
	}
	delay, err := time.ParseDuration(strings.TrimPrefix(h.Error, protocol.Snoozed))
	if err != nil { // the handler has wrapped the error
		return
	}
	if delay == 0 && attempt.snoozes > quickRetries {
		delay = time.Second
	}
	if attempt.Due < s.earliest(h.returnedAt).Truncate(time.Millisecond)+delay || attempt.Due > s.latestFor(attempt.Due-delay)+delay {
		s.Violate("expected attempt %d of delivery %s to be due %v after its snooze at %v; saw %v",
			attempt.Number, attempt.DeliveryID, delay, h.returnedAt, attempt.Due)
	}
}

// checkFailureIsDue checks that a worker records no failure for a handler that only has to run
// again. With at-most-once delivery it cannot.
func checkFailureIsDue(s *State, attempt *Attempt, h *Handler, event *journal.Event) {
	subscription := s.SubscriptionOf(attempt.Group, attempt.Topic)
	if h == nil || subscription == nil || subscription.AtMostOnce || pointOf(event) != string(protocol.AttemptFail) {
		return
	}
	if snoozesAfterSkip(attempt, h) {
		return
	}
	if h.interrupted() || causeSnoozed.begins(h.Error) && (!h.Cancelled || causeTimeout.begins(h.cause)) {
		s.Violate("expected attempt %d of delivery %s to run again after %q; saw it fail, which spends a retry",
			attempt.Number, attempt.DeliveryID, h.Error)
	}
}
