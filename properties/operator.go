package properties

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// What the journal shows of operators (package engine/operate), and what the invariants demand of
// their actions.

// action is the latest record that an operator left in a document.
type action struct {
	kind, by, reason string
	at               bson.DateTime
}

func latestAction(stored bson.D) action {
	all, _ := document.Get(stored, "actions").(bson.A)
	if len(all) == 0 {
		return action{}
	}
	d, _ := all[len(all)-1].(bson.D)
	at, _ := document.Get(d, "at").(bson.DateTime)
	return action{document.Text(d, "kind"), document.Text(d, "by"), document.Text(d, "reason"), at}
}

// retry is the latest reopening of a delivery. It is derived from the delivery's status and
// attempts, and not from the fencing token that the engine stores.
type retry struct {
	after int64 // the last attempt before it; zero if there was no retry
	at    time.Duration
}

// operatorStep reports whether the write is part of an operator's action.
func operatorStep(event *journal.Event) bool { return strings.HasPrefix(pointOf(event), "operator.") }

// reopened reports whether the change is an operator's retry of a failed delivery.
func reopened(c *Change[Delivery], event *journal.Event) bool {
	return c != nil && c.Before != nil && c.Before.Status == "error" && !c.After.Terminal() &&
		operatorStep(event)
}

// skipped reports whether the change is an operator's skip.
func skipped(c *Change[Attempt], event *journal.Event) bool {
	return c != nil && c.Before != nil && c.Before.Status == "pending" && c.After.Code == "skipped" &&
		operatorStep(event)
}

// operated folds in an action, after the write's document.
func (s *State) operated(event *journal.Event, write *journal.Write) {
	if c := s.Delivery; c != nil && c.Before != nil {
		c.After.retry = c.Before.retry
	}
	switch {
	case s.Subscription != nil:
		now := s.Subscription.After
		if paused := document.Get(write.Document, "paused") == true; paused != now.paused {
			now.paused, now.switched, s.lastAction = paused, s.Now, s.Now
		}
	case reopened(s.Delivery, event):
		now := s.Delivery.After
		now.retry = retry{int64(len(s.AttemptsOf(now.ID))), s.virtual(document.Get(write.Document, "updatedAt"))}
		s.lastAction = s.Now
	case skipped(s.Attempt, event):
		s.lastAction = s.Now
	}
}

// checkRecorded demands that the write which commits an action says who did it and why.
func checkRecorded(s *State, event *journal.Event) {
	var kind string
	switch c := s.Subscription; {
	case reopened(s.Delivery, event):
		kind = "retry"
	case skipped(s.Attempt, event):
		kind = "skip"
	case c == nil || c.Before == nil || c.Before.paused == c.After.paused:
		return
	case c.After.paused:
		kind = "pause"
	default:
		kind = "resume"
	}
	a := latestAction(event.Data.(*journal.Write).Document)
	if a.kind != kind || a.by == "" || a.reason == "" || a.at == 0 {
		s.Violate("expected a %s to record who did it, why and when; saw %+v", kind, a)
	}
}

// knowsSwitch reports whether the process must have polled since the latest pause or resume.
func (s *State) knowsSwitch(process int, subscription *Subscription) bool {
	since := subscription.switched
	if s.Struck(process) {
		since = max(since, s.LastFault)
	}
	return !slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		return e.Process == process && s.Now <= s.latest(since+e.PollInterval+s.Forced)
	})
}

// heldBack reports whether a pause may keep the process from starting handlers of the topic.
func (s *State) heldBack(process int, subscription *Subscription) bool {
	return subscription.paused || subscription.switched > 0 && !s.knowsSwitch(process, subscription)
}

// hadItsTurn reports whether the group has completed the event once, even if it was retried since.
func (s *State) hadItsTurn(group, event string) bool {
	return slices.ContainsFunc(s.Deliveries, func(d *Delivery) bool {
		return d.Group == group && d.EventID == event && (d.Terminal() || d.retry.after > 0)
	})
}

// operated adds a write of an operator's action to the history. While the replica set is in
// trouble, it may have taken effect long before the journal shows it.
func (h *history) operated(s *State, event *journal.Event) {
	call := h.events
	if h.loose {
		call = 0
	}
	switch d, a := s.Delivery, s.Attempt; {
	case reopened(d, event):
		h.byWorld(reopens, call, d.After.ID, d.After.retry.after, event)
	case skipped(a, event):
		h.byWorld(skips, call, a.After.DeliveryID, a.After.Number, event)
	case a != nil && a.Before == nil:
		h.byWorld(retries, call, a.After.DeliveryID, a.After.Number, event)
	case d != nil:
		number := integer(event.Data.(*journal.Write).Document, "finalAttempt")
		h.byWorld(ends, call, d.After.ID, number, event)
		h.operations[len(h.operations)-1].status = d.After.Status
	}
}
