package invariant

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Processes as the journal shows them: their incarnations ("lives"), engines and handlers.

// Claimer identifies the writer of a lock token.
type Claimer struct {
	Process, Life, Task int
}

// Handler is one run of a handler.
type Handler struct {
	Process, Life, Task int
	EventID             string
	Group, Topic        string
	DeliveryID          string
	Number              int64
	Started             time.Duration
	Ended               bool // also when its process died
	Returned            bool
	Error               string
	Effects             int
	Cancelled           bool   // its context is done
	cause               string // of that
	token               string // of the attempt's lease when the handler started
	returnedAt          time.Duration
	postponed           bool          // its worker has made the attempt claimable again: see markPostponed
	timeout             time.Duration // zero if the workload has not said it
	awaited             bool          // by a group that takes over: see awaitedBySuccessor
}

// Engine is an opened engine of a process.
type Engine struct {
	Process, Life   int
	Group           string
	Prefix          string
	LockTimeout     time.Duration
	PollInterval    time.Duration
	Retention       time.Duration // of history; zero for no expiry
	KeepsEvents     time.Duration // retention of events; zero for no expiry
	Limits          []Limit       // by topic
	legacyWindow    time.Duration
	keepsUnfinished bool // it has not asked for ExpireUnfinished
	closing         bool // the journal has its own Close
	died            bool
	// subscribedAt is when Subscribe last returned for each topic. storedOptions says that the
	// engine has written its options into a subscription, which it may do although Subscribe fails.
	subscribedAt  map[string]time.Duration
	storedOptions bool
	endless       []string // the topics to which it has subscribed without a limit of retries
	// opened and until are when it was opened, and when it or its process first began to close.
	// until is zero before that, and after a crash.
	opened, until time.Duration
}

// consumesIn reports whether the engine is a replica of the group, and does not only publish.
func (e *Engine) consumesIn(group string) bool {
	return e.Group == group && (len(e.Limits) > 0 || e.storedOptions || e.Prefix == unknownPrefix)
}

// leftAt returns when the engine has died or begun to close, or when its last handler has returned.
func (s *State) leftAt(e *Engine) (at time.Duration, ok bool) {
	at = e.until
	for _, h := range s.Handlers {
		if h.Process == e.Process && h.Life == e.Life {
			if !h.Ended {
				return 0, false
			}
			at = max(at, h.returnedAt)
		}
	}
	return at, e.died || e.until > 0
}

// Limit is how many handlers of a topic may run at once in a process.
type Limit struct {
	Topic string
	Most  int
}

func (s *State) opened(process int, engine *journal.Engine) {
	s.Engines = append(s.Engines, &Engine{
		Process: process, Life: s.lives[process], Group: engine.Group, Prefix: engine.Prefix,
		LockTimeout: engine.LockTimeout, PollInterval: engine.PollInterval, Retention: engine.HistoryRetention,
		KeepsEvents: engine.EventRetention, legacyWindow: cmp.Or(engine.LegacyWindow, protocol.DefaultLegacyWindow),
		keepsUnfinished: engine.KeepsUnfinished, opened: s.Now, subscribedAt: map[string]time.Duration{},
	})
}

// enginesOf lists the engines that the present incarnation of a process has opened, in order.
func (s *State) enginesOf(process int) (engines []*Engine) {
	for _, engine := range s.Engines {
		if engine.Process == process && engine.Life == s.Life(process) {
			engines = append(engines, engine)
		}
	}
	return engines
}

func (s *State) processClosing(process int) {
	for _, e := range s.enginesOf(process) {
		e.until = cmp.Or(e.until, s.Now)
	}
}

// engineClosing applies both events of one engine's Close.
func (s *State) engineClosing(process int, closing *journal.Closing) {
	if engines := s.enginesOf(process); closing.Engine >= 1 && closing.Engine <= len(engines) {
		e := engines[closing.Engine-1]
		e.closing, e.until = true, cmp.Or(e.until, s.Now)
	}
	for _, task := range closing.Tasks {
		s.closingTasks[task] = true
	}
	if len(closing.Topics) > 0 {
		s.left[process] = true
	}
	if closing.Abandoned { // the engine stops renewing its leases, as after a crash
		s.disturb(process, lostLeases)
	}
}

