package invariant

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Once retention has removed the delivery, this holds only if the subscription is not deleted and
// the publisher has stopped retrying. It also holds for the groups that replace this one, if the
// handler obeyed the pause and kept its lease.
var acknowledged = Property{
	ID: "I11", Name: "acknowledged",
	Statement: "Once its success is recorded, an event is not handled again in that group, or in those that replace it. " +
		"After a takeover or the expiry of its history, this holds unless the subscription is deleted or Publish is still retrying.",
	SkipsCommands: true,
	New: func() Checker {
		return &acknowledgedChecker{succeeded: map[string]success{}, lapsed: map[string]bool{}}
	},
}

type acknowledgedChecker struct {
	succeeded map[string]success // by group and event
	lapsed    map[string]bool    // attempts whose lease was over before a write
}

type success struct {
	delivery string
	at       time.Duration
	awaited  bool // by a group that takes over
}

func (d *acknowledgedChecker) Observe(s *State, event *journal.Event) {
	if c := s.Attempt; c != nil {
		d.wrote(s, c)
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := event.Data.(*journal.Attempt)
	previous, known := d.succeeded[started.Group+"\x00"+started.Event]
	isRepeat := known && !s.isReborn(started.Event, previous.at) && previous.at <= s.earliestAction(event.Process)
	if isRepeat && !s.forgotten(previous.delivery, previous.at) && !s.excused(byClock, s.wasReapedEarly(s.Handlers[len(s.Handlers)-1])) {
		s.Violate("expected no redelivery after a recorded success; "+
			"saw group %s handle event %s again",
			started.Group, started.Event)
	}
	for old := range s.replacedGroups(s.Handlers[len(s.Handlers)-1]) {
		d.checkSuccessor(s, old.Group, started.Group, started.Event)
	}
}

func (d *acknowledgedChecker) wrote(s *State, c *Change[Attempt]) {
	now := c.After
	if c.Before != nil && c.Before.Status == "pending" && c.Before.Token != "" && c.Before.LockedUntil <= s.latest(s.Now) {
		d.lapsed[now.ID] = true
	}
	if now.Status == "success" && (c.Before == nil || c.Before.Status != "success") {
		s.checked() // against every later start
		h, subscription := s.currentHandler(now), s.SubscriptionOf(now.Group, now.Topic)
		awaited := h != nil && subscription != nil && !d.lapsed[now.ID] && s.awaitedBySuccessor(subscription, h)
		d.succeeded[now.Group+"\x00"+now.EventID] = success{now.DeliveryID, s.Now, awaited}
		if awaited && subscription.successor != "" && slices.ContainsFunc(s.Handlers, func(other *Handler) bool {
			return other.Group == subscription.successor && other.EventID == now.EventID
		}) {
			d.checkSuccessor(s, subscription.Group, subscription.successor, now.EventID)
		}
	}
}

func (d *acknowledgedChecker) checkSuccessor(s *State, old, successor, id string) {
	previous := d.succeeded[old+"\x00"+id]
	if previous.awaited && !s.isReborn(id, previous.at) && s.knownToSuccessors(previous.delivery) {
		s.Violate("expected event %s, which succeeded in group %s, to stay there; saw its successor %s handle it too",
			id, old, successor)
	}
}

func (d *acknowledgedChecker) Finish(*State) {}

// isReborn reports whether the event was stored after a time. Retention has then freed its Key, and
// it is a new event with the same ID.
func (s *State) isReborn(id string, since time.Duration) bool {
	event := s.EventOf(id)
	return event != nil && event.key != "" && event.Stored > since
}

// forgotten reports whether the group can take a delivery's event for a new one. Retention has
// removed the delivery, and the cursor no longer stands in for it: the publication has outlasted
// the delivery, or the subscription was deleted and recreated after the given time.
func (s *State) forgotten(delivery string, at time.Duration) bool {
	known := s.deliveries[delivery]
	if known == nil || !known.Gone {
		return false
	}
	subscription := s.SubscriptionOf(known.Group, known.Topic)
	wasDeleted := subscription != nil && subscription.recreated.step != 0 && at < subscription.recreated.at
	return s.excused(byLongPublish, s.outlasted(delivery)) || s.excused(byHand, wasDeleted)
}

// outlasted reports whether a delivery has expired while its event was still being published. The
// engine's options rule that out: HistoryRetention must exceed the longest publication.
func (s *State) outlasted(delivery string) bool {
	known := s.deliveries[delivery]
	if known == nil || !known.Gone {
		return false
	}
	at, ends := s.endOfRetention(known)
	event := s.events[known.EventID]
	return ends && event != nil && event.publishing >= at
}
