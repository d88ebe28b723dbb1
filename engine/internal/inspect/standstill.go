package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A lane is what runs in order: an ordered topic, one key, or one event of an unordered topic. It
// is stuck if work in it is due and nothing in it has finished for a minute, or for three poll
// intervals if that is longer. Replicas do not register anywhere, so that is inferred from stored
// dates. lanes.go finds the lanes that may be stuck, and this file judges them.

// Cause is the kind of a standstill. If lanes are stuck for several, the lowest one is reported: a
// topic without a replica is not blocked by an event.
type Cause int

// The causes of a standstill.
const (
	Moving       Cause = iota
	NoReplica          // no worker takes the work that is due
	NoWorker           // the same, while another topic has long handlers
	ClockSetBack       // it waits for a date of a clock that was ahead
	Unrecorded         // the write that follows a success is missing
	HeldKey            // a delivery has failed for good
	HeldHead           // the engine has given up, and the head waits for an operator
	Failing            // the head fails again and again
	SlowHandler
	Delayed // due work waits behind a head that is not due
)

// Standstill is the state of a group's work on a topic.
type Standstill struct {
	Cause Cause
	// Reason says why the topic stands still, in words that can follow its name. It is empty if the
	// topic makes progress, has no work, or is paused.
	Reason string
	// Head is that of the stuck lane. It is zero if no pending delivery is to blame.
	Head lifecycle.Head
	// HeldKeys are some of the ordering keys that a failed delivery holds, however briefly.
	HeldKeys []string
}

// CheckTopic reports why a group's work on a topic stands still. The result is zero if the group
// has no subscription to it. hasFreeWorker says that the caller knows of a worker for the topic.
func CheckTopic(read Read, c *lifecycle.Commands, topic string, byKey, hasFreeWorker bool) (Standstill, error) {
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
	if t.Paused {
		return t.result, nil
	}
	if len(t.Failed) > 0 && t.isOld(t.Failed[0].UpdatedAt) {
		keys := lifecycle.Map(t.result.HeldKeys, func(key string) string { return fmt.Sprintf("%.100q", key) })
		t.report(HeldKey, lifecycle.Head{}, "holds ordering keys until their failed events are retried or dismissed, such as %s", strings.Join(keys, ", "))
	}
	if !t.isOld(t.ResumedAt) {
		return t.result, nil
	}
	err = t.judgeLanes()
	if err == nil && t.result.Cause == Moving {
		err = t.judgeFailures()
	}
	if err == nil && t.isSilent() && !t.hasHandler() {
		err = t.judgeDiscovery()
	}
	if err == nil && t.result.Cause == NoReplica && !hasFreeWorker {
		err = t.blameOtherTopic()
	}
	return t.result, err
}

type check struct {
	lifecycle.Progress
	read     Read
	commands *lifecycle.Commands
	patience time.Duration
	result   Standstill
	latest   lane // that of Ended, if its delivery is pending
}

func (t *check) report(cause Cause, head lifecycle.Head, format string, values ...any) {
	if t.result.Cause == Moving || cause < t.result.Cause {
		t.result.Cause, t.result.Head, t.result.Reason = cause, head, fmt.Sprintf(format, values...)
	}
}

func (t *check) since(date bson.DateTime) time.Duration { return t.Now.Time().Sub(date.Time()) }

// isOld reports whether the patience since the date is over. It also holds for a date that far
// ahead, which is from before the clock was set back, and says nothing of the present.
func (t *check) isOld(date bson.DateTime) bool { return t.since(date).Abs() >= t.patience }

// oldFrom is the latest date that is old.
func (t *check) oldFrom() bson.DateTime { return lifecycle.After(t.Now, -t.patience) }

// isSilent reports whether no attempt of the topic has ended lately.
func (t *check) isSilent() bool { return t.isOld(t.Ended.EndedAt) }

func (t *check) isRunning(a lifecycle.Attempt) bool {
	return a.LockedUntil > t.Now && t.since(a.HeartbeatAt) > -t.patience
}