// closedAnEngine reports whether an engine of the process has begun to close on its own.
func (s *State) closedAnEngine(process int) bool {
	return slices.ContainsFunc(s.enginesOf(process), func(e *Engine) bool { return e.closing })
}

// closedAllEngines reports whether the process has engines, and each has begun its own Close.
func (s *State) closedAllEngines(process int) bool {
	return s.closedAnEngine(process) &&
		!slices.ContainsFunc(s.enginesOf(process), func(e *Engine) bool { return !e.closing })
}

// stopsConsuming reports whether an engine that has subscriptions begins its own Close.
func stopsConsuming(event *journal.Event) bool {
	return event.Kind == journal.EngineClosing && len(event.Data.(*journal.Closing).Topics) > 0
}

func (s *State) hasOtherGroup(sub *Subscription) bool {
	return slices.ContainsFunc(s.Subscriptions, func(other *Subscription) bool { return other != sub && other.Topic == sub.Topic })
}

func (s *State) subscribed(event *journal.Event, subscription *journal.Subscription) {
	switch stored := s.SubscriptionOf(subscription.Group, subscription.Topic); {
	case stored == nil:
	case stored.subscribedStep == 0:
		stored.subscribedStep, stored.since = event.Step, event.Time
		stored.latest, stored.owedFrom = subscription.Latest, event.Step
		if subscription.FirstGetsAll {
			s.joinDeploy(stored)
		}
	case (stored.latest || subscription.Latest && (stored.removed || s.hasOtherGroup(stored))) && stored.recreated.task == event.Task:
		// The subscriber saw a new group. The old one may rightly have got older events.
		stored.sharesStart, stored.latest = stored.sharesStart || !stored.latest || subscription.FirstGetsAll, true
		stored.subscribedStep = max(stored.subscribedStep, stored.recreated.step)
		stored.owedFrom = stored.subscribedStep
	}
	if s.left[event.Process] {
		s.disturb(event.Process, lateNotice) // the process was away until now
	}
	for _, engine := range slices.Backward(s.Engines) {
		if engine.Process == event.Process && engine.Group == subscription.Group {
			engine.Limits = append(engine.Limits, Limit{subscription.Topic, subscription.Concurrency})
			engine.subscribedAt[subscription.Topic] = event.Time
			if subscription.MaxRetries == noRetryLimit {
				engine.endless = append(engine.endless, subscription.Topic)
			}
			return
		}
	}
}

// joinDeploy sets what a new group without an OffsetReset is owed: the events since any group that
// has started within a deploy before it. At the very end of that time, it may go either way.
func (s *State) joinDeploy(sub *Subscription) {
	const margin = time.Minute
	sub.byDefault, sub.latest = true, false
	for _, other := range s.Subscriptions {
		if other == sub || other.Topic != sub.Topic {
			continue
		}
		age := s.Now - min(other.created, other.createdAt)
		if other.gone || other.recreated.step != 0 || age+s.jump > protocol.DeployWindow-margin {
			sub.latest = true
		}
		began := other.created
		if other.subscribedStep == other.recreated.step { // it has begun anew, and was not restored
			began = max(began, other.recreated.at)
		}
		wasGone := other.gone || (other.recreated.step != 0 && other.goneAt <= sub.created && sub.created <= other.recreated.at)
		sub.sharesStart = sub.sharesStart || wasGone || sub.created-began < protocol.DeployWindow+margin+s.jump
	}
	for _, other := range s.Subscriptions {
		if other.Topic != sub.Topic || other.gone || s.jump > 0 || s.Now-min(other.created, other.createdAt) >= protocol.DeployWindow-margin {
			continue
		}
		if other.subscribedStep > 0 && other.recreated.step == 0 && other.predecessor == nil { // a successor is no new group
			sub.owedFrom = min(sub.owedFrom, other.subscribedStep)
		}
		if other.byDefault && other.latest && !other.sharesStart && !s.removedFrom(sub.Topic) {
			sub.owedFrom = min(sub.owedFrom, other.owedFrom)
		}
	}
}

