package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/sim"
)

// The bound is a lease and a few polls of the event's own group. It counts from when the event
// could run: it is due, nothing before it in its order waits, and no handler of the group is
// running, since that may hold the last worker. An operator's action restarts the clock, and a
// paused topic has no bound. Without faults nothing waits for a lease, and mostly not for a poll.
// In a workload with a surge, new events then find every replica at its full capacity.
var recovery = Property{
	ID: "I8", Name: "recovery",
	Statement: "Once faults stop, a due event of a group that has a replica starts within a lease and a few polls.",
	New: func() Checker {
		return &recoveryChecker{
			takeovers: takeovers{},
			dropped:   map[string]bool{}, notified: map[string]bool{}, storedBefore: map[int]int{}, movedAt: map[string]time.Duration{},
		}
	},
}

type recoveryChecker struct {
	takeovers takeovers

	needsPoll bool            // a process has left, or lacks a notification or a timer
	dropped   map[string]bool // events whose notification was dropped
	notified  map[string]bool // late events that a change stream has delivered

	storedBefore map[int]int              // by process: how many events there were when it first subscribed
	movedAt      map[string]time.Duration // by group: when a handler or a delivery last ended
}

type groupEvent struct{ group, event string }

func (b *recoveryChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.Issued {
		b.takeovers.observe(s, event)
		return
	}
	b.observeStreams(s, event)
	switch event.Kind {
	case journal.HandlerStarted:
		h := s.Handlers[len(s.Handlers)-1]
		b.checkWait(s, s.SubscriptionOf(h.Group, h.Topic), s.EventOf(h.EventID), s.DeliveryOf(h.DeliveryID), h)
	case journal.HandlerEnded:
		if h := s.Running(event); h != nil {
			b.movedAt[h.Group] = s.Now
			checkCapacity(s, h)
		}
	case journal.ProcessDied:
		b.needsPoll = true
		for _, e := range s.enginesOf(event.Process) { // its handlers have ended
			b.movedAt[e.Group] = s.Now
		}
	case journal.StreamFailed, journal.Unsubscribed:
		b.needsPoll = true
	case journal.ProcessClosing:
		b.needsPoll = b.needsPoll || !s.Settled()
	case journal.EngineClosing:
		b.needsPoll = b.needsPoll || stopsConsuming(event)
	case journal.Remarked:
		timerDropped := journal.Remark{Text: sizes.Remark, Detail: string(sizes.RetryTimers)}
		remark := *event.Data.(*journal.Remark)
		b.needsPoll = b.needsPoll || remark == timerDropped || remark.Text == calls.PollsOnly
	case journal.Withheld:
		b.needsPoll = true
		b.dropped[event.Data.(*journal.Obstacle).Key] = true
	case journal.Notified:
		if shown := s.events[event.Data.(*journal.Notification).Key]; shown != nil && s.late(shown) {
			b.notified[shown.ID] = true
		}
	case journal.RunEnded:
		if s.endedInBusyLoop() {
			s.Violate("expected the run to become idle; saw a busy loop")
		}
	}
	if c := s.Subscription; c != nil && c.After.successor != "" { // no replica has a timer for what it inherits
		b.needsPoll = true
	}
	if c := s.Attempt; c != nil && c.After.Due != c.After.asked { // it has given way for up to a poll
		b.needsPoll = true
	}
	if c := s.Delivery; c != nil && c.Before != nil && !c.Before.Terminal() && c.After.Terminal() {
		b.movedAt[c.After.Group] = s.Now
	}
}

// observeStreams allows a poll for an event that came too late for a subscriber's first scan, and
// too early for its change stream.
func (b *recoveryChecker) observeStreams(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.Subscribed:
		if _, ok := b.storedBefore[event.Process]; !ok {
			b.storedBefore[event.Process] = len(s.Events)
		}
	case journal.StreamOpened:
		if stored, ok := b.storedBefore[event.Process]; ok && len(s.Events) > stored {
			b.needsPoll = true
		}
	}
}

// checkCapacity judges a handler that has ended. Those of a surge count the free slots themselves.
func checkCapacity(s *State, h *Handler) {
	if causeTooFew.begins(h.Error) {
		s.Violate("expected group %s to run topic %s at its full capacity after the last fault; saw %s",
			h.Group, h.Topic, h.Error)
	}
}

