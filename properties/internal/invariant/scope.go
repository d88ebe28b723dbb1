package invariant

// The part of I17 that holds an operator's writes to the request: to its scope, event, attempt and
// filter. A dry run writes nothing.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func checkScope(s *State, event *journal.Event) {
	asked, ok := s.asked.operating[event.Task]
	point := event.Data.(*journal.Write).Point
	// A delayed command of an earlier action can arrive during this one.
	if !ok || !strings.HasPrefix(point, "operator.") || s.disturbedUntil(event.Process) > 0 {
		return
	}
	var group, topic string
	var d *Delivery
	switch {
	case s.Delivery != nil:
		d, group, topic = s.Delivery.After, s.Delivery.After.Group, s.Delivery.After.Topic
	case s.Attempt != nil:
		d, group, topic = s.DeliveryOf(s.Attempt.After.DeliveryID), s.Attempt.After.Group, s.Attempt.After.Topic
	case s.Subscription != nil && s.Subscription.After.predecessor == nil: // Remove tells a successor
		group, topic = s.Subscription.After.Group, s.Subscription.After.Topic
	default:
		return
	}
	if asked.DryRun || (requestsSkip(s.Attempt, event) && !asked.IfItFails) || group != asked.Group || topic != cmp.Or(asked.Topic, topic) {
		s.Violate("expected an action to change only what it names, %+v; saw it change topic %s of group %s", asked, topic, group)
	} else if d != nil && commitsAction(point) && !s.isSelected(asked, d) {
		s.Violate("expected an action to change only what it names, %+v; saw it change delivery %s, which has %d attempts",
			asked, d.ID, len(s.AttemptsOf(d.ID)))
	}
}

// commitsAction reports whether a write decides an action. The others complete one, which may be
// that of another operator.
func commitsAction(point string) bool {
	return point == string(protocol.RetryReopen) || point == string(protocol.RetryNow) ||
		point == string(protocol.SkipAttempt) || point == string(protocol.Dismiss)
}

// isSelected reports whether a delivery matches the action's Ref and Filter.
func (s *State) isSelected(asked protocol.Operating, d *Delivery) bool {
	attempts := s.AttemptsOf(d.ID)
	hasError := func(a *Attempt) bool {
		return strings.Contains(strings.ToLower(a.message+" "+a.Code), strings.ToLower(asked.ErrorContains))
	}
	isLater := func(a *Attempt) bool { return a.Number > int64(asked.Attempt) }
	event := s.EventOf(d.EventID)
	return d.EventID == cmp.Or(asked.EventID, d.EventID) &&
		(asked.Attempt == 0 || !slices.ContainsFunc(attempts, isLater)) &&
		(asked.ErrorContains == "" || slices.ContainsFunc(attempts, hasError)) &&
		(asked.OrderingKey == "" || event == nil || event.orderingKey == asked.OrderingKey)
}
