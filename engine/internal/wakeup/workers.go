// Package wakeup decides when a process's workers and its poller ask the database, and in which
// topic a worker looks. It does no I/O, and no other package holds such a hint.
//
// A wake-up names its topic, and a worker skips the topics that have had none since it found them
// empty. So work in one topic costs nothing in the others.
//
// Nothing here affects correctness. A spurious hint costs a command that finds nothing. A lost hint
// costs latency: the next poll finds the work, or reconciliation does.
package wakeup

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// maxKnown bounds the memory that a backlog takes.
const maxKnown = 10_000

// Workers decides when an idle worker tries to claim. This file has the wake-ups and the tickets
// that they yield, and search.go what a worker does with its ticket.
type Workers struct {
	topics        *subscription.Registry
	hints         map[*subscription.Topic]*topicHints
	signal        host.Signal
	started, idle int // workers
	offers        []*Offer

	// known has the topic of each attempt that this process has made claimable, until a worker
	// takes a ticket for it.
	known []*subscription.Topic
	maybe bool // there may be other attempts: a speculative claim is due

	added        int // attempts that this process has made claimable
	wakeups      int // added, plus wake-ups for speculative claims
	claims       int // claim commands that found something
	streak       int // speculative claims in a row that found something
	lastFruitful *subscription.Topic
}

// topicHints is what the workers believe about one topic.
type topicHints struct {
	wakeups    int  // for this topic so far
	emptyAt    int  // wakeups when the last claim began, if that found nothing
	emptyUntil int  // the topic is skipped until the process has made this many claims
	passedOver bool // a worker skipped the topic for lack of a free slot
	created    int  // attempts of an ordered topic that became claimable since TakeCreated
}

// NewWorkers returns the hints for the workers of the registry's topics.
func NewWorkers(topics *subscription.Registry) *Workers {
	return &Workers{topics: topics, hints: map[*subscription.Topic]*topicHints{}, signal: topics.Host.NewSignal()}
}

func (w *Workers) of(topic *subscription.Topic) *topicHints {
	if w.hints[topic] == nil {
		w.hints[topic] = &topicHints{}
	}
	return w.hints[topic]
}

// Offer is an event on the fast path. Its delivery exists, and it holds a slot of the topic. The
// worker that takes it creates the first attempt.
type Offer struct {
	Topic    *subscription.Topic
	Delivery lifecycle.Delivery
	Event    lifecycle.Event
}

// Ticket lets a worker claim once. With neither an offer nor a topic, the claim is speculative.
type Ticket struct {
	Offer *Offer

	topic          *subscription.Topic // of a known attempt
	isSpare        bool                // see spare.go
	added, wakeups int                 // the counters of Workers when the ticket was taken
}

// Wake says that the topics may have a claimable attempt. An ordered topic that has its worker
// needs no other.
func (w *Workers) Wake(topics ...*subscription.Topic) {
	for _, topic := range topics {
		hints := w.of(topic)
		hints.wakeups++
		w.wakeups++
		if !topic.Unordered && topic.Running > 0 {
			hints.passedOver = true
		} else {
			w.speculate()
		}
	}
}

func (w *Workers) speculate() {
	w.maybe = true
	w.signal.Broadcast()
}

// Claimable says that a number of the topic's attempts have become claimable. In an ordered topic
// only the oldest can be claimed, and its worker continues with the next.
func (w *Workers) Claimable(topic *subscription.Topic, attempts int) {
	if attempts <= 0 {
		return
	}
	w.added += attempts
	if !topic.Unordered {
		w.of(topic).created += attempts
		w.Wake(topic)
		return
	}
	w.of(topic).wakeups++
	w.wakeups += attempts
	room := w.topics.Sizes.Of(sizes.KnownAttempts, maxKnown) - len(w.known)
	w.topics.Sizes.CrossedIf(sizes.KnownAttempts, attempts > room)
	w.maybe = w.maybe || attempts > room
	w.known = append(w.known, slices.Repeat([]*subscription.Topic{topic}, min(attempts, room))...)
	w.signal.Broadcast()
}

// AtLeast ensures that at least the given number of workers will try to claim.
func (w *Workers) AtLeast(topic *subscription.Topic, workers int) {
	w.Claimable(topic, workers-len(w.known))
}

// TakeCreated returns how many attempts of an ordered topic have become claimable in this process
// since the last call.
func (w *Workers) TakeCreated(topic *subscription.Topic) (attempts int) {
	hints := w.of(topic)
	attempts, hints.created = hints.created, 0
	return attempts
}

// Offer hands an event to the next idle worker.
func (w *Workers) Offer(offer *Offer) {
	w.offers = append(w.offers, offer)
	w.signal.Broadcast()
}

// Interrupt makes all idle workers return from Take.
func (w *Workers) Interrupt() { w.signal.Broadcast() }

func (w *Workers) hasTickets() bool { return w.HasKnown() || w.maybe || len(w.offers) > 0 }

// hasWork reports whether the worker that calls Take has a reason to claim.
func (w *Workers) hasWork() bool {
	if w.isSpare() {
		return len(w.offers) > 0 || w.hasUnserved()
	}
	return w.hasTickets()
}

// HasKnown reports whether known attempts wait for a worker.
func (w *Workers) HasKnown() bool { return len(w.known) > 0 }

// HasIdle reports whether a worker waits for a ticket.
func (w *Workers) HasIdle() bool { return w.idle > 0 }

// Free is the number of idle workers that are not spare, less the number of waiting tickets.
func (w *Workers) Free() int {
	tickets := len(w.known) + len(w.offers)
	if w.maybe {
		tickets++
	}
	return w.idle - max(0, w.started-w.shared()) - tickets
}

// Take waits for the next ticket, and calls beforeWaiting whenever there is none. It returns false
// once the process closes and no offer is left.
func (w *Workers) Take(beforeWaiting func()) (t Ticket, ok bool) {
	for !w.topics.Closing && !w.hasWork() {
		if !w.isSpare() {
			beforeWaiting()
		}
		w.idle++
		w.signal.Wait(context.Background(), -1)
		w.idle--
	}
	t = Ticket{added: w.added, wakeups: w.wakeups}
	switch {
	case len(w.offers) > 0:
		t.Offer, w.offers = w.offers[0], w.offers[1:]
	case w.topics.Closing:
		return t, false
	case w.isSpare():
		t.isSpare = true
	case w.HasKnown():
		t.topic, w.known = w.known[0], w.known[1:]
	default:
		w.maybe = false
	}
	return t, true
}
