package invariant

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// This invariant holds the engine to what its user was told, and excuses no default.
// Waiting work is not lost, however long the run; I8 says when it is overdue.
//
// A group that replaces another must deliver what that has not finished. An unacknowledged event
// must get its delivery within the audit's bound. No other event than a late one of those may need
// the audit.
var noLoss = Property{
	ID: "I1", Name: "no-loss",
	Statement: "Once Publish has returned nil, each subscribed group handles the event, or it waits, or it is listed " +
		"as failed and can be retried. Only an operator, or an option that asks for a loss, excuses that. Any other " +
		"stored event is delivered too, if it became visible within the limits of the audit.",
	New: func() Checker { return &noLossChecker{open: map[int]bool{}} },
}

type noLossChecker struct {
	open   map[int]bool // processes that are in service: neither they nor the run have begun to close
	closed int          // step at which the last one began to close, or to close its last engine; or 0

	closedAt   time.Duration // the time of that step
	subscribed time.Duration // when a process last subscribed
}

func (l *noLossChecker) Observe(s *State, event *journal.Event) {
	if s.Unstored {
		s.Violate("expected the event that %s published to be stored; "+
			"saw an acknowledgement, but no event",
			s.Journal.ProcessName(event.Process))
	}
	if c := s.Delivery; c != nil && c.Before == nil {
		checkNotMissed(s, c.After)
	}
	if c := s.Delivery; c != nil && (c.Before == nil || reopened(c, event)) {
		checkHasItsEvent(s, c.After)
	}
	switch event.Kind {
	case journal.Deleted, journal.Expired:
		checkDeletion(s, event)
		return
	case journal.Published:
		if stored := s.EventOf(event.Data.(*journal.Publication).Event); stored != nil && stored.collected && stored.Acknowledged {
			checkEventCouldGo(s, stored)
		}
		return
	case journal.Subscribed:
		l.subscribed = event.Time
		return
	case journal.ProcessStarted:
		l.open[event.Process] = !event.Data.(*journal.Life).InShutdown
	case journal.ProcessDied, journal.ProcessClosing:
		delete(l.open, event.Process)
	case journal.EngineOpened, journal.EngineClosing:
	default:
		return
	}
	for process := 1; process <= len(s.Journal.Processes); process++ {
		if l.open[process] && !s.closedAllEngines(process) {
			l.closed = 0
			return
		}
	}
	if l.closed == 0 {
		l.closed = event.Step
		l.closedAt = event.Time
	}
}

// checkNotMissed judges a new delivery. The audit would hide a cursor that loses events, though it
// has limits, and delivers late and out of order.
func checkNotMissed(s *State, delivery *Delivery) {
	event, subscription := s.EventOf(delivery.EventID), s.SubscriptionOf(delivery.Group, delivery.Topic)
	if event == nil || subscription == nil || event.Position.Legacy() || s.orphaned(event) {
		return
	}
	audited := max(s.Now, s.jumpedTo)-s.stampedAt(event.Position.Sequence) >= protocol.AuditWindow
	if audited && subscription.Cursors.passed(event.Position) && firstDelivery(s, delivery.Group, event.ID) == delivery {
		s.Violate("expected event %s to get its delivery before the cursor of group %s passed it; saw only the audit find it",
			event.ID, delivery.Group)
	}
}

// Finish expects the delivery of the events that were published while, or before, some process was
// in service. No engine is given the time to deliver a later one.
func (l *noLossChecker) Finish(s *State) {
	for _, event := range s.Events {
		if l.closed > 0 && event.step > l.closed {
			continue
		}
		for _, subscription := range s.Subscriptions {
			switch {
			case !s.Deserves(subscription, event) || subscription.successor != "":
			case event.Acknowledged:
				checkAccountedFor(s, subscription, event)
			case !subscription.paused:
				l.checkUnacknowledged(s, subscription, event)
			}
		}
	}
}

// checkUnacknowledged requires only the creation of the delivery. Nobody waits for such an event,
// so a run may end at any time.
func (l *noLossChecker) checkUnacknowledged(s *State, subscription *Subscription, event *Event) {
	undisturbed, _ := s.undisturbedSince(subscription.Group)
	since := max(s.publishedBy(event), undisturbed, s.jumpedTo, l.subscribed)
	bound := s.auditDelay(subscription.Group) + s.stallTime(allProcesses, since, s.Now)
	if s.excused(byLateEvent, s.orphaned(event) && !s.auditCovers(subscription, event, since+bound)) {
		return
	}
	waited := s.Now
	if l.closed > 0 {
		waited = l.closedAt
	}
	waited = min(waited, s.servedUntil(subscription.Group, subscription.Topic))
	delivery := firstDelivery(s, subscription.Group, event.ID)
	if delivery != nil {
		waited = delivery.Created
		s.checked()
	}
	if waited > since+bound {
		s.Violate("expected stored event %s to reach group %s within %v of the last fault; saw no delivery by then",
			event.ID, subscription.Group, bound)
	}
}

// firstDelivery returns nil if the event has never had a delivery in the group.
func firstDelivery(s *State, group, event string) *Delivery {
	for _, d := range s.deliveriesOfEvent[event] {
		if d.Group == group {
			return d
		}
	}
	return nil
}

// checkAccountedFor requires that an acknowledged event has a delivery, or that a scan will still
// find it. What has become of a delivery or of a deleted event was judged when it happened.
func checkAccountedFor(s *State, subscription *Subscription, event *Event) {
	s.checked()
	if event.Gone || event.marked || firstDelivery(s, subscription.Group, event.ID) != nil {
		return
	}
	if subscription.Cursors.passed(event.Position) || slices.Contains(subscription.Skipped, event.Position) {
		s.Violate("expected acknowledged event %s to reach group %s; saw the group pass it without a delivery",
			event.ID, subscription.Group)
	}
}