// Upper bounds for the steps of an idle engine's periodic work.
const (
	stepsPerPoll = 10 // with its change stream
	// Each poll also reconciles the pending deliveries, at worst one in each batch.
	stepsPerPendingDelivery = 3
	// In an ordered topic whose head waits, it also takes and releases the ordering lease.
	stepsPerWaitingTopic = 20
	// The scans for rare work run once in protocol.SweepLeases.
	stepsPerRareScan = 20
	// A guard's sweeper has its own interval, which no workload sets below sweepInterval.
	stepsPerSweep = 30
	sweepInterval = 2 * time.Second
)

func (s *State) endedInBusyLoop() bool { return s.Ended == sim.EndedStepLimit && s.step > idleSteps(s) }

// idleSteps is how many steps periodic work explains. Hours of it reach the step limit too.
func idleSteps(s *State) int {
	rounds := func(period time.Duration) int { return int(s.Now / max(period, time.Millisecond)) }
	poll := stepsPerPoll
	for _, delivery := range s.Deliveries {
		if !delivery.Terminal() {
			poll += stepsPerPendingDelivery
		}
	}
	for _, subscription := range s.Subscriptions {
		waits := func(d *Delivery) bool {
			return !d.Terminal() && d.Group == subscription.Group && d.Topic == subscription.Topic
		}
		if subscription.Ordered && slices.ContainsFunc(s.Deliveries, waits) {
			poll += stepsPerWaitingTopic
		}
	}
	engines := make([]int, len(s.Journal.Processes)+1) // by process
	for _, engine := range s.Engines {
		work := poll*rounds(engine.PollInterval) + stepsPerRareScan*rounds(protocol.SweepLeases*engine.LockTimeout)
		engines[engine.Process] = max(engines[engine.Process], work)
	}
	sweepers := make([]int, len(engines))
	for i := range s.Journal.Events {
		if event := &s.Journal.Events[i]; event.Kind == journal.GuardOpened {
			sweepers[event.Process] = stepsPerSweep * rounds(sweepInterval)
		}
	}
	steps := 0
	for process := range engines {
		steps += engines[process] + sweepers[process]
	}
	return steps
}

// Finish judges the events that have not ended, other than those that wait for an earlier one.
func (b *recoveryChecker) Finish(s *State) {
	for _, subscription := range s.Subscriptions {
		deliveries := map[string]*Delivery{} // the latest of each event
		var pending []*Delivery
		for _, d := range s.Deliveries {
			if d.Group == subscription.Group && d.Topic == subscription.Topic {
				deliveries[d.EventID] = d
				if !d.Terminal() && !d.Gone {
					pending = append(pending, d)
				}
			}
		}
		for _, event := range s.Events {
			d := deliveries[event.ID]
			isOver := d.Terminal() || (d != nil && d.Gone) || (d == nil && event.Gone) // I1 judges a deletion
			if !isOver && s.Deserves(subscription, event) && (d == nil || !s.waitsInOrder(subscription, d, pending)) {
				b.checkWait(s, subscription, event, d, nil)
			}
		}
	}
}

// waitsInOrder reports whether a delivery may have to wait for another.
func (s *State) waitsInOrder(subscription *Subscription, d *Delivery, pending []*Delivery) bool {
	if _, held := s.heldByKey(d); held || !subscription.Ordered {
		return held
	}
	event := s.EventOf(d.EventID)
	return slices.ContainsFunc(pending, func(other *Delivery) bool {
		earlier := s.EventOf(other.EventID)
		return other != d && earlier != nil && (earlier.First.Before(event.First) || earlier.First.Legacy() != event.First.Legacy())
	})
}

// undiscoverable reports whether only the audit can find an event, which I1 judges: Publish failed,
// the event became visible after cursors had passed its stamp, and no change stream delivered it.
func (b *recoveryChecker) undiscoverable(s *State, event *Event) bool {
	return !event.Acknowledged && s.late(event) && !b.notified[event.ID]
}

// late reports whether the event became visible after cursors may have passed its stamp.
func (s *State) late(event *Event) bool {
	return !event.First.Legacy() && s.start.Add(event.visible).Unix() >= int64(event.First.Sequence.T)+protocol.VisibilitySeconds
}

