package invariant

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The manual's rule of Health, applied to all lanes that the journal shows. A call is judged if
// nothing has changed during it. The journal's times and the stored dates can differ by a lease's
// first span, so a lane within healthMargin of the limit decides nothing.
var health = Property{
	ID: "I20", Name: "health",
	Statement: "Health names a topic if one of its lanes is blocked by its head, whatever the others do. " +
		"It names none for work that is not due, a backlog that moves, or a handler for which nothing waits.",
	SkipsCommands: true,
	New:           func() Checker { return healthChecker{} },
}

const healthMargin = 5 * time.Second

// healthChecker has the calls of Health that are under way, by task.
type healthChecker map[int]healthCall

type healthCall struct {
	group string
	at    time.Duration
}

func (calls healthChecker) Observe(s *State, event *journal.Event) {
	if s.Delivery != nil || s.Attempt != nil {
		clear(calls)
	}
	remark, ok := event.Data.(*journal.Remark)
	if !ok {
		return
	}
	if remark.Text == protocol.AsksHealth {
		calls[event.Task] = healthCall{remark.Detail, s.Now}
	}
	call, isUnderWay := calls[event.Task]
	if remark.Text != protocol.HealthNames || !isUnderWay || call.at != s.Now {
		return
	}
	for _, sub := range s.Subscriptions {
		if sub.Group == call.group && !sub.gone && s.Member(s.Author(event), sub.Group, sub.Topic) {
			checkHealth(s, event.Process, sub, slices.Contains(strings.Fields(remark.Detail), sub.Topic))
		}
	}
}

func (healthChecker) Finish(*State) {}

func checkHealth(s *State, process int, sub *Subscription, isNamed bool) {
	// Replicas may poll at different intervals, and the manual does not say which counts.
	longest := max(time.Minute, 3*s.paceOf(sub.Group).poll)
	shortest := longest
	for _, e := range s.Engines {
		if e.consumesIn(sub.Group) {
			shortest = min(shortest, max(time.Minute, 3*cmp.Or(e.PollInterval, defaultPollInterval)))
		}
	}
	var violation string
	if blocked := (laneView{s, sub, longest + healthMargin}).blocked(); blocked != "" {
		if !isNamed {
			violation = fmt.Sprintf("expected Health to name topic %s, in which %s; saw it pass", sub.Topic, blocked)
		}
	} else if !(laneView{s, sub, shortest - healthMargin}).moves() {
		return
	} else if isNamed {
		violation = fmt.Sprintf("expected Health to pass topic %s, in which no lane is stuck; saw it name the topic", sub.Topic)
	}
	if s.checkedUnless(byFault, s.mayMisreadDates(process)) && violation != "" {
		s.Violate("%s", violation)
	}
}

// laneView is a group's work on a topic, with the time after which a wait counts.
type laneView struct {
	*State
	sub   *Subscription
	limit time.Duration
}

func (v laneView) isOld(since time.Duration) bool { return v.Now-since >= v.limit }

// unfinished lists the deliveries that are pending, or that have failed and hold their key.
func (v laneView) unfinished() (all []*Delivery) {
	for _, d := range v.Deliveries {
		isOwn := d.Group == v.sub.Group && d.Topic == v.sub.Topic && !d.Gone && v.EventOf(d.EventID) != nil
		if isOwn && (!d.Terminal() || (v.sub.ByKey && d.holdsKey())) {
			all = append(all, d)
		}
	}
	return all
}

// lanes groups the unfinished deliveries, each lane in its order.
func (v laneView) lanes() (all [][]*Delivery) {
	index := map[string]int{}
	for _, d := range v.unfinished() {
		name := d.ID
		switch {
		case v.sub.Ordered:
			name = ""
		case v.sub.ByKey:
			name = v.EventOf(d.EventID).orderingKey
		}
		if _, known := index[name]; !known {
			index[name] = len(all)
			all = append(all, nil)
		}
		all[index[name]] = append(all[index[name]], d)
	}
	for _, lane := range all {
		slices.SortStableFunc(lane, func(a, b *Delivery) int { return a.orderKey.Compare(b.orderKey) })
	}
	return all
}

// isOverdue reports whether the delivery has been pending and due for the limit.
func (v laneView) isOverdue(d *Delivery) bool {
	return !d.Terminal() && v.isOld(d.Created) && v.isOld(d.notBefore)
}

// lastAttempt returns the delivery's current attempt, or nil if it has none.
func (v laneView) lastAttempt(d *Delivery) *Attempt {
	attempts := v.AttemptsOf(d.ID)
	if int64(len(attempts)) <= d.retry.after {
		return nil
	}
	return attempts[len(attempts)-1]
}

// isPutOff reports whether the delivery's failures, backoffs and snoozes have lasted for the limit.
func (v laneView) isPutOff(d *Delivery) bool {
	last, attempts := v.lastAttempt(d), v.AttemptsOf(d.ID)
	if last == nil || last.Status == "success" {
		return false
	}
	since := attempts[0].EndedAt
	if attempts[0].snoozed {
		since = attempts[0].firstSnooze
	} else if attempts[0].Status != "error" {
		return false
	}
	since = max(since, d.retry.at)
	return v.isOld(since) && max(last.EndedAt, last.Due)-since >= v.limit
}

// lastFailure returns the delivery's latest failed attempt since an operator's retry, or nil.
func (v laneView) lastFailure(d *Delivery) *Attempt {
	for _, a := range slices.Backward(v.AttemptsOf(d.ID)) {
		if a.Status == "error" && a.Number > d.retry.after {
			return a
		}
	}
	return nil
}

