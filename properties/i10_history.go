package properties

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The part of I10 that judges when deliveries and their attempts are deleted.

// isRetention reports whether a deletion is that of history past its retention.
func isRetention(write *journal.Write) bool {
	return write.Point == string(protocol.RetentionAttempts) || write.Point == string(protocol.RetentionDelivery)
}

// retentions returns the shortest and the longest retention of history among the group's engines,
// or zeros if they all keep it for ever. Of an engine whose options are unknown, it may be any.
func (s *State) retentions(group string) (shortest, longest time.Duration) {
	for _, e := range s.Engines {
		if e.Group == group && e.Prefix == unknownPrefix {
			return time.Nanosecond, 0
		}
		if e.Group == group && e.Retention > 0 {
			shortest, longest = min(cmp.Or(shortest, e.Retention), e.Retention), max(longest, e.Retention)
		}
	}
	return shortest, longest
}

// finishedAt is the date from which the delivery's retention counts.
func (d *Delivery) finishedAt() bson.DateTime { return max(d.EndedAt, d.dismissedAt) }

// endOfRetention is the earliest time at which a finished delivery may go.
func (s *State) endOfRetention(d *Delivery) (at time.Duration, ends bool) {
	if d.Expires != 0 {
		return s.virtual(d.Expires), true
	}
	kept, _ := s.retentions(d.Group)
	return s.virtual(d.finishedAt()) + kept, kept > 0 && d.Terminal()
}

// checkHistoryRetained judges a process's deletion of a delivery or an attempt.
func checkHistoryRetained(s *State, write *journal.Write) {
	delivery, attempt := s.DeliveryOf(write.Key), s.attempts[write.Key]
	if attempt != nil {
		delivery = s.DeliveryOf(attempt.DeliveryID)
	}
	if delivery == nil || !isRetention(write) {
		return
	}
	if attempt != nil && !delivery.Terminal() && !s.underWay(delivery) {
		return // an operator is reopening it, and has yet to protect its attempts
	}
	s.checked()
	switch at, ends := s.endOfRetention(delivery); {
	case !delivery.Terminal():
		s.Violate("expected the history of delivery %s to be kept while it is pending; saw it deleted", delivery.ID)
	case !ends || delivery.Expires == 0 && at > s.latest(s.Now):
		s.Violate("expected delivery %s to be kept for the configured retention; saw its history deleted earlier", delivery.ID)
	case attempt == nil:
		checkHistoryGoes(s, delivery, s.Now)
		for _, left := range s.AttemptsOf(delivery.ID) {
			if !left.Gone && left.Expires == 0 && left.Status != "pending" && left.EndedAt <= s.virtual(delivery.EndedAt) {
				s.Violate("expected attempt %d to be deleted with delivery %s; saw it stay", left.Number, delivery.ID)
			}
		}
	}
}

// checkHistoryGoes judges a finished delivery that a replica has left stored until a time.
func checkHistoryGoes(s *State, delivery *Delivery, until time.Duration) {
	_, kept := s.retentions(delivery.Group)
	if kept == 0 {
		return
	}
	if delivery.Expires != 0 {
		for _, attempt := range s.AttemptsOf(delivery.ID) {
			protected := delivery.failed() && attempt.Expires == 0 // a collector keeps the attempts first
			if !attempt.Gone && attempt.Status != "pending" && attempt.Expires != delivery.Expires && !protected {
				s.Violate("expected attempt %d to expire with delivery %s; saw a different expiry", attempt.Number, delivery.ID)
			}
		}
		return
	}
	// One round finds that the cursor has to pass the event, and the next deletes the delivery.
	var grace time.Duration
	for _, e := range s.Engines {
		round := min(protocol.CollectInterval, kept/protocol.ReviewsPerRetention) + e.PollInterval
		grace = max(grace, 2*round+e.LockTimeout+2*e.PollInterval+protocol.VisibilitySeconds*time.Second+idleClusterTime)
	}
	grace += s.jump + min(s.jump, protocol.StuckWindow)
	finished := max(delivery.Ended, s.virtual(delivery.finishedAt()))
	since := max(finished+kept, s.LastFault, s.lastAction, s.servedSince(delivery.Group, delivery.Topic), endOfLegacyWindow(s, delivery))
	if since+grace+s.stallTime(allProcesses, since, s.Now) < until {
		s.Violate("expected finished delivery %s to be deleted within %v after its retention; saw it stay", delivery.ID, grace)
	}
}

