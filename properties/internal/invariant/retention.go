package invariant

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The collector of any open engine deletes a finished delivery and its attempts soon after its
// completion or dismissal plus the retention, or after the audit's reach, if that is later. It must
// wait until the cursor has passed the event, or the event is gone.
// A subscription lists the events that it skips only until its cursor has passed them.
// A retry removes the expiry: from the delivery at once, from its attempts before the next one.
// An event's retention is the longest of its publisher's and its groups'. It begins after its
// delay, and may count from cluster time. I1 says what must outlast it.
var retention = Property{
	ID: "I10", Name: "retention",
	Statement: "Events and history are kept for the configured retention, and what is finished is deleted after it. " +
		"Pending deliveries never expire.",
	SkipsCommands: true,
	New:           func() Checker { return &retentionChecker{} },
}

type retentionChecker struct {
	// disturbed is when a process first closed or left, or a fault struck that is not of the clock.
	disturbed time.Duration
}

func (d *retentionChecker) Observe(s *State, event *journal.Event) {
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
			checkLeftoverGoes(s, c.After)
		}
	}
	if write, ok := event.Data.(*journal.Write); ok && event.Kind == journal.Wrote && isKeeping(write) {
		checkKeptFor(s, s.EventOf(write.Key))
	}
	if event.Kind == journal.Deleted {
		checkRetained(s, event)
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
	return !d.Terminal() && !d.Gone && int64(len(s.AttemptsOf(d.ID))) > d.retry.after
}

// checkRetained judges the deletion of an event by a collector.
func checkRetained(s *State, deletion *journal.Event) {
	write := deletion.Data.(*journal.Write)
	event := s.EventOf(write.Key)
	if event == nil || write.Point != string(protocol.EventDelete) {
		return
	}
	s.checked()
	if event.Expires == 0 || s.virtual(event.Expires) > s.latest(s.Now)+s.setBack {
		s.Violate("expected event %s to be kept for its retention; saw it deleted before the end of that", event.ID)
	}
	checkCollected(s, event)
	for _, sub := range s.Subscriptions {
		// A group that has subscribed during the collector's pass was too late to ask.
		isKnown := sub.subscribedStep > 0 && sub.since < s.Now && !s.faultedSince(deletion.Process, sub.since) &&
			!s.stalledSince(deletion.Process, sub.since)
		if shortest, _ := s.wantedUntil(sub, event); isKnown && shortest > s.latest(s.Now)+s.setBack {
			s.Violate("expected event %s to be kept for the retention of group %s; saw it deleted before the end of that", event.ID, sub.Group)
		}
	}
}

const forever = time.Duration(math.MaxInt64 / 2)

// wantedUntil returns the earliest and the latest end of an event's retention in a group, whose
// replicas may differ. Under its first policy, the longest of those that have subscribed applies.
func (s *State) wantedUntil(sub *Subscription, event *Event) (earliest, latest time.Duration) {
	if sub.Topic != event.Topic || sub.gone || sub.removing {
		return 0, 0
	}
	published := event.created
	if !event.First.Legacy() {
		published = s.stampedAt(event.First.Sequence)
	}
	if event.delay > 0 {
		published = max(published, event.notBefore)
	}
	earliest = forever
	var agreed time.Duration
	for _, e := range s.Engines {
		if e.consumesIn(sub.Group) && e.Prefix != unknownPrefix {
			end := published + cmp.Or(e.KeepsEvents, forever/2)
			earliest, latest = min(earliest, end), max(latest, end+time.Second)
			if at, ok := e.subscribedAt[sub.Topic]; ok && sub.version == 0 && sub.recreated.step == 0 && at < event.Stored {
				agreed = max(agreed, end)
			}
		}
	}
	return min(max(earliest, agreed), latest), latest
}