// checkWait judges for how long an event has waited: until its handler has started now, or else
// until the end of the run. d is nil if the event has no delivery.
func (b *recoveryChecker) checkWait(s *State, sub *Subscription, event *Event, d *Delivery, started *Handler) {
	if sub == nil || event == nil || sub.paused || sub.subscribedStep == 0 {
		return
	}
	isBusy := func(h *Handler) bool { return h != started && h.Group == sub.Group }
	if slices.ContainsFunc(s.unendedHandlers, isBusy) || s.excused(byLateEvent, b.undiscoverable(s, event)) {
		return
	}
	undisturbed, touched := s.undisturbedSince(sub.Group)
	since := max(s.publishedBy(event), s.dueSince(d), b.movedAt[sub.Group], undisturbed, sub.since, s.servedSince(sub.Group, sub.Topic))
	waited := s.servedUntil(sub.Group, sub.Topic) - since
	if started != nil {
		s.checked()
	}
	if waited <= goroutineSteps {
		return
	}
	// Any process may hold what the event needs.
	bound := b.bound(s, sub, event, d, touched) + s.slack + s.stallTime(allProcesses, since, s.Now)
	switch {
	case waited <= bound:
	case started != nil:
		s.Violate("expected due event %s to start in group %s within %v; saw it wait %v%s",
			event.ID, sub.Group, bound, waited, s.describeLastStep(d))
	default:
		s.Violate("expected due event %s to start in group %s within %v; saw it pending after %v%s%s",
			event.ID, sub.Group, bound, waited, s.describeWait(d), s.describeLastStep(d))
	}
}

// dueSince returns from when on a delivery's latest attempt could move, or zero if that was at
// once. A first attempt without a delay is due whatever date it has.
func (s *State) dueSince(d *Delivery) time.Duration {
	if d == nil {
		return 0
	}
	freed, _ := s.heldByKey(d)
	attempts := s.AttemptsOf(d.ID)
	if len(attempts) == 0 {
		return freed
	}
	a := attempts[len(attempts)-1]
	switch {
	case a.Status == "pending" && a.Token != "" && s.event.Kind != journal.HandlerStarted:
		return a.LockedUntil
	case a.Status != "pending":
		return d.lastWrite.at
	case a.asked > a.CreatedAt || a.snoozed:
		return max(freed, a.asked, min(a.askedSince, a.asked+s.setBack+s.scanTime(d.Group)))
	case a.Number > 1:
		return max(freed, a.askedSince)
	}
	return freed
}

// describeWait says which write a pending delivery lacks.
func (s *State) describeWait(d *Delivery) string {
	if d == nil {
		return ", without a delivery"
	}
	switch p := s.partialStateOf(d); p.missing {
	case missingAttempt:
		return ", without its attempt"
	case missingEnd:
		return fmt.Sprintf(", although attempt %d has succeeded", p.attempt.Number)
	case missingFollowUp:
		return fmt.Sprintf(", without a retry of the failed attempt %d", p.attempt.Number)
	case missingReap:
		return fmt.Sprintf(", with the expired lease of attempt %d", p.attempt.Number)
	default:
		return fmt.Sprintf(", with attempt %d unclaimed, which is due at %v", p.attempt.Number, p.attempt.Due)
	}
}

// pollsToStart is how many polls may pass: one each to discover, to reap, to repair and to claim.
const pollsToStart = 4

// bound is how long a due event may wait. touched says that a fault has affected its group.
func (b *recoveryChecker) bound(s *State, sub *Subscription, event *Event, d *Delivery, touched bool) time.Duration {
	pace := s.paceOf(sub.Group)
	bound := protocol.MaxDiscoveryDelay + protocol.MaxSuccessDelay + protocol.MaxEndingDelay + goroutineSteps
	bound += s.driftOver(pace.poll + sub.MaxDelay) // a timer
	if event.Position.Legacy() && b.dropped[event.ID] {
		bound += protocol.SweepLeases * pace.lock
	}
	switch {
	case touched || !s.punctual():
		bound += pace.lock + pollsToStart*pace.poll
		if len(s.disturbances) > len(s.ahead) { // a lease from before the clock was set back may have lost its holder
			bound += s.setBack
		}
		bound += s.scanTime(sub.Group)
	case b.needsPoll || s.asked.onlyPolls || s.timerMayEndEarly(d) || s.actedOn[sub.Group] > 0 || s.late(event) || event.restampedAt > 0:
		bound += pollsToStart * pace.poll
	}
	return bound
}

// goroutineSteps is the slack in a deadline for running the code itself: each step of an ordinary
// goroutine takes a microsecond of virtual time.
const goroutineSteps = time.Millisecond
