package properties

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A finished delivery and its attempts go soon after its completion or dismissal plus the
// retention, or after the event's visibility window or the audit's reach, if that is later. A
// replica deletes them, or gives them all that date as their expiry. Without a replica, any open
// engine deletes them at its next review.
// A subscription lists the events that it skips only until its cursor has passed them.
// A retry removes the expiry: from the delivery at once, from its attempts before the next one.
// An event's retention begins after its delay, and may count from cluster time. I1 says what must
// outlast it.
var retention = Property{
	ID: "I10", Name: "retention",
	Statement: "Events and history are kept for the configured retention, and what is finished is deleted after it. " +
		"Pending deliveries never expire.",
	SkipsCommands: true,
	New:           func() Checker { return &retentionChecker{} },
}

type retentionChecker struct {
	closing time.Duration // when an engine last began to close
	// disturbed is when a process first closed or left, or a fault struck that is not of the clock.
	disturbed time.Duration
	leftovers []leftoverEnd
}

func (d *retentionChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.EngineClosing || (event.Kind == journal.ProcessClosing && !s.closedAllEngines(event.Process)) {
		d.closing = event.Time
	}
	if d.disturbed == 0 && disturbs(event) {
		d.disturbed = max(1, event.Time)
	}
	if c := s.Subscription; c != nil && c.Before != nil && c.After.Cursors != c.Before.Cursors &&
		len(c.After.Skipped) > 0 && c.After.recreated.step == 0 &&
		!slices.ContainsFunc(c.After.Skipped, func(position Position) bool {
			// A process that moves one cursor may not know yet that another moved the other.
			moved := c.After.Cursors.Legacy != c.Before.Cursors.Legacy
			return !c.After.Cursors.passed(position) || position.Legacy() != moved
		}) {
		s.Violate("expected group %s to drop the skip list of topic %s once its cursor has passed; "+
			"saw %d entries",
			c.After.Group, c.After.Topic, len(c.After.Skipped))
	}
	if c := s.Delivery; c != nil {
		checkExpiry(s, c.Before, c.After)
	}
	if c := s.Attempt; c != nil && c.Before == nil {
		checkKept(s, s.DeliveryOf(c.After.DeliveryID))
	}
	if c := s.Attempt; c != nil && c.Before != nil && c.Before.Status == "pending" && c.After.Status != "pending" {
		if delivery := s.DeliveryOf(c.After.DeliveryID); delivery != nil && delivery.Gone {
			d.leftovers = append(d.leftovers, leftoverEnd{c.After, s.enginesOf(event.Process), event.Time})
		}
	}
	if event.Kind == journal.Deleted {
		checkRetained(s, event.Data.(*journal.Write))
		checkHistoryRetained(s, event.Data.(*journal.Write))
	}
	if c := s.Attempt; c != nil && c.After.Expires != 0 {
		if delivery := s.DeliveryOf(c.After.DeliveryID); delivery != nil && s.underWay(delivery) {
			s.Violate("expected no expiry while a delivery is pending; "+
				"saw one on attempt %d of delivery %s",
				c.After.Number, c.After.DeliveryID)
		}
		if c.Before == nil || c.Before.Expires != c.After.Expires {
			checkAttemptOutlasts(s, c.After)
		}
		if c.After.Status == "pending" {
			s.Violate("expected no expiry on a pending attempt; saw one on attempt %d of delivery %s",
				c.After.Number, c.After.DeliveryID)
		}
	}
}

// underWay reports whether the delivery is pending and, if it was retried, has its next attempt.
func (s *State) underWay(d *Delivery) bool {
	return !d.Terminal() && int64(len(s.AttemptsOf(d.ID))) > d.retry.after
}

// checkRetained judges the deletion of an event by a collector.
func checkRetained(s *State, write *journal.Write) {
	event := s.EventOf(write.Key)
	if event == nil || write.Point != string(protocol.EventDelete) {
		return
	}
	s.checked()
	if event.Expires == 0 || s.virtual(event.Expires) > s.latest(s.Now) {
		s.Violate("expected event %s to be kept for its retention; saw it deleted before the end of that", event.ID)
	}
}

// checkCollected judges an event that is still stored at the end of the run.
func (d *retentionChecker) checkCollected(s *State, event *Event) {
	if event.Expires == 0 || event.hasTTL || event.marked {
		return
	}
	finished := max(s.virtual(event.Expires), s.LastFault, s.lastAction)
	for _, subscription := range s.Subscriptions {
		if subscription.Topic == event.Topic && !subscription.Cursors.passed(event.Position) {
			return
		}
		finished = max(finished, s.servedSince(subscription.Group, subscription.Topic))
	}
	for _, delivery := range s.Deliveries {
		if delivery.EventID != event.ID {
			continue
		}
		if !delivery.Terminal() || delivery.failed() {
			return
		}
		finished = max(finished, delivery.Ended)
	}
	var grace time.Duration
	for _, e := range s.Engines {
		review := cmp.Or(e.KeepsEvents/protocol.ReviewsPerRetention, 24*time.Hour)
		grace = max(grace, review+2*(protocol.CollectInterval+e.PollInterval))
	}
	if finished+grace+s.stallTime(allProcesses, finished, s.Now) < d.closing {
		s.Violate("expected finished event %s to be deleted within %v after its retention; saw it stay", event.ID, grace)
	}
}

