package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A topic stands still if work that should run has not moved for a minute, or for three poll
// intervals if that is longer. The cause can be a handler, a failure, a delay, the database, or the
// lack of a replica, but not a pause. Replicas do not register anywhere, so a standstill is
// inferred from the dates of the stored events, deliveries and attempts.

// Standstill is the state of a group's work on a topic.
type Standstill struct {
	// Reason says why the topic stands still, in words that can follow its name. It is empty if the
	// topic makes progress, has no work, or is paused.
	Reason string
	// Failed and Retry are the last two attempts of an ordered topic's head, if its failures are
	// the reason.
	Failed, Retry lifecycle.Attempt
	// HeldKeys are some of the ordering keys that a failed delivery holds, however briefly.
	HeldKeys []string
}

const (
	noReplica = "has no replica at work"
	setBack   = "waits for a date from before the database's clock was set back"
)

// CheckTopic returns the zero value if the group has no subscription to the topic.
func CheckTopic(read Read, c *lifecycle.Commands, topic string, byKey bool) (Standstill, error) {
	reply, err := read(c.FindProgress(topic, byKey))
	if len(reply.Documents) == 0 {
		return Standstill{}, err
	}
	t := check{Progress: lifecycle.DecodeProgress(reply.Documents[0]), read: read, commands: c}
	t.patience = max(time.Minute, 3*t.PollInterval)
	for _, failed := range t.Failed {
		if !slices.Contains(t.result.HeldKeys, failed.Key.Name) {
			t.result.HeldKeys = append(t.result.HeldKeys, failed.Key.Name)
		}
	}
	t.result.Reason, err = t.reason()
	return t.result, err
}

type check struct {
	lifecycle.Progress
	read     Read
	commands *lifecycle.Commands
	patience time.Duration
	result   Standstill
}

func (t *check) since(date bson.DateTime) time.Duration { return t.Now.Time().Sub(date.Time()) }

// isRecent reports whether the date is within the patience. One that is further ahead is from
// before the clock was set back, and says nothing of the present.
func (t *check) isRecent(date bson.DateTime) bool { return t.since(date).Abs() < t.patience }

// unlessRecent returns the reason for work that has waited since the date, unless that is recent.
func (t *check) unlessRecent(date bson.DateTime, reason string) string {
	switch {
	case t.isRecent(date):
		return ""
	case date > t.Now:
		return setBack
	}
	return reason
}

func (t *check) isRunning() bool {
	return t.Leased.LockedUntil > t.Now && t.Leased.HeartbeatAt <= lifecycle.After(t.Now, t.patience)
}

func (t *check) reason() (string, error) {
	if reason, err := t.reasonOfHandler(); reason != "" || err != nil {
		return reason, err
	}
	switch {
	case t.Paused:
		return "", nil
	case len(t.Failed) > 0 && !t.isRecent(t.Failed[0].UpdatedAt):
		return fmt.Sprintf("holds the ordering keys %.100q, until their failed events are retried or dismissed", t.result.HeldKeys), nil
	case t.isRecent(t.ResumedAt), t.isRecent(t.Succeeded.UpdatedAt):
		return "", nil
	}
	if reason, err := t.reasonOfSilence(); reason != "" || err != nil {
		return reason, err
	}
	return t.reasonOfOutcomes()
}

// reasonOfSilence judges a topic in which no attempt has ended lately. An ordered topic has not
// moved either if only its head has failed again.
func (t *check) reasonOfSilence() (string, error) {
	isOfHead := t.Policy.Ordered && len(t.Pending) > 0 && t.Ended.DeliveryID == t.Pending[0].ID
	if t.isRecent(t.Ended.EndedAt) && !isOfHead {
		return "", nil
	}
	if reason, err := t.reasonOfDeliveries(); reason != "" || err != nil {
		return reason, err
	}
	return t.reasonOfEvents()
}

// reasonOfOutcomes judges a topic without a head, in which attempts may end although no delivery
// succeeds. In place of the head it takes the first event that has run and that no success has
// overtaken. So one event that keeps failing among others is no standstill.
func (t *check) reasonOfOutcomes() (string, error) {
	if t.Policy.Ordered || len(t.Pending) == 0 {
		return "", nil
	}
	reply, err := t.read(t.commands.FirstTried(t.Topic, t.Furthest.OrderKey))
	if len(reply.Documents) == 0 {
		return "", err
	}
	delivery, first := lifecycle.DecodeTried(reply.Documents[0])
	since := max(first.EndedAt, delivery.UpdatedAt) // an operator's retry starts anew
	switch {
	case t.isRunning() && t.Leased.StartedAt < lifecycle.After(since, t.patience): // a slow handler may yet succeed
		return "", nil
	case first.Status == lifecycle.Success:
		return t.unlessRecent(since, "has handled event "+delivery.EventID+", but has not recorded the end of its delivery"), nil
	case t.isRecent(t.Handled.EndedAt): // its delivery is about to end
		return "", nil
	}
	return t.unlessRecent(since, fmt.Sprintf("has only failures, from event %s on: %.200q",
		delivery.EventID, document.Text(first.Error, "message"))), nil
}

