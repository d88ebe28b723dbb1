package properties

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/calls"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// The bound is the sum of what delays, snoozes, backoffs, leases, polls and handlers may take. The
// engine then idles. An operator's action restarts the clock, and a paused topic has no bound.
// What follows a failed attempt is written within a few polls, however many other events wait.
// A missing first attempt is written within two scans of the backlog, however long that waits.
// In a workload with a surge, new events then find every replica at its full capacity.
var recovery = Property{
	ID: "I8", Name: "recovery",
	Statement:     "Once faults stop, every delivery completes within a bounded time.",
	SkipsCommands: true,
	New: func() Checker {
		return &recoveryChecker{
			dropped: map[string]bool{}, notified: map[string]bool{}, servedSince: map[subscriptionKey]time.Duration{},
			failedAt: map[string]time.Duration{}, createdAt: map[string]time.Duration{}, storedBefore: map[int]int{},
		}
	},
}

type recoveryChecker struct {
	longest     time.Duration            // handler run
	postponed   time.Duration            // the sum of all delays and snoozes
	needsPoll   bool                     // a process has left, or lacks a notification or a timer
	dropped     map[string]bool          // events whose notification was dropped
	notified    map[string]bool          // late events that a change stream has delivered
	failedAt    map[string]time.Duration // by delivery: when an attempt failed that nothing has followed yet
	createdAt   map[string]time.Duration // by delivery: when it was created, until it has an attempt
	subscribers []subscriber
	servedSince map[subscriptionKey]time.Duration // since when a group has had a subscriber for the topic

	storedBefore map[int]int // by process: how many events there were when it first subscribed

	deliveries map[groupEvent][]*Delivery // built by Finish
}

type subscriptionKey struct{ group, topic string }

type groupEvent struct{ group, event string }