// checkHasItsEvent judges a delivery that has just been created or retried.
func checkHasItsEvent(s *State, d *Delivery) {
	event := s.EventOf(d.EventID)
	// A late command of a takeover that was rolled back can leave a delivery. The next one discards
	// it.
	if s.SubscriptionOf(d.Group, d.Topic) == nil {
		return
	}
	if event != nil && event.collected && s.checkedUnless(byOption, s.hasAskedForLoss(d.Group)) {
		s.Violate("expected a delivery to group %s only for a stored event; saw one for event %s, which the collector has deleted",
			d.Group, event.ID)
	}
}

// checkDeletion judges a document that has just been deleted.
func checkDeletion(s *State, deletion *journal.Event) {
	write := deletion.Data.(*journal.Write)
	if !s.ofEngine(write) || deletion.Kind == journal.Deleted && write.Point != string(protocol.EventDelete) && !isRetention(write) {
		return // somebody has deleted it by hand, or has removed its group
	}
	if event := s.EventOf(write.Key); event != nil && strings.HasSuffix(write.Collection, ".events") {
		checkEventCouldGo(s, event)
	}
	if d := s.DeliveryOf(write.Key); d != nil && d.failed() && s.checkedUnless(byOption, s.asksForLoss(d.Group, d.Topic)) {
		s.Violate("expected the failure of event %s in group %s to be listed until an operator acts; saw it expire",
			d.EventID, d.Group)
	}
}

// checkEventCouldGo judges an event that retention has deleted. Every group that is owed it, or has
// a delivery of it, must have finished it.
func checkEventCouldGo(s *State, event *Event) {
	hadGroup := false
	for _, subscription := range s.Subscriptions {
		wasRemovedBefore := subscription.gone && subscription.removed && subscription.goneAt < min(event.Stored, s.stampedAt(event.First.Sequence))
		hadGroup = hadGroup || (subscription.Topic == event.Topic && !wasRemovedBefore)
		isOwed := event.Acknowledged && s.Deserves(subscription, event)
		hasDelivery := subscription.Topic == event.Topic && firstDelivery(s, subscription.Group, event.ID) != nil
		if !subscription.gone && !subscription.removing && (isOwed || hasDelivery) {
			checkEventWasFinished(s, subscription, event)
		}
	}
	if !hadGroup && s.checkedUnless(byOption, s.publisherLetsExpire(event)) {
		s.Violate("expected event %s to be kept until its topic has a group; saw it deleted", event.ID)
	}
}

func checkEventWasFinished(s *State, subscription *Subscription, event *Event) {
	state := "undiscovered"
	for _, d := range s.deliveriesOfEvent[event.ID] {
		switch {
		case d.Group != subscription.Group:
		case d.failed() && !d.Gone:
			state = "failed"
		case d.Terminal() || d.Gone:
			s.checked()
			checkKeyCouldGo(s, subscription, event, d)
			return
		default:
			state = d.Status
		}
	}
	if s.checkedUnless(byOption, s.asksForLoss(subscription.Group, subscription.Topic)) &&
		!s.excused(byForeignTTL, event.hasTTL && s.mayBeUnprotected(subscription, event)) {
		s.Violate("expected event %s to be kept until group %s has finished it; saw it deleted while it was %s",
			event.ID, subscription.Group, state)
	}
}

// checkKeyCouldGo judges the deletion of a finished event that has a Key. A delivery that stays
// would hide the next event with that key, although its Publish returns nil.
func checkKeyCouldGo(s *State, subscription *Subscription, event *Event, d *Delivery) {
	keepsHistoryLonger := func(e *Engine) bool {
		return e.consumesIn(d.Group) && (e.Retention == 0 || slices.ContainsFunc(s.Engines, func(other *Engine) bool {
			return other.consumesIn(d.Group) && other.KeepsEvents < e.Retention
		}))
	}
	// The collector reads the cursor first, and a fault can put any time between the two.
	wasPassed := subscription.Cursors.passed(event.Position) && !event.marked && subscription.successor == "" &&
		subscription.cursorMoved < s.Now && !s.faultedSince(s.event.Process, subscription.cursorMoved)
	if event.key != "" && event.collected && !d.Gone && wasPassed && !slices.ContainsFunc(s.Engines, keepsHistoryLonger) {
		s.Violate("expected event %s to keep its Key taken while group %s has its delivery; saw it deleted", event.ID, d.Group)
	}
}

// publisherLetsExpire reports whether the event's publisher has ExpireUnfinished, or is no engine.
func (s *State) publisherLetsExpire(event *Event) bool {
	return !slices.ContainsFunc(s.enginesOfLife(event.author), func(e *Engine) bool { return e.keepsUnfinished })
}

func (s *State) enginesOfLife(author Claimer) []*Engine {
	return slices.DeleteFunc(slices.Clone(s.Engines), func(e *Engine) bool { return e.Process != author.Process || e.Life != author.Life })
}

// mayBeUnprotected reports whether an event can still have the TTL that Pulse has given it. Any
// open engine removes that within a pass of the collector.
func (s *State) mayBeUnprotected(subscription *Subscription, event *Event) bool {
	isOfPulse := event.author.Process == 0 || event.Position.Legacy() || !s.reportsEngine(event.author.Process)
	return isOfPulse && !s.collectorHadTime(event.prefix, max(event.Stored, subscription.since))
}