// failing returns the first and the last attempt that have failed since a delivery last finished.
func (v laneView) failing() (first, last *Attempt) {
	var finished time.Duration
	for _, d := range v.Deliveries {
		if d.Group == v.sub.Group && d.Topic == v.sub.Topic && !d.Gone && d.Terminal() && !d.failed() {
			finished = max(finished, d.Ended, v.virtual(d.dismissedAt))
		}
	}
	for _, a := range v.Attempts {
		if a.Group != v.sub.Group || a.Topic != v.sub.Topic || a.Gone || a.Status != "error" || a.EndedAt < finished-healthMargin {
			continue
		}
		if first == nil || a.EndedAt < first.EndedAt {
			first = a
		}
		if last == nil || a.EndedAt >= last.EndedAt {
			last = a
		}
	}
	return first, last
}

// mayOnlyFail reports whether the topic's failures and their backoff may have lasted for the limit.
func (v laneView) mayOnlyFail() bool {
	first, last := v.failing()
	if first == nil || !v.isOld(first.EndedAt) {
		return false
	}
	isLate := func(a *Attempt) bool {
		return a.Group == last.Group && a.Topic == last.Topic && a.Number > 1 && a.Due-first.EndedAt >= v.limit
	}
	return last.EndedAt-first.EndedAt >= v.limit || slices.ContainsFunc(v.Attempts, isLate)
}

// blockedBy says how a lane's head blocks it, or returns "".
func (v laneView) blockedBy(lane []*Delivery) string {
	head, last := lane[0], v.lastAttempt(lane[0])
	holdsUp := slices.ContainsFunc(lane[1:], v.isOverdue)
	isPutOff, failure := (v.sub.Ordered || v.sub.ByKey) && v.isPutOff(head), v.lastFailure(head)
	switch {
	case slices.ContainsFunc(lane, func(d *Delivery) bool { return d.Terminal() && v.isOld(d.Ended) }):
		// An earlier event that became visible late can be the head, while the key stays held.
		return "has failed and holds its key"
	case head.Terminal() || last == nil:
		return ""
	case isPutOff && failure != nil && (!last.snoozed || last.Status != "pending"):
		return "keeps failing"
	case !holdsUp || last.Status != "pending":
		return ""
	case isPutOff && last.snoozed:
		return "keeps snoozing while due events wait"
	case last.LockedUntil > v.Now && v.sub.timeout >= 0 && v.isOld(last.StartedAt+v.sub.timeout):
		return "runs while due events wait"
	case last.Token == "" && last.Due-v.Now >= v.limit && (last.snoozed || last.Number == 1):
		return "is not due while due events wait"
	}
	return ""
}

// blocked describes a lane for which Health must fail, or returns "".
func (v laneView) blocked() string {
	if v.sub.paused || !v.isOld(v.sub.pauseChanged) {
		return ""
	}
	for _, lane := range v.lanes() {
		if how := v.blockedBy(lane); how != "" {
			return fmt.Sprintf("event %s %s", lane[0].EventID, how)
		}
	}
	return ""
}

// moves reports whether Health must pass: every lane has moved, has no work that is due, or waits
// for a worker while others finish.
func (v laneView) moves() bool {
	if v.sub.paused {
		return true
	}
	isOwn := func(a *Attempt) bool { return a.Group == v.sub.Group && a.Topic == v.sub.Topic }
	hasEnded := slices.ContainsFunc(v.Attempts, func(a *Attempt) bool {
		return isOwn(a) && !a.Gone && a.Status != "pending" && !v.isOld(a.EndedAt)
	})
	isUndiscovered := func(e *Event) bool {
		return e.Topic == v.sub.Topic && !e.Gone && v.isOld(v.stampedAt(e.First.Sequence)) && firstDelivery(v.State, v.sub.Group, e.ID) == nil &&
			!v.sub.Cursors.passed(e.Position) && !slices.Contains(v.sub.Skipped, e.Position)
	}
	if v.mayOnlyFail() || (!hasEnded && slices.ContainsFunc(v.Events, isUndiscovered)) {
		return false
	}
	return !slices.ContainsFunc(v.lanes(), func(lane []*Delivery) bool { return !v.laneMoves(lane, hasEnded) })
}

func (v laneView) laneMoves(lane []*Delivery, othersEnd bool) bool {
	head, last := lane[0], v.lastAttempt(lane[0])
	snoozesAfterFailure := v.isPutOff(head) && v.lastFailure(head) != nil && (v.sub.Ordered || v.sub.ByKey)
	switch {
	case v.blockedBy(lane) != "" || snoozesAfterFailure:
		return false
	case slices.ContainsFunc(lane[1:], v.isPutOff): // it was the head until a late event came before it
		return false
	case head.Terminal(): // its key may count as held since its last attempt, which an outage can precede
		return !slices.ContainsFunc(lane, func(d *Delivery) bool { return d.Terminal() && v.isOld(v.virtual(d.EndedAt)) }) &&
			(last == nil || !v.isOld(last.EndedAt))
	case last == nil: // one that an operator is reopening has been due since its creation
		return (othersEnd && head.retry.after == 0) || !v.isOld(head.Created)
	case last.Status != "pending":
		return !v.isOld(last.EndedAt)
	case last.Token == "":
		return othersEnd || !v.isOld(last.Due)
	case last.LockedUntil <= v.Now:
		return !v.isOld(last.LockedUntil)
	}
	limit := v.sub.timeout
	if limit <= 0 {
		limit = 30 * time.Minute // the default
	}
	return !v.isOld(last.StartedAt + limit)
}