func checkKept(s *State, d *Delivery) {
	expires := func(a *Attempt) bool { return a.Expires != 0 && !a.Gone }
	if d != nil && d.retry.after > 0 && !d.retry.overtaken && s.underWay(d) && slices.ContainsFunc(s.AttemptsOf(d.ID), expires) {
		s.Violate("expected retried delivery %s to keep its attempts; saw one with an expiry", d.ID)
	}
}

func checkExpiry(s *State, before, after *Delivery) {
	switch {
	case after.kept && !after.failed():
		s.Violate("expected only a failure to be kept for ever; saw delivery %s kept", after.ID)
	case after.Terminal() && after.EndedAt == 0:
		s.Violate("expected the retention of delivery %s to count from its end; saw no date for that", after.ID)
	case before != nil && before.failed() && after.Expires == 0: // a failure is protected, or dismissed
	case before != nil && after.Terminal() && before.Expires != 0 && after.Expires != before.Expires:
		s.Violate("expected the expiry of delivery %s to be final; saw it changed or removed",
			after.ID)
	case after.Expires == 0:
	case !after.Terminal():
		s.Violate("expected no expiry on a pending delivery; saw one on delivery %s", after.ID)
	default:
		s.checked()
		kept := time.Duration(after.Expires-after.finishedAt()) * time.Millisecond
		sinceEnd := time.Duration(after.Expires-after.EndedAt) * time.Millisecond
		event := s.events[after.EventID]
		inWindow := event != nil &&
			after.Expires <= bson.DateTime(event.Position.Sequence.T+protocol.VisibilitySeconds)*1000
		configured := func(e *Engine) bool {
			extended := inWindow || isAuditDeadline(after.Expires, event, e.Retention)
			if e.Prefix == unknownPrefix { // its options are unknown, so any retention may be its own
				return kept >= 0
			}
			return kept == e.Retention || (sinceEnd == e.Retention && !e.keepsUnfinished) || (extended && e.Retention > 0 && kept > e.Retention)
		}
		if !slices.ContainsFunc(s.Engines, configured) {
			s.Violate("expected delivery %s to be kept for the configured retention; saw %v",
				after.ID, kept)
		}
	}
}

// expiryTolerance is the allowed error of an event's expiry. It is computed before the event
// becomes visible, which can take long.
const expiryTolerance = 10 * time.Minute

// checkEventExpiry ignores events that no engine stored.
func checkEventExpiry(s *State, event *Event) {
	kept, published := s.virtual(event.Expires)-event.Stored-event.delay, false
	// A publisher extrapolates the server's time by its own clock, which may run fast.
	gained := time.Duration(event.Stored.Hours() * float64(s.drift[event.author.Process]))
	for _, e := range s.Engines {
		if e.Process != event.author.Process || e.Prefix != event.prefix {
			continue
		}
		published = true
		if e.KeepsEvents == 0 && event.Expires == 0 ||
			event.Expires != 0 && max(kept-s.jump-gained-e.KeepsEvents, e.KeepsEvents-kept) < expiryTolerance {
			return
		}
	}
	if published {
		s.Violate("expected event %s to be kept for its publisher's retention; saw %v",
			event.ID, kept)
	}
}

func (d *retentionChecker) Finish(s *State) {
	for _, event := range s.Events {
		checkEventExpiry(s, event)
		if !event.Gone {
			d.checkCollected(s, event)
		}
	}
	for _, ended := range d.leftovers {
		checkLeftoverGoes(s, ended)
	}
	for _, delivery := range s.Deliveries {
		if delivery.Terminal() && !delivery.Gone && !(delivery.kept && delivery.failed()) {
			checkHistoryGoes(s, delivery, min(d.closing, s.servedUntil(delivery.Group, delivery.Topic)))
			checkReviewed(s, delivery)
			checkPassed(s, delivery, d.disturbed)
		}
	}
}

// endOfLegacyWindow is when the cursor may pass a delivery's event, or 0 if that is no legacy
// event. A delivery that expired earlier could be created again.
func endOfLegacyWindow(s *State, delivery *Delivery) (end time.Duration) {
	event := s.EventOf(delivery.EventID)
	if event == nil || !event.Position.Legacy() {
		return 0
	}
	for _, e := range s.Engines {
		end = max(end, s.virtual(event.Position.CreatedAt)+e.legacyWindow)
	}
	return end
}
