package invariant

import (
	"cmp"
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
	from := s.virtual(d.finishedAt())
	// With ExpireUnfinished, the deletion of a failure can be under way when it is dismissed.
	if ended := s.virtual(d.EndedAt); s.hasAskedForLoss(d.Group) && ended+kept <= from {
		from = ended
	}
	return from + kept, kept > 0 && d.Terminal()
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
	case !ends || delivery.Expires == 0 && at > s.latest(s.Now)+s.setBack:
		s.Violate("expected delivery %s to be kept for the configured retention; saw its history deleted earlier", delivery.ID)
	case attempt == nil:
		if delivery.Expires == 0 {
			checkHistoryGoes(s, delivery)
		}
		for _, left := range s.AttemptsOf(delivery.ID) {
			if !left.Gone && left.Expires == 0 && left.Status != "pending" && left.EndedAt <= s.virtual(delivery.EndedAt) {
				s.Violate("expected attempt %d to be deleted with delivery %s; saw it stay", left.Number, delivery.ID)
			}
		}
	}
}

// checkHistoryGoes judges for how long a finished delivery has stayed: until its deletion, or the
// end of the run. Its group need not have a replica.
func checkHistoryGoes(s *State, delivery *Delivery) {
	if delivery.Expires != 0 { // Pulse has given it a TTL
		for _, attempt := range s.AttemptsOf(delivery.ID) {
			protected := delivery.failed() && attempt.Expires == 0 // a collector keeps the attempts first
			if !attempt.Gone && attempt.Status != "pending" && attempt.Expires != delivery.Expires && !protected {
				s.Violate("expected attempt %d to expire with delivery %s; saw a different expiry", attempt.Number, delivery.ID)
			}
		}
		return
	}
	event, sub := s.EventOf(delivery.EventID), s.SubscriptionOf(delivery.Group, delivery.Topic)
	if event == nil || sub == nil || sub.gone || sub.keepsHistory <= 0 || sub.keepsHistory > s.Now.Milliseconds() || delivery.failed() {
		return
	}
	kept := time.Duration(sub.keepsHistory) * time.Millisecond
	stamped := max(event.Stored, event.restampedAt, s.stampedAt(event.Position.Sequence))
	due := max(max(delivery.Ended, s.virtual(delivery.finishedAt()), stamped)+kept, stamped+protocol.VisibilitySeconds*time.Second,
		sub.since, sub.recreated.at, sub.replaced, sub.keepsSince, s.actedOn[delivery.Group])
	switch {
	case event.Gone:
		due = max(due, event.goneAt)
	case event.marked || !sub.Cursors.passed(event.Position) || sub.successor != "":
		return // it keeps its event from running again
	default:
		due = max(due, sub.cursorMoved)
	}
	if s.collectorHadTime(event.prefix, due) {
		s.Violate("expected finished delivery %s to be deleted by the collector's next pass after %v; saw it stay until %v", delivery.ID, due, s.Now)
	}
}

// checkLeftoverGoes judges the end of an attempt whose delivery was deleted before it. That write
// must give it an expiry, since no query finds the attempt again.
func checkLeftoverGoes(s *State, a *Attempt) {
	if sub := s.SubscriptionOf(a.Group, a.Topic); a.Expires == 0 && sub != nil && sub.keepsHistory > 0 && !s.removedFrom(a.Topic) {
		s.Violate("expected attempt %d, which has outlasted delivery %s, to get an expiry; saw none", a.Number, a.DeliveryID)
	}
}

// checkLeftoverEnds judges an attempt that is still pending at the end of the run, although its
// delivery has ended. A replica looks for such attempts every few leases, at worst one at a time.
func checkLeftoverEnds(s *State, a *Attempt) {
	d, sub := s.DeliveryOf(a.DeliveryID), s.SubscriptionOf(a.Group, a.Topic)
	if d == nil || !d.Terminal() || sub == nil || sub.paused || sub.gone {
		return
	}
	rounds := 2
	for _, other := range s.Attempts {
		if other.Group == a.Group && other.Status == "pending" {
			rounds++
		}
	}
	pace := s.paceOf(a.Group)
	bound := time.Duration(rounds)*(protocol.SweepLeases*pace.lock+pace.poll) + s.setBack
	if s.wasServedFor(sub, max(d.lastWrite.at, a.Due, a.LockedUntil), bound) {
		s.Violate("expected attempt %d, which has outlasted delivery %s, to end within %v; saw it stay pending", a.Number, d.ID, bound)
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
// its event. The cursor then waits for the topic's next event.
func disturbs(event *journal.Event) bool {
	switch event.Kind {
	case journal.FaultStruck:
		return event.Data.(*journal.Fault).Kind != faults.ClusterTimeJump
	case journal.ProcessClosing, journal.ProcessDied, journal.EngineClosing, journal.Unsubscribed:
		return true
	}
	return false
}

// checkPassed judges the cursor, for which the deletion of a delivery waits. Nobody owns the new
// position of a restamped event.
func checkPassed(s *State, delivery *Delivery, undisturbedUntil time.Duration) {
	event, subscription := s.EventOf(delivery.EventID), s.SubscriptionOf(delivery.Group, delivery.Topic)
	if event == nil || event.Gone || event.First != event.Position || subscription == nil || subscription.Cursors.passed(event.Position) {
		return
	}
	var grace time.Duration
	for _, e := range s.Engines {
		grace = max(grace, 5*e.LockTimeout+4*e.PollInterval+idleClusterTime+min(s.jump, protocol.StuckWindow))
	}
	if max(delivery.Ended, endOfLegacyWindow(s, delivery))+grace+s.stallTime(allProcesses, delivery.Ended, s.Now) < undisturbedUntil {
		s.Violate("expected the cursor of group %s to pass the event of finished delivery %s; saw it stay before", delivery.Group, delivery.ID)
	}
}
