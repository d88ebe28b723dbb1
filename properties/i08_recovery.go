package properties

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/sim"
)

// The bound is the sum of what delays, snoozes, backoffs, leases, polls and handlers may take. The
// engine then idles. An operator's action restarts the clock, and a paused topic has no bound.
// In a workload with a surge, new events then find every replica at its full capacity.
var recovery = Property{
	ID: "I8", Name: "recovery",
	Statement:     "Once faults stop, every delivery completes within a bounded time.",
	SkipsCommands: true,
	New: func() Checker {
		return &recoveryChecker{dropped: map[string]bool{}, notified: map[string]bool{}, storedBefore: map[int]int{}}
	},
}

type recoveryChecker struct {
	longest   time.Duration   // handler run
	postponed time.Duration   // the sum of all delays and snoozes
	needsPoll bool            // a process has left, or lacks a notification or a timer
	dropped   map[string]bool // events whose notification was dropped
	notified  map[string]bool // late events that a change stream has delivered

	storedBefore map[int]int // by process: how many events there were when it first subscribed

	deliveries map[groupEvent][]*Delivery // built by Finish
}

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
	b.observeStreams(s, event)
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
	if event.Kind == journal.RunEnded && s.endedInBusyLoop() {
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
		s.servedSince(subscription.Group, subscription.Topic))
	bound += s.stallTime(allProcesses, since, s.Now) // any process may hold what the event needs
	ended := time.Duration(-1)
	for _, delivery := range b.deliveries[groupEvent{subscription.Group, event.ID}] {
		if delivery.Terminal() {
			ended = delivery.Ended
		}
	}
	until := s.servedUntil(subscription.Group, subscription.Topic) // a group may be retired
	if ended >= since || ended < 0 && until > since+bound {        // otherwise the bound never applied
		s.checked()
	}
	switch {
	case ended > since+bound:
		s.Violate("expected event %[1]s to complete in group %[2]s within %[4]v of the last fault; "+
			"saw it take %[3]v",
			event.ID, subscription.Group, ended-since, bound)
	case ended < 0 && until > since+bound:
		s.Violate("expected event %[1]s to complete in group %[2]s within %[4]v of the last fault; "+
			"saw it pending after %[3]v",
			event.ID, subscription.Group, until-since, bound)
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
