package invariant

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Operator actions (package engine/operate) as the journal shows them, and their invariants.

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
	// overtaken says that its attempt is the policy's own retry. While a policy changes, one
	// process can have decided on that, and another have failed the delivery.
	overtaken bool
	// afterTakeover says that the delivery had ended when another group took over, and that this or
	// an earlier retry came later.
	afterTakeover bool
	// givenUpUntil is the step of the latest retry before which an operator had skipped or
	// dismissed the delivery, which lets its event go and frees its key. Zero means none.
	givenUpUntil int
}

// grants reports whether the attempt is the one that the reopening has asked for.
func (r retry) grants(a *Attempt) bool { return r.after > 0 && a.Number == r.after+1 && !r.overtaken }

// operatorStep reports whether the write is part of an operator's action.
func operatorStep(event *journal.Event) bool { return strings.HasPrefix(pointOf(event), "operator.") }

// reopened reports whether the change is an operator's retry of a failed delivery.
func reopened(c *Change[Delivery], event *journal.Event) bool {
	return c != nil && c.Before != nil && c.Before.Status == "error" && !c.After.Terminal() &&
		operatorStep(event)
}

// skipped reports whether the change is an operator's skip.
func skipped(c *Change[Attempt], event *journal.Event) bool {
	return c != nil && (c.Before == nil || c.Before.Status == "pending") && c.After.Code == "skipped" &&
		operatorStep(event)
}

// dismissed reports whether the change gives up on a failed delivery.
func dismissed(c *Change[Delivery]) bool {
	return c != nil && c.Before != nil && c.Before.dismissedAt == 0 && c.After.dismissedAt != 0
}

// ranNow reports whether the change is an operator's end of an unclaimed attempt's wait.
func ranNow(c *Change[Attempt], event *journal.Event) bool {
	return c != nil && c.Before != nil && c.After.Due < c.Before.Due && c.Before.Status == "pending" &&
		c.Before.Token == "" && operatorStep(event)
}

// applyOperatorAction updates the state for an action, after the write's document is applied.
func (s *State) applyOperatorAction(event *journal.Event, write *journal.Write) {
	if c := s.Delivery; c != nil && c.Before != nil {
		c.After.retry = c.Before.retry
	}
	switch {
	case s.Subscription != nil:
		now := s.Subscription.After
		if paused := document.Get(write.Document, "paused") == true; paused != now.paused {
			now.paused, now.pauseChanged, s.actedOn[now.Group] = paused, s.Now, s.Now
		}
	case reopened(s.Delivery, event):
		now := s.Delivery.After
		now.retry = retry{
			after: int64(len(s.AttemptsOf(now.ID))), at: s.virtual(document.Get(write.Document, "updatedAt")),
			afterTakeover: now.retry.afterTakeover || s.endedBeforeTakeover(s.Delivery.Before),
			givenUpUntil:  now.retry.givenUpUntil,
		}
		if !s.Delivery.Before.failed() {
			now.retry.givenUpUntil = event.Step
		}
		// The policy's own retry may have been created since the operator read the failure.
		failed := s.Delivery.Before.finalAttempt
		if now.retry.after == failed+1 && integer(write.Document, "retriedAfter") == failed {
			now.retry.after = failed
			now.retry.overtaken = true
		}
		s.actedOn[now.Group] = s.Now
	case s.Attempt != nil && s.Attempt.Before == nil && write.Point == string(protocol.AttemptRetry):
		if d := s.DeliveryOf(s.Attempt.After.DeliveryID); d != nil && d.retry.grants(s.Attempt.After) {
			d.retry.overtaken = true
		}
	case skipped(s.Attempt, event), ranNow(s.Attempt, event):
		s.actedOn[s.Attempt.After.Group] = s.Now
	case dismissed(s.Delivery):
		s.actedOn[s.Delivery.After.Group] = s.Now
	}
}

// checkRecorded checks that the write which commits an action records its author and reason.
func checkRecorded(s *State, event *journal.Event) {
	var kind string
	switch c := s.Subscription; {
	case reopened(s.Delivery, event), ranNow(s.Attempt, event):
		kind = "retry"
	case skipped(s.Attempt, event):
		kind = "skip"
	case dismissed(s.Delivery):
		kind = "dismiss"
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

// hasSeenPauseState reports whether the process must have polled since the latest pause or resume.
func (s *State) hasSeenPauseState(process int, subscription *Subscription) bool {
	since := max(subscription.pauseChanged, s.disturbedUntil(process))
	return !slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		return e.Process == process && s.Now <= s.latest(since+e.PollInterval+s.driftOver(e.PollInterval)+s.stallTime(process, since, s.Now))
	})
}

// heldBack reports whether a pause may keep the process from starting handlers of the topic.
func (s *State) heldBack(process int, subscription *Subscription) bool {
	return subscription.paused || subscription.pauseChanged > 0 && !s.hasSeenPauseState(process, subscription)
}

// operatorWrote adds an operator's write to the history.
func (h *history) operatorWrote(s *State, event *journal.Event) {
	call := h.earliestEffect()
	switch d, a := s.Delivery, s.Attempt; {
	case reopened(d, event):
		h.addExternal(reopens, call, d.After.ID, d.After.retry.after, event)
	case skipped(a, event):
		if a.Before == nil && a.After.Number > 1 { // it has waited behind the head of its ordering key
			h.addExternal(retries, call, a.After.DeliveryID, a.After.Number, event)
		}
		h.addExternal(skips, call, a.After.DeliveryID, a.After.Number, event)
	case a != nil && a.Before == nil:
		h.addExternal(retries, call, a.After.DeliveryID, a.After.Number, event)
	case d != nil && (d.Before == nil || d.Before.Status != d.After.Status):
		number := integer(event.Data.(*journal.Write).Document, "finalAttempt")
		h.addExternal(ends, call, d.After.ID, number, event)
		h.operations[len(h.operations)-1].status = d.After.Status
	}
}