// checkReviewed judges a finished delivery that is still stored at the end of the run, whether or
// not its group has a replica. It must stay while the cursor has yet to pass an event that is
// stored.
func checkReviewed(s *State, delivery *Delivery) {
	event, subscription := s.EventOf(delivery.EventID), s.SubscriptionOf(delivery.Group, delivery.Topic)
	if event == nil || event.marked || subscription == nil || subscription.gone || subscription.keepsHistory <= 0 ||
		subscription.keepsHistory > s.Now.Milliseconds() || delivery.Expires != 0 || delivery.failed() {
		return
	}
	kept := time.Duration(subscription.keepsHistory) * time.Millisecond
	due := max(max(delivery.Ended, s.virtual(delivery.finishedAt()))+kept, subscription.since+protocol.HistoryReview,
		subscription.recreated.at+protocol.HistoryReview, subscription.replaced, s.LastFault, s.lastAction)
	// The run does not show when the cursor has passed the event, so allow for the latest time.
	for _, other := range s.Events {
		switch {
		case other.Topic != event.Topic || other.Position.Legacy() != event.Position.Legacy() || event.Position.Before(other.Position):
		case other.Gone:
			due = max(due, other.goneAt, other.Stored+protocol.SettledAfter, endOfLegacyWindow(s, delivery))
		case !subscription.Cursors.passed(event.Position) && !subscription.Cursors.passed(other.Position):
			return
		}
	}
	for _, e := range s.Engines {
		// One review moves the cursor, and the next deletes the delivery.
		grace := 2*(protocol.HistoryReview+protocol.CollectInterval+2*e.PollInterval) + s.jump
		since := max(due, e.opened, s.servedUntil(delivery.Group, delivery.Topic))
		if e.Prefix == event.prefix && since+grace+s.stallTime(allProcesses, since, s.Now) < e.until {
			s.Violate("expected any engine to delete finished delivery %s within %v after its retention; saw it stay", delivery.ID, grace)
			return
		}
	}
}

// leftoverEnd is the end of an attempt whose delivery was deleted before it.
type leftoverEnd struct {
	attempt *Attempt
	by      []*Engine // of the process that has ended it
	at      time.Duration
}

// checkLeftoverGoes requires an expiry, since no query finds the attempt again. Only the process
// that has ended it can write that, so it is not due after a fault or if that process soon closes.
func checkLeftoverGoes(s *State, ended leftoverEnd) {
	a := ended.attempt
	subscription := s.SubscriptionOf(a.Group, a.Topic)
	if a.Gone || a.Expires != 0 || subscription == nil || subscription.keepsHistory <= 0 || s.LastFault >= ended.at {
		return
	}
	closesSoon := func(e *Engine) bool {
		return e.until < ended.at+e.LockTimeout+s.stallTime(allProcesses, ended.at, s.Now)
	}
	if len(ended.by) > 0 && !slices.ContainsFunc(ended.by, closesSoon) {
		s.Violate("expected attempt %d, which has outlasted delivery %s, to get an expiry; saw none", a.Number, a.DeliveryID)
	}
}

// checkAttemptOutlasts judges the expiry that an attempt of an ended delivery has just got.
func checkAttemptOutlasts(s *State, attempt *Attempt) {
	delivery := s.DeliveryOf(attempt.DeliveryID)
	if !delivery.Terminal() || delivery.Gone {
		return
	}
	if shortest, longest := s.retentions(delivery.Group); longest > 0 && attempt.Expires < delivery.EndedAt+bson.DateTime(shortest.Milliseconds()) {
		s.Violate("expected attempt %d to be kept as long as delivery %s; saw an earlier expiry", attempt.Number, delivery.ID)
	}
}

// disturbs reports whether the event can keep the creator of a delivery from moving the cursor past
// its event. Another replica then does that only when the delivery's retention is over.
func disturbs(event *journal.Event) bool {
	switch event.Kind {
	case journal.FaultStruck:
		return event.Data.(*journal.Fault).Kind != faults.ClusterTimeJump
	case journal.ProcessClosing, journal.ProcessDied, journal.EngineClosing, journal.Unsubscribed:
		return true
	}
	return false
}

// checkPassed judges the cursor while cluster time is stuck. The deletion of a delivery waits for
// both, so it does not show that. Nobody owns the new position of a restamped event.
func checkPassed(s *State, delivery *Delivery, undisturbedUntil time.Duration) {
	event, subscription := s.EventOf(delivery.EventID), s.SubscriptionOf(delivery.Group, delivery.Topic)
	if s.jump == 0 || event == nil || event.First != event.Position || subscription == nil || subscription.Cursors.passed(event.Position) {
		return
	}
	var grace time.Duration
	for _, e := range s.Engines {
		grace = max(grace, 5*e.LockTimeout+4*e.PollInterval+idleClusterTime+min(s.jump, protocol.StuckWindow))
	}
	if max(delivery.Ended, s.LastFault, endOfLegacyWindow(s, delivery))+grace < undisturbedUntil {
		s.Violate("expected the cursor of group %s to pass the event of finished delivery %s; saw it stay before", delivery.Group, delivery.ID)
	}
}