// reasonOfHandler judges the handler that has run longest. If other events wait for it, it gets no
// longer than any other cause, unless its group has chosen a Timeout.
func (t *check) reasonOfHandler() (string, error) {
	ran := t.since(t.Leased.StartedAt)
	if !t.isRunning() || ran <= t.patience {
		return "", nil
	}
	reason := fmt.Sprintf("has a handler that has run for %v, with event %s", ran.Truncate(time.Second), t.Leased.EventID)
	timeout := time.Duration(t.Replica.Timeout) * time.Millisecond
	isChosen := timeout > 0 && timeout != lifecycle.DefaultTimeout
	isDue := t.Next.ID != "" && t.Next.DueAt <= t.Now
	switch {
	case isChosen && ran > timeout+t.patience:
		return reason, nil
	case isChosen:
		return "", nil
	case ran > lifecycle.DefaultTimeout+t.patience && (timeout >= 0 || isDue):
		return reason, nil
	case t.Paused || t.isRecent(t.ResumedAt):
		return "", nil
	case isDue && !t.isRecent(t.Next.DueAt) && !t.isRecent(t.Ended.EndedAt) && !t.isRecent(t.Succeeded.UpdatedAt):
		return reason, nil // no worker has become free
	}
	if holdsUp, err := t.holdsUpAnother(t.Leased); !holdsUp {
		return "", err
	}
	return reason, nil
}

// holdsUpAnother reports whether a later event has waited for long behind the attempt's own, in
// the order of the topic or of their key.
func (t *check) holdsUpAnother(attempt lifecycle.Attempt) (bool, error) {
	queue := t.Pending
	switch {
	case attempt.Key.Ordered:
		reply, err := t.read(t.commands.FrontOfKey(t.Topic, attempt.Key))
		if err != nil {
			return false, err
		}
		queue = lifecycle.DecodeDeliveries(reply.Documents)
	case !t.Policy.Ordered:
		return false, nil
	}
	return len(queue) > 1 && !t.isRecent(queue[1].CreatedAt), nil
}

// reasonOfDelay judges the next attempt, if it is not due and nothing else runs.
func (t *check) reasonOfDelay() (string, error) {
	if t.Next.DueAt <= t.Now || t.isRunning() {
		return "", nil
	}
	if holdsUp, err := t.holdsUpAnother(t.Next); !holdsUp {
		return "", err
	}
	return fmt.Sprintf("is blocked by event %s, which is due at %s", t.Next.EventID, t.Next.DueAt.Time().UTC().Format(time.RFC3339)), nil
}

func (t *check) reasonOfDeliveries() (string, error) {
	if len(t.Pending) == 0 {
		return "", nil
	}
	head := t.Pending[0]
	if !t.Policy.Ordered {
		if len(t.Failed) > 0 && t.Leased.ID == "" && t.Next.ID == "" { // they wait behind a recent failure
			return "", nil
		}
		if reason := t.reasonOfAttempt(head, cmp.Or(t.Leased.ID, t.Next.ID) != ""); reason != "" {
			return reason, nil
		}
		return t.reasonOfDelay()
	}
	query := t.commands.LastAttempts([]lifecycle.Delivery{head})
	query.Point = protocol.HealthCheck
	reply, err := t.read(query)
	attempts := lifecycle.DecodeAttempts(reply.Documents)
	if len(attempts) == 0 || attempts[len(attempts)-1].Status != lifecycle.Pending {
		if err != nil || (len(attempts) > 0 && t.isRecent(attempts[len(attempts)-1].EndedAt)) {
			return "", err
		}
		return t.reasonOfAttempt(head, false), nil
	}
	t.Next = attempts[len(attempts)-1]
	if reason := t.reasonOfAttempt(head, true); reason != "" {
		return reason, nil
	}
	if len(attempts) > 1 && !t.isRecent(max(head.UpdatedAt, head.NotBefore)) {
		t.result.Failed, t.result.Retry = attempts[len(attempts)-2], t.Next
		return fmt.Sprintf("is blocked by event %s, whose attempt %d has failed", head.EventID, t.result.Failed.Number), nil
	}
	return t.reasonOfDelay()
}

// reasonOfAttempt judges the attempt that is leased, or else the next one. If none exists, the
// first pending delivery lacks a write.
func (t *check) reasonOfAttempt(first lifecycle.Delivery, exists bool) string {
	switch {
	case !exists:
		return t.unlessRecent(first.UpdatedAt, noReplica)
	case t.isRunning():
		return ""
	case t.Leased.ID != "":
		return t.unlessRecent(min(t.Leased.LockedUntil, max(t.Now, t.Leased.HeartbeatAt)), noReplica)
	case t.Next.DueAt <= t.Now:
		return t.unlessRecent(t.Next.DueAt, noReplica)
	}
	return t.unlessRecent(max(t.Now, t.Next.CreatedAt), "")
}

// reasonOfEvents judges the oldest event that the group has not discovered.
func (t *check) reasonOfEvents() (string, error) {
	reply, err := t.read(t.commands.FirstUndiscovered(t.Subscription))
	if len(reply.Documents) == 0 {
		return "", err
	}
	event := lifecycle.DecodeEvent(reply.Documents[0])
	published := bson.DateTime(event.Sequence.T) * 1000
	if published > t.Now { // cluster time is ahead of the clock
		published = min(t.Now, event.CreatedAt)
	}
	if t.isRecent(t.CreatedAt) { // a new group has yet to scan
		return "", nil
	}
	return t.unlessRecent(published, noReplica), nil
}