// checkKeptFor judges a later date for an event: half of its age more if it is held, and otherwise
// the time for a retry or a discovery.
func checkKeptFor(s *State, event *Event) {
	if event == nil {
		return
	}
	wait := max(min((s.Now+s.setBack-min(event.Stored, event.created)+time.Second)/2, protocol.MaxReviewWait), protocol.RetryDeadline, s.longestLease())
	if limit := max(s.virtual(event.Expires), s.latest(s.Now)+s.setBack+wait+expiryTolerance); event.keptUntil > limit && event.Stored > 0 {
		s.Violate("expected event %s to be reviewed again by %v; saw it kept until %v", event.ID, limit, event.keptUntil)
	}
}

// checkCollected judges for how long an event has stayed: until its deletion, or the end of the
// run. The collector stops at an earlier event of the topic that must stay, so all of those must be
// finished too.
func checkCollected(s *State, event *Event) {
	if event.keptUntil == 0 || event.keptUntil > s.Now || event.hasTTL {
		return
	}
	due := event.keptUntil
	for _, other := range s.Events {
		until := other.keptUntil
		if other.formerlyUntil > 0 && s.Now-other.prolongedAt <= s.longestLease() { // by this pass, or the last
			until = other.formerlyUntil
		}
		if other.Topic != event.Topic || (other.Gone && other.goneAt < due) || until == 0 || until > event.keptUntil {
			continue
		}
		finished, ok := other.goneAt, true
		if !other.Gone || other.goneAt == s.Now {
			finished, ok = s.finishedSince(other)
		}
		if !ok {
			return
		}
		due = max(due, finished)
	}
	if s.collectorHadTime(event.prefix, due) {
		s.Violate("expected finished event %s to be deleted by the collector's next pass after %v; saw it stay until %v", event.ID, due, s.Now)
	}
}

// finishedSince returns since when no group has needed or wanted the event, or false if one does.
func (s *State) finishedSince(event *Event) (since time.Duration, ok bool) {
	hasGroup := false
	for _, sub := range s.Subscriptions {
		if sub.Topic != event.Topic || sub.gone {
			continue
		}
		if event.marked || (!sub.Cursors.passed(event.Position) && !s.delivered(sub.Group, event.ID)) {
			return 0, false
		}
		_, wanted := s.wantedUntil(sub, event)
		since, hasGroup = max(since, wanted, sub.cursorMoved, sub.recreated.at), true
	}
	for _, d := range s.deliveriesOfEvent[event.ID] {
		if d.holdsKey() {
			return 0, false
		}
		since = max(since, d.freedKey)
	}
	return since, hasGroup && !s.removedFrom(event.Topic)
}

// collectorHadTime reports whether some engine was open for long enough after the given time, and
// after the last fault, to have seen a pass begin and end. A fault in any process counts, since any
// may hold the collector's lease.
func (s *State) collectorHadTime(prefix string, since time.Duration) bool {
	since = max(since, s.disturbedUntil(allProcesses), s.jumpedTo)
	return slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		interval := protocol.CollectInterval
		for _, kept := range []time.Duration{e.Retention, e.KeepsEvents} {
			interval = min(interval, cmp.Or(kept/protocol.PassesPerRetention, interval))
		}
		from, until := max(since, e.opened), e.until
		if until == 0 && e.Life == s.Life(e.Process) && !e.died {
			until = s.Now
		}
		grace := 2*(interval+2*e.PollInterval) + s.longestLease() + idleClusterTime + s.slack + 2*protocol.SkippedPolls(s.Now)
		return e.Prefix == prefix && from+grace+s.stallTime(allProcesses, from, s.Now) < until
	})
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
	gained := s.dateErrorOf(event)
	for _, e := range s.Engines {
		if e.Process != event.author.Process || e.Prefix != event.prefix {
			continue
		}
		published = true
		if e.KeepsEvents == 0 && event.Expires == 0 ||
			event.Expires != 0 && max(kept-s.jump-e.KeepsEvents, e.KeepsEvents-kept)-gained < expiryTolerance {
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
			checkCollected(s, event)
		}
	}
	for _, attempt := range s.Attempts {
		if attempt.Status == "pending" && !attempt.Gone {
			checkLeftoverEnds(s, attempt)
		}
	}
	for _, delivery := range s.Deliveries {
		if delivery.Terminal() && !delivery.Gone && !(delivery.kept && delivery.failed()) {
			checkHistoryGoes(s, delivery)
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
