package properties

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// The bound is the sum of what backoffs, leases, polls and handlers may take. The engine then
// idles. After an operator's action the time starts anew, and a paused topic has no bound.
var recovery = Property{
	ID: "I8", Name: "recovery",
	Statement:     "Once faults stop, every delivery completes within a bounded time.",
	SkipsCommands: true,
	New: func() Checker {
		return &bounded{unheard: map[string]bool{}, shown: map[string]bool{}, back: map[topicOf]time.Duration{}}
	},
}

type bounded struct {
	longest time.Duration   // handler
	left    bool            // a process that took part has gone, or hears of nothing until it polls
	unheard map[string]bool // events that somebody was not told of; looked up only
	shown   map[string]bool // late events that a change stream has shown; looked up only
	there   []subscriber
	back    map[topicOf]time.Duration // since when a group has had somebody for the topic; looked up only

	deliveries map[duty][]*Delivery // for Finish; looked up only
}

type topicOf struct{ group, topic string }

// duty is what a group has to do with an event.
type duty struct{ group, event string }

func (b *bounded) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.HandlerEnded {
		if h := s.Running(event); h != nil {
			b.longest = max(b.longest, event.Time-h.Started)
		}
	}
	b.observeSubscribers(event)
	switch event.Kind {
	case journal.ProcessDied, journal.StreamFailed, journal.Withheld, journal.Unsubscribed:
		b.left = true
	case journal.ProcessClosing:
		b.left = b.left || !s.Settled()
	}
	switch event.Kind {
	case journal.Withheld:
		b.unheard[event.Data.(*journal.Obstacle).Key] = true
	case journal.Notified:
		if shown := s.events[event.Data.(*journal.Notification).Key]; shown != nil && s.late(shown) {
			b.shown[shown.ID] = true
		}
	}
	if event.Kind == journal.RunEnded && s.Ended == sim.EndedStepLimit && event.Step > idleSteps(s) {
		s.Violate("expected the run to become idle; saw a busy loop")
	}
}

// stepsPerPoll is about twice what an idle engine takes for a poll and its change stream.
const stepsPerPoll = 10

// idleSteps is how many steps polling explains. Hours of short polls reach the step limit too.
func idleSteps(s *State) (steps int) {
	polls := make([]int, len(s.Journal.Processes)+1) // by process
	for _, engine := range s.Engines {
		polls[engine.Process] = max(polls[engine.Process], int(s.Now/max(engine.PollInterval, time.Millisecond)))
	}
	for _, n := range polls {
		steps += stepsPerPoll * n
	}
	return steps
}

// observeSubscribers notes when a group that nobody served is served again.
func (b *bounded) observeSubscribers(event *journal.Event) {
	switch event.Kind {
	case journal.Subscribed:
		given := event.Data.(*journal.Subscription)
		if !slices.ContainsFunc(b.there, func(other subscriber) bool { return other.group == given.Group && other.topic == given.Topic }) {
			b.back[topicOf{given.Group, given.Topic}] = event.Time
		}
		b.there = append(b.there, subscriber{event.Process, given.Group, given.Topic})
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		b.there = slices.DeleteFunc(b.there, func(one subscriber) bool { return one == subscriber{event.Process, left.Group, left.Topic} })
	case journal.ProcessDied, journal.ProcessClosing:
		b.there = slices.DeleteFunc(b.there, func(one subscriber) bool { return one.process == event.Process })
	}
}

func (b *bounded) Finish(s *State) {
	b.deliveries = map[duty][]*Delivery{}
	for _, delivery := range s.Deliveries {
		of := duty{delivery.Group, delivery.EventID}
		b.deliveries[of] = append(b.deliveries[of], delivery)
	}
	bounds := map[string]time.Duration{} // by group; looked up only
	for _, event := range s.Events {
		if b.unpromised(s, event) {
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
			b.checkEvent(s, subscription, event, bound+b.probe(s, event))
		}
	}
}

// unpromised tells whether nobody can know of an event: its publisher was told of an error, it
// became visible when cursors had passed its stamp, and no change stream has shown it.
func (b *bounded) unpromised(s *State, event *Event) bool {
	return !event.Acknowledged && s.late(event) && !b.shown[event.ID]
}

// late tells whether the event became visible when cursors may have passed its stamp.
func (s *State) late(event *Event) bool {
	return !event.First.Legacy() && s.start.Add(event.visible).Unix() >= int64(event.First.Sequence.T)+protocol.VisibilitySeconds
}

func (b *bounded) checkEvent(s *State, subscription *Subscription, event *Event, bound time.Duration) {
	since := max(event.Stored, s.LastFault, s.lastAction, subscription.since, b.back[topicOf{subscription.Group, subscription.Topic}])
	ended := time.Duration(-1)
	for _, delivery := range b.deliveries[duty{subscription.Group, event.ID}] {
		if delivery.Terminal() {
			ended = delivery.Ended
		}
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

// probe is what a legacy event may take to be found by somebody who was not told.
func (b *bounded) probe(s *State, event *Event) (longest time.Duration) {
	if event.Position.Legacy() && b.unheard[event.ID] {
		for _, engine := range s.Engines {
			longest = max(longest, protocol.SweepLeases*engine.LockTimeout)
		}
	}
	return longest
}

// bound adds up what every event of the group may take, one after the other: a single worker may
// have to go through all of them first.
func (b *bounded) bound(s *State, subscription *Subscription) time.Duration {
	var lock, poll, polite time.Duration
	for i, engine := range s.Engines {
		if i > 0 && engine.Process != s.Engines[0].Process {
			polite = protocol.MaxDiscoveryDelay
		}
		lock, poll = max(lock, engine.LockTimeout), max(poll, engine.PollInterval)
	}
	if len(s.struck) == 0 && s.punctual() {
		lock = 0 // where nothing went wrong, no lease has to run out
		if !b.left && s.lastAction == 0 {
			// and nobody has to wait for a poll: publications, retries and free workers wake those
			// who wait
			poll = 0
		}
	}
	sum := s.Forced + polite + protocol.MaxEndingDelay + instants
	for _, attempt := range s.Attempts {
		sum += attempt.advice.delay
	}
	for _, other := range s.Subscriptions {
		if other.Group != subscription.Group {
			continue
		}
		for _, event := range s.Events {
			// a group can get more than it deserves: what was published while it subscribed
			if s.Deserves(other, event) || event.Topic == other.Topic && len(b.deliveries[duty{other.Group, event.ID}]) > 0 {
				made := b.attemptsMade(s, other, event)
				sum += 2*lock + time.Duration(made)*(2*lock+4*poll+b.longest) + other.delays(made-1)
			}
		}
	}
	return sum
}

// instants is what all turns of ordinary goroutines may take together: each takes a microsecond.
const instants = time.Millisecond

// attemptsMade is how many attempts the group's delivery of the event has, at least one.
func (b *bounded) attemptsMade(s *State, subscription *Subscription, event *Event) int {
	made := 1
	for _, delivery := range b.deliveries[duty{subscription.Group, event.ID}] {
		made = max(made, len(s.AttemptsOf(delivery.ID)))
	}
	return made
}

// delays sums the waits before so many retries.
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