func (t *check) hasHandler() bool { return slices.ContainsFunc(t.Leased, t.isRunning) }

const noReplica = "has no replica at work"

// judge reports the lane if it is stuck.
func (t *check) judge(l lane) {
	if l.ID == t.Ended.DeliveryID {
		t.latest = l
	}
	last, hasAttempt := l.Last, l.Last.Number > l.RetriedAfter
	isClaimable := hasAttempt && last.Status == lifecycle.Pending && last.LockToken == ""
	switch {
	case !hasAttempt: // a key's head may have become that only now
		if t.isOld(l.UpdatedAt) && t.isSilent() && !t.hasHandler() {
			t.report(NoReplica, l.Head, noReplica)
		}
		return
	case last.Status == lifecycle.Success && t.isOld(last.EndedAt):
		t.report(Unrecorded, l.Head, "has handled event %s, but has not recorded the end of its delivery", l.EventID)
	case last.Status == lifecycle.Error && t.isOld(last.EndedAt):
		t.report(NoReplica, l.Head, noReplica)
	case last.Status != lifecycle.Pending:
	case t.isRunning(last):
		t.judgeHandler(l.Head, l.holdsUp)
	case t.since(max(last.CreatedAt, last.HeartbeatAt)) <= -t.patience:
		t.report(ClockSetBack, l.Head, "waits for a date from before the database's clock was set back")
	case !isClaimable:
		if t.isOld(last.LockedUntil) {
			t.report(NoReplica, l.Head, noReplica)
		}
	case t.since(last.DueAt) >= t.patience && t.isSilent(): // otherwise it is part of a backlog that moves
		running := slices.IndexFunc(t.Leased, t.isRunning)
		if running < 0 {
			t.report(NoReplica, l.Head, noReplica)
		} else {
			t.judgeHandler(lifecycle.Head{Last: t.Leased[running]}, true)
		}
	case last.IsHeld(t.Now):
		if t.isOld(last.CreatedAt) {
			t.reportHeld(l)
		}
	case t.since(last.DueAt) <= -t.patience && l.holdsUp && (last.Snoozes > 0 || last.Number == 1):
		t.report(Delayed, l.Head, "%s by event %s, which is due at %s", l.blocked(), l.EventID, last.DueAt.Time().UTC().Format(time.RFC3339))
	}
	t.judgeRepeats(l)
}

// reportHeld reports a head on which the engine has given up. Its failures may have made the lane
// stuck before the hold is old, but no retry will end them.
func (t *check) reportHeld(l lane) {
	failure := document.Text(l.LastFailure().Error, "message")
	t.report(HeldHead, l.Head, "%s by event %s, which waits to be retried or skipped: %.200q", l.blocked(), l.EventID, failure)
}

// judgeHandler reports a handler that has outlived its timeout, or that others have waited for.
// A group that has chosen a Timeout expects them to wait for that long, and one with NoTimeout for
// as long as the default.
func (t *check) judgeHandler(head lifecycle.Head, holdsUp bool) {
	limit := time.Duration(t.Replica.Timeout) * time.Millisecond
	switch {
	case limit < 0 && !holdsUp:
		return
	case limit < 0, limit == 0 && !holdsUp:
		limit = lifecycle.DefaultTimeout
	}
	if ran := t.since(head.Last.StartedAt); ran > limit+t.patience {
		t.report(SlowHandler, head, "has a handler that has run for %v, with event %s", ran.Truncate(time.Second), head.Last.EventID)
	}
}

