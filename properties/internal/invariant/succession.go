package invariant

import (
	"cmp"
	"iter"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A group that replaces another, as the journal shows it. For the invariants the two share one
// duty: the new group must get what the old one has not finished (I1, I2, I6), and nothing else
// (I4, I5, I11). It must also wait for the old group's handlers (I3, I7).

// linkSuccessor updates a subscription's place in a succession from its document.
func (s *State) linkSuccessor(c *Change[Subscription], stored bson.D) {
	successor, _ := document.Get(stored, "successor").(bson.D)
	c.After.successor = document.Text(successor, "consumerGroup")
	if c.After.successor != "" {
		s.origins[groupTopic{c.After.successor, c.After.Topic}] = s.originOf(c.After.Group, c.After.Topic)
	}
	for _, old := range s.Subscriptions {
		if c.Before == nil && old.Topic == c.After.Topic && old.successor == c.After.Group && old.predecessor != c.After {
			c.After.predecessor = old
		}
	}
}

// originOf returns the first group of the succession that a group belongs to, or the group itself.
// A guarded effect happens once in a whole succession.
func (s *State) originOf(group, topic string) string {
	if sub := s.SubscriptionOf(group, topic); sub != nil && sub.removed && !sub.gone {
		return group + ", stored again after its removal" // which has left the succession
	}
	return cmp.Or(s.origins[groupTopic{group, topic}], group)
}

// predecessorsOf yields the subscriptions that one has replaced, directly or not, newest first.
func (s *State) predecessorsOf(subscription *Subscription) iter.Seq[*Subscription] {
	return func(yield func(*Subscription) bool) {
		old := subscription.predecessor
		// A group that was removed and is used again closes a cycle.
		for range s.Subscriptions {
			if old == nil || old == subscription || !yield(old) {
				return
			}
			old = old.predecessor
		}
	}
}

// replacedGroups yields the predecessors of a handler's group. It stops at one that an operator has
// resumed, since a rollback repeats events by design.
func (s *State) replacedGroups(started *Handler) iter.Seq[*Subscription] {
	return func(yield func(*Subscription) bool) {
		subscription := s.SubscriptionOf(started.Group, started.Topic)
		if subscription == nil {
			return
		}
		for old := range s.predecessorsOf(subscription) {
			if old.successor == "" || !yield(old) {
				return
			}
		}
	}
}

// awaitedHandlers yields the handlers of replaced groups that a takeover must have seen before the
// given handler started.
func (s *State) awaitedHandlers(started *Handler) iter.Seq[*Handler] {
	return func(yield func(*Handler) bool) {
		for old := range s.replacedGroups(started) {
			for _, h := range s.Handlers {
				if h.awaited && h.Group == old.Group && h.Topic == old.Topic && !yield(h) {
					return
				}
			}
		}
	}
}

// knownToSuccessors reports whether a takeover can recognize a delivery's event. A new stamp makes
// an event new to a group that has no delivery of it. It gets one if it has become visible late, or
// if Publish still runs when the takeover begins, and cannot tell.
func (s *State) knownToSuccessors(delivery string) bool {
	d := s.DeliveryOf(delivery)
	if d == nil {
		return false
	}
	event, old := s.EventOf(d.EventID), s.SubscriptionOf(d.Group, d.Topic)
	if event == nil || old == nil || (event.restampedAt > 0 && event.restampedAt >= old.pauseChanged) {
		return false
	}
	return (!s.late(event) || s.inTransaction[event.ID]) && !s.outlasted(delivery)
}

// inherits is Deserves for a subscription that has a predecessor.
func (s *State) inherits(subscription *Subscription, event *Event) bool {
	old := subscription.predecessor
	return (s.Deserves(old, event) || event.step > subscription.subscribedStep) &&
		!slices.ContainsFunc(s.Deliveries, func(d *Delivery) bool {
			return d.Group == old.Group && d.EventID == event.ID && (event.Gone || d.retry.afterTakeover || s.finished(old, d))
		})
}

// endedBeforeTakeover reports whether a group has replaced that of an ended delivery since its end.
// The new group's share is fixed at its start, so a later retry stays with the old one. A failure
// counts from the end of its last attempt, since a fault can delay the delivery's own write.
func (s *State) endedBeforeTakeover(d *Delivery) bool {
	if s.isBeingCopied(d.Group, d.Topic) {
		return true
	}
	ended := d.Ended
	if attempts := s.AttemptsOf(d.ID); d.Status == "error" && !d.skipped && len(attempts) > 0 {
		if last := attempts[len(attempts)-1]; last.Status == "error" {
			ended = min(ended, last.EndedAt)
		}
	}
	return slices.ContainsFunc(s.Subscriptions, func(next *Subscription) bool {
		return next.predecessor != nil && next.predecessor.Group == d.Group && next.Topic == d.Topic &&
			next.subscribedStep > 0 && ended <= next.since
	})
}

// isBeingCopied reports whether a takeover of the group has waited its two polls, and not returned.
// It may have read what it inherits.
func (s *State) isBeingCopied(group, topic string) bool {
	old := s.SubscriptionOf(group, topic)
	if old == nil || old.successor == "" || s.Now < old.pauseChanged+2*s.paceOf(group).poll {
		return false
	}
	next := s.SubscriptionOf(old.successor, topic)
	return next == nil || next.subscribedStep == 0
}

// finished reports whether a delivery has ended, or lacks only the writes that end it.
func (s *State) finished(subscription *Subscription, d *Delivery) bool {
	attempts := s.AttemptsOf(d.ID)
	if d.Terminal() || int64(len(attempts)) <= d.retry.after {
		return d.Terminal()
	}
	switch last := attempts[len(attempts)-1]; last.Status {
	case "pending":
		return subscription.AtMostOnce && (last.Token != "" || last.lapsed)
	case "error":
		return last.advice.permanent || last.Number > subscription.MaxRetries
	}
	return true
}

// inheritedWait returns the attempt of a replaced group that a first attempt takes the place of, if
// it has a delay that was set before that group's pause. A takeover need not see a later one.
func (s *State) inheritedWait(first *Attempt) *Attempt {
	subscription := s.SubscriptionOf(first.Group, first.Topic)
	if subscription == nil || first.Number != 1 || first.Status != "pending" {
		return nil
	}
	for old := subscription.predecessor; old != nil; old = old.predecessor {
		for _, last := range slices.Backward(s.Attempts) {
			if last.Group != old.Group || last.EventID != first.EventID {
				continue
			}
			hasDelay := last.Due > last.CreatedAt || last.snoozed
			if last.Status == "pending" && hasDelay && last.dueSince < old.pauseChanged {
				return last
			}
			return nil
		}
	}
	return nil
}

// expiredInTakeover reports whether the attempt holds an expired lease while its group is replaced.
// The takeover cannot tell whether its handler has run, even if the worker releases it later.
func (s *State) expiredInTakeover(attempt *Attempt) bool {
	if attempt.Token == "" || attempt.LockedUntil > s.latest(s.Now) {
		return false
	}
	subscription := s.SubscriptionOf(attempt.Group, attempt.Topic)
	return subscription != nil && subscription.successor != ""
}

// awaitedBySuccessor reports whether a takeover must wait for a handler of the subscription: it
// started within its own replica's poll interval of the pause. Deleting the subscription loses the
// pause.
func (s *State) awaitedBySuccessor(subscription *Subscription, h *Handler) bool {
	if subscription.gone || subscription.recreated.step != 0 {
		return false
	}
	return !subscription.paused || !slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		return e.Group == subscription.Group && e.Process == h.Process && s.latest(h.Started) > subscription.pauseChanged+e.PollInterval
	})
}