// removedFrom reports whether a subscription to the topic was ever deleted.
func (s *State) removedFrom(topic string) bool {
	return slices.ContainsFunc(s.Subscriptions, func(sub *Subscription) bool {
		return sub.Topic == topic && (sub.gone || sub.recreated.step != 0)
	})
}

func (s *State) handlerStarted(event *journal.Event, attempt *journal.Attempt) {
	h := &Handler{
		Process: event.Process, Life: s.lives[event.Process], Task: event.Task, EventID: attempt.Event,
		Group: attempt.Group, Topic: attempt.Topic,
		DeliveryID: attempt.Delivery, Number: attempt.Number, Started: event.Time,
	}
	for _, stored := range s.byDelivery[h.DeliveryID] {
		if stored.Number == h.Number {
			h.token = stored.Token
		}
	}
	if subscription := s.SubscriptionOf(h.Group, h.Topic); subscription != nil {
		h.awaited = s.awaitedBySuccessor(subscription, h)
	}
	s.addHandler(h)
}

func (s *State) handler(event *journal.Event) {
	h := s.Running(event)
	if h == nil {
		if event.Kind == journal.HandlerCancelled {
			s.cancelledLate(event)
		}
		return
	}
	switch event.Kind {
	case journal.HandlerEnded:
		h.Returned, h.Error = true, event.Data.(*journal.Attempt).Error
		h.returnedAt = event.Time
	case journal.HandlerCancelled:
		h.Cancelled, h.cause = true, event.Data.(*journal.Attempt).Error
	case journal.EffectPerformed:
		h.Effects++
	}
}

// effectLost undoes an effect that the store has lost.
func (s *State) effectLost(effect *journal.Effect) {
	for _, h := range slices.Backward(s.Handlers) {
		if h.DeliveryID == effect.Delivery && h.Number == effect.Number && h.Effects > 0 {
			h.Effects--
			return
		}
	}
}

// cancelledLate marks a handler whose context was cancelled after its last instruction, and before
// the engine had its outcome.
func (s *State) cancelledLate(event *journal.Event) {
	for _, h := range slices.Backward(s.Handlers) {
		if h.Task == event.Task {
			h.Cancelled, h.cause = true, event.Data.(*journal.Attempt).Error
			return
		}
	}
}

// Running returns the handler that the event's task runs, or nil.
func (s *State) Running(event *journal.Event) *Handler {
	for _, h := range slices.Backward(s.unendedHandlers) {
		if h.Task == event.Task {
			return h
		}
	}
	return nil
}

// Claimer returns the writer of the lock token.
func (s *State) Claimer(token string) Claimer { return s.claimers[token] }

// Frozen reports whether the process is frozen, or thaws at this instant, so that its tasks may not
// have run yet.
func (s *State) Frozen(process int) bool {
	thawed, was := s.thawed[process]
	return s.frozen[process] || (was && s.latest(thawed) >= s.Now)
}

// Author returns the task and incarnation that caused the event. A write enters the journal when a
// majority has it, so the process may have restarted since.
func (s *State) Author(event *journal.Event) Claimer {
	life, known := s.tasks[event.Task]
	if !known {
		life = s.lives[event.Process]
	}
	return Claimer{event.Process, life, event.Task}
}

// Life returns the present incarnation of a process.
func (s *State) Life(process int) int { return s.lives[process] }

// HoldsLease reports whether the handler's attempt is leased to its process now.
func (s *State) HoldsLease(h *Handler) bool { return s.heldLease(h, s.Now) }

// heldLease is HoldsLease at an earlier time, judged by the current state.
func (s *State) heldLease(h *Handler, at time.Duration) bool {
	for _, attempt := range s.byDelivery[h.DeliveryID] {
		if attempt.Number == h.Number && attempt.Status == "pending" && attempt.LockedUntil > at {
			by := s.claimers[attempt.Token]
			return by.Process == h.Process && by.Life == h.Life
		}
	}
	return false
}

// Member reports whether an engine of that process incarnation belongs to the group and, unless
// topic is empty, has subscribed to it.
func (s *State) Member(author Claimer, group, topic string) bool {
	return slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		return e.Process == author.Process && e.Life == author.Life && e.Group == group &&
			(topic == "" || slices.ContainsFunc(e.Limits, func(l Limit) bool { return l.Topic == topic }))
	})
}