// judgeRepeats reports the head of an ordered topic or key that has been put off for the patience,
// by failures or by snoozes. The time in which it waits for a worker, or runs, is judged like that
// of any attempt. A head may snooze for as long as nothing waits behind it.
func (t *check) judgeRepeats(l lane) {
	tried := cmp.Or(l.First.SnoozedAt, l.First.EndedAt)
	if l.First.Snoozes > 0 && l.First.SnoozedAt == 0 {
		tried = l.First.CreatedAt
	}
	since := max(tried, l.UpdatedAt) // an operator's retry starts anew
	if tried == 0 || (!t.Policy.Ordered && !l.Key.Ordered) || !t.hasLasted(since, l.putOffUntil()) {
		return
	}
	failed, isSnoozed := l.LastFailure(), l.Last.Snoozes > 0 && l.Last.Status == lifecycle.Pending
	switch {
	case l.Last.IsHeld(t.Now):
		t.reportHeld(l)
	case failed.Number > l.RetriedAfter && (!isSnoozed || !t.isOld(failed.EndedAt)):
		message := document.Text(failed.Error, "message")
		t.report(Failing, l.Head, "%s by event %s, whose attempt %d has failed: %.200q", l.blocked(), l.EventID, failed.Number, message)
	case isSnoozed && l.holdsUp:
		t.report(Delayed, l.Head, "%s by event %s, which has snoozed %d times", l.blocked(), l.EventID, l.Last.Snoozes)
	}
}

// putOffUntil returns the end of the head's latest failure, backoff or snooze.
func (l lane) putOffUntil() bson.DateTime { return max(l.LastFailure().EndedAt, l.Last.DueAt) }

// hasLasted reports whether a period is as long as the patience, and has begun that long ago.
func (t *check) hasLasted(from, until bson.DateTime) bool {
	return t.since(from) >= t.patience && until >= lifecycle.After(from, t.patience)
}

// judgeFailures reports a topic in which failures and their backoff have lasted for the patience,
// and nothing has finished since. Failures from before the history's retention do not count, since
// the successes that have followed them are deleted.
func (t *check) judgeFailures() error {
	finished := t.Finished
	if kept, ends := t.HistoryRetention(); ends && finished == 0 {
		finished = lifecycle.After(t.Now, -max(kept, 2*t.patience))
	}
	if t.Ended.Status != lifecycle.Error || t.Ended.EndedAt <= finished || t.since(finished) < t.patience {
		return nil
	}
	reply, err := t.read(t.commands.FirstFailed(t.Topic, finished))
	if len(reply.Documents) == 0 {
		return err
	}
	first, until := lifecycle.DecodeAttempt(reply.Documents[0]), t.Ended.EndedAt
	if t.latest.Last.Snoozes == 0 {
		until = max(until, t.latest.putOffUntil())
	}
	switch {
	case !t.hasLasted(first.EndedAt, until):
	case t.latest.Last.IsHeld(t.Now):
		t.reportHeld(t.latest)
	default:
		message := document.Text(t.Ended.Error, "message")
		t.report(Failing, lifecycle.Head{Last: first}, "has only failures, from event %s on: %.200q", first.EventID, message)
	}
	return nil
}

// blameOtherTopic looks for the handlers that keep the workers from a topic.
func (t *check) blameOtherTopic() error {
	reply, err := t.read(t.commands.LongRunning(t.oldFrom(), t.Now))
	for _, running := range lifecycle.DecodeAttempts(reply.Documents) {
		if running.Topic != t.Topic && t.isRunning(running) {
			t.result.Cause = NoWorker
			t.result.Reason = fmt.Sprintf("gets no worker, while a handler of topic %s has run for %v; raise Options.Workers, "+
				"or lower that topic's MaxConcurrency", running.Topic, t.since(running.StartedAt).Truncate(time.Second))
		}
	}
	return err
}

// judgeDiscovery reports an event that the group has not discovered.
func (t *check) judgeDiscovery() error {
	reply, err := t.read(t.commands.FirstUndiscovered(t.Progress))
	if len(reply.Documents) == 0 {
		return err
	}
	event := lifecycle.DecodeEvent(reply.Documents[0])
	published := bson.DateTime(event.Sequence.T) * 1000
	if published > t.Now { // cluster time is ahead of the clock
		published = min(t.Now, event.CreatedAt)
	}
	if t.isOld(published) && t.isOld(t.CreatedAt) { // a new group has yet to scan
		t.report(NoReplica, lifecycle.Head{}, noReplica)
	}
	return nil
}