func (b *recoveryChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.HandlerEnded {
		if h := s.Running(event); h != nil {
			b.longest = max(b.longest, event.Time-h.Started)
			checkCapacity(s, h)
		}
	}
	if c := s.Attempt; c != nil && (c.Before == nil && c.After.Number == 1 || snoozed(event)) {
		b.postponed += max(0, c.After.Due-s.earliest(s.Now))
	}
	b.observeSubscribers(event)
	b.observeStreams(s, event)
	b.observeFailures(s)
	b.observeFirstAttempts(s)
	switch event.Kind {
	case journal.ProcessDied, journal.StreamFailed, journal.Withheld, journal.Unsubscribed:
		b.needsPoll = true
	case journal.ProcessClosing:
		b.needsPoll = b.needsPoll || !s.Settled()
	case journal.EngineClosing:
		b.needsPoll = b.needsPoll || stopsConsuming(event)
	case journal.Remarked:
		timerDropped := journal.Remark{Text: sizes.Remark, Detail: string(sizes.RetryTimers)}
		remark := *event.Data.(*journal.Remark)
		b.needsPoll = b.needsPoll || remark == timerDropped || remark.Text == calls.PollsOnly
	}
	switch event.Kind {
	case journal.Withheld:
		b.dropped[event.Data.(*journal.Obstacle).Key] = true
	case journal.Notified:
		if shown := s.events[event.Data.(*journal.Notification).Key]; shown != nil && s.late(shown) {
			b.notified[shown.ID] = true
		}
	}
	if event.Kind == journal.RunEnded && s.Ended == sim.EndedStepLimit && event.Step > idleSteps(s) {
		s.Violate("expected the run to become idle; saw a busy loop")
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

// observeFailures times the retry, or the end of the delivery, that follows each failed attempt.
func (b *recoveryChecker) observeFailures(s *State) {
	switch a, d := s.Attempt, s.Delivery; {
	case a != nil && a.Before == nil:
		b.checkFollowUp(s, a.After.DeliveryID)
	case a != nil && a.Before.Status == "pending" && a.After.Status == "error":
		if delivery := s.DeliveryOf(a.After.DeliveryID); delivery != nil && !delivery.Terminal() {
			b.failedAt[delivery.ID] = s.Now
		}
	case d != nil && d.After.Terminal():
		b.checkFollowUp(s, d.After.ID)
	}
}

func (b *recoveryChecker) checkFollowUp(s *State, id string) {
	failed, open := b.failedAt[id]
	if delete(b.failedAt, id); !open || !s.exact() {
		return
	}
	if took, bound, late := b.overdue(s, id, failed, followUpPolls); late {
		s.Violate("expected a retry or the end of delivery %s within %v of its failure and the last fault; saw it take %v",
			id, bound, took)
	}
}

// observeFirstAttempts times the first attempt of each delivery. After a crash, reconciliation may
// have to scan the whole backlog for it. Each poll must advance that scan by at least one delivery.
func (b *recoveryChecker) observeFirstAttempts(s *State) {
	if d := s.Delivery; d != nil && d.Before == nil {
		b.createdAt[d.After.ID] = s.Now
	}
	if s.Attempt == nil || s.Attempt.Before != nil {
		return
	}
	id := s.Attempt.After.DeliveryID
	created, open := b.createdAt[id]
	delete(b.createdAt, id)
	if !open || !s.exact() {
		return
	}
	if took, bound, late := b.overdue(s, id, created, followUpPolls+2*len(s.Deliveries)); late {
		s.Violate("expected the first attempt of delivery %s within %v of its creation and the last fault; saw it take %v",
			id, bound, took)
	}
}

// followUpPolls is how many polls may pass before a missing write that needs no scan is made.
const followUpPolls = 3

// overdue judges a write of a delivery that has been missing since the given time. The clock
// restarts at the last fault, and when the group gets a subscriber again.
func (b *recoveryChecker) overdue(s *State, id string, missing time.Duration, polls int) (took, bound time.Duration, late bool) {
	delivery := s.DeliveryOf(id)
	for _, engine := range s.Engines {
		if engine.Group == delivery.Group {
			bound = max(bound, time.Duration(polls)*engine.PollInterval+time.Second)
		}
	}
	since := max(missing, s.LastFault, b.servedSince[subscriptionKey{delivery.Group, delivery.Topic}])
	took = s.Now - since
	return took, bound, took > bound && took > bound+s.stallTime(allProcesses, since, s.Now)
}

// Upper bounds for the steps of an idle engine's periodic work.
const (
	stepsPerPoll = 10 // with its change stream
	// Each poll also reconciles the pending deliveries, at worst one in each batch.
	stepsPerPendingDelivery = 3
	// The scans for rare work run once in protocol.SweepLeases.
	stepsPerRareScan = 20
	// A guard's sweeper has its own interval, which no workload sets below sweepInterval.
	stepsPerSweep = 30
	sweepInterval = 2 * time.Second
)

// idleSteps is how many steps periodic work explains. Hours of it reach the step limit too.
func idleSteps(s *State) int {
	rounds := func(period time.Duration) int { return int(s.Now / max(period, time.Millisecond)) }
	poll := stepsPerPoll
	for _, delivery := range s.Deliveries {
		if !delivery.Terminal() {
			poll += stepsPerPendingDelivery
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

// observeSubscribers records when a group without subscribers gets one again.
func (b *recoveryChecker) observeSubscribers(event *journal.Event) {
	switch event.Kind {
	case journal.Subscribed:
		given := event.Data.(*journal.Subscription)
		if !slices.ContainsFunc(b.subscribers,
			func(other subscriber) bool { return other.group == given.Group && other.topic == given.Topic }) {
			b.servedSince[subscriptionKey{given.Group, given.Topic}] = event.Time
		}
		b.subscribers = append(b.subscribers, subscriber{event.Process, given.Group, given.Topic})
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		b.subscribers = slices.DeleteFunc(b.subscribers,
			func(sub subscriber) bool { return sub == subscriber{event.Process, left.Group, left.Topic} })
	case journal.EngineClosing:
		closing := event.Data.(*journal.Closing)
		for _, topic := range closing.Topics {
			// Another engine of the process may have the same subscription.
			if i := slices.Index(b.subscribers, subscriber{event.Process, closing.Group, topic}); i >= 0 {
				b.subscribers = slices.Delete(b.subscribers, i, i+1)
			}
		}
	case journal.ProcessDied, journal.ProcessClosing:
		b.subscribers = slices.DeleteFunc(b.subscribers, func(sub subscriber) bool { return sub.process == event.Process })
	}
}

func (b *recoveryChecker) Finish(s *State) {
	b.deliveries = map[groupEvent][]*Delivery{}
	for _, delivery := range s.Deliveries {
		key := groupEvent{delivery.Group, delivery.EventID}
		b.deliveries[key] = append(b.deliveries[key], delivery)
	}
	bounds := map[string]time.Duration{} // by group
	for _, event := range s.Events {
		if s.excused(byLateEvent, b.undiscoverable(s, event)) {
			continue
		}
		for _, subscription := range s.Subscriptions {
			if !s.Deserves(subscription, event) || subscription.paused {
				continue
			}
			bound, known := bounds[subscription.Group]
			if !known {
				bound = b.bound(s, subscription)
				bounds[subscription.Group] = bound
			}
			b.checkEvent(s, subscription, event, bound+b.legacySweepDelay(s, event))
		}
	}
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

func (b *recoveryChecker) checkEvent(s *State, subscription *Subscription, event *Event, bound time.Duration) {
	since := max(event.Stored, s.LastFault, s.lastAction, subscription.since,
		b.servedSince[subscriptionKey{subscription.Group, subscription.Topic}])
	bound += s.stallTime(allProcesses, since, s.Now) // any process may hold what the event needs
	ended := time.Duration(-1)
	for _, delivery := range b.deliveries[groupEvent{subscription.Group, event.ID}] {
		if delivery.Terminal() {
			ended = delivery.Ended
		}
	}
	if ended >= since || ended < 0 && s.Now > since+bound { // otherwise the bound never applied
		s.checked()
	}
	switch {
	case ended > since+bound:
		s.Violate("expected event %[1]s to complete in group %[2]s within %[4]v of the last fault; "+
			"saw it take %[3]v",
			event.ID, subscription.Group, ended-since, bound)
	case ended < 0 && s.Now > since+bound:
		s.Violate("expected event %[1]s to complete in group %[2]s within %[4]v of the last fault; "+
			"saw it pending after %[3]v",
			event.ID, subscription.Group, s.Now-since, bound)
	}
}

// legacySweepDelay is how long finding a legacy event may take if its notification was dropped.
func (b *recoveryChecker) legacySweepDelay(s *State, event *Event) (longest time.Duration) {
	if event.Position.Legacy() && b.dropped[event.ID] {
		for _, engine := range s.Engines {
			longest = max(longest, protocol.SweepLeases*engine.LockTimeout)
		}
	}
	return longest
}

// bound sums the worst case of every event of the group, since a single worker may have to handle
// all of them in turn.
func (b *recoveryChecker) bound(s *State, subscription *Subscription) time.Duration {
	var lock, poll, discoveryDelay time.Duration
	for i, engine := range s.Engines {
		if i > 0 && engine.Process != s.Engines[0].Process {
			discoveryDelay = protocol.MaxDiscoveryDelay
		}
		lock, poll = max(lock, engine.LockTimeout), max(poll, engine.PollInterval)
	}
	if len(s.faulted) == 0 && s.punctual() {
		lock = 0 // without faults, no lease has to expire
		if !b.needsPoll && s.lastAction == 0 {
			// Nor does anything wait for a poll: publications, retries and free slots wake the
			// workers.
			poll = 0
		}
	}
	sum := b.postponed + discoveryDelay + protocol.MaxSuccessDelay + protocol.MaxEndingDelay + goroutineSteps
	for _, attempt := range s.Attempts {
		sum += attempt.advice.delay
	}
	for _, h := range s.Handlers {
		if h.postponed {
			sum += 2*lock + 4*poll + b.longest
		}
	}
	for _, other := range s.Subscriptions {
		if other.Group != subscription.Group {
			continue
		}
		for _, event := range s.Events {
			// A group can also get events that were published while it subscribed.
			if s.Deserves(other, event) || event.Topic == other.Topic && len(b.deliveries[groupEvent{other.Group, event.ID}]) > 0 {
				made := b.attemptsMade(s, other, event)
				sum += 2*lock + time.Duration(made)*(2*lock+4*poll+b.longest) + other.delays(made-1)
			}
		}
	}
	return sum
}

// goroutineSteps allows for the steps of ordinary goroutines, which take a microsecond each.
const goroutineSteps = time.Millisecond

// attemptsMade is how many attempts the group's delivery of the event has, at least one.
func (b *recoveryChecker) attemptsMade(s *State, subscription *Subscription, event *Event) int {
	made := 1
	for _, delivery := range b.deliveries[groupEvent{subscription.Group, event.ID}] {
		made = max(made, len(s.AttemptsOf(delivery.ID)))
	}
	return made
}

// delays sums the backoffs of the given number of retries.
func (p Policy) delays(retries int) (sum time.Duration) {
	for n := range retries {
		delay := float64(p.RetryDelay) * math.Pow(p.Multiplier, float64(n))
		if p.MaxDelay > 0 {
			delay = min(delay, float64(p.MaxDelay))
		}
		sum += time.Duration(delay)
	}
	return sum
}
