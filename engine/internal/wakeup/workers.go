// Package wakeup holds the hints that tell a process's workers and its poller when to ask the
// database. It does no I/O.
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

const (
	// maxKnown bounds the memory that a backlog takes.
	maxKnown = 10_000
	// backlogStreak is how many speculative claims in a row must succeed to suggest a backlog that
	// another process created.
	backlogStreak = 3
	// emptyRounds is for how many rotations through the other topics an empty topic is skipped,
	// unless it gets a wake-up.
	emptyRounds = 8
)

// Workers decides when an idle worker tries to claim.
type Workers struct {
	Sizes *sizes.Table // nil in production

	signal host.Signal
	idle   int
	offers []*Offer
	// known has the topic of each attempt that this process has made claimable, until a worker
	// takes a ticket for it.
	known []*subscription.Topic
	maybe bool // there may be other attempts: a speculative claim is due

	added        int // attempts that this process has made claimable
	wakeups      int // added, plus wake-ups for speculative claims
	anyTopic     int // wake-ups that named no topic
	claims       int // claim commands that found something
	streak       int // speculative claims in a row that found something
	lastFruitful *subscription.Topic
}

// NewWorkers returns hints whose workers wait on the signal.
func NewWorkers(signal host.Signal) *Workers { return &Workers{signal: signal} }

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
	Topic *subscription.Topic // of a known attempt

	added, wakeups int // the counters of Workers when the ticket was taken
}

// Wake signals that any topic may have a claimable attempt.
func (w *Workers) Wake() {
	w.anyTopic++
	w.wakeOne()
}

// WakeFor is Wake for one topic.
func (w *Workers) WakeFor(topic *subscription.Topic) {
	topic.Hints.Wakeups++
	w.wakeOne()
}

func (w *Workers) wakeOne() {
	w.wakeups++
	w.speculate()
}

func (w *Workers) speculate() {
	w.maybe = true
	w.signal.Broadcast()
}

// Interrupt makes all idle workers return from Take.
func (w *Workers) Interrupt() { w.signal.Broadcast() }

// Claimable wakes workers for the given number of attempts. In an ordered topic only the oldest can
// be claimed, and its worker continues with the next.
func (w *Workers) Claimable(topic *subscription.Topic, attempts int) {
	if attempts == 0 {
		return
	}
	topic.Hints.Wakeups++
	w.added += attempts
	w.wakeups += attempts
	switch {
	case topic.Unordered:
		room := w.Sizes.Of(sizes.KnownAttempts, maxKnown) - len(w.known)
		w.Sizes.CrossedIf(sizes.KnownAttempts, attempts > room)
		w.maybe = w.maybe || attempts > room
		w.known = append(w.known, slices.Repeat([]*subscription.Topic{topic}, min(attempts, room))...)
		w.signal.Broadcast()
	case topic.Running > 0:
		topic.Hints.PassedOver = true
	default:
		w.wakeOne()
	}
}

// AtLeast ensures that at least the given number of workers will try to claim.
func (w *Workers) AtLeast(topic *subscription.Topic, workers int) {
	w.Claimable(topic, max(0, workers-len(w.known)))
}

// Offer hands an event to the next idle worker.
func (w *Workers) Offer(offer *Offer) {
	w.offers = append(w.offers, offer)
	w.signal.Broadcast()
}

// SlotFreed wakes a worker if one skipped the topic for lack of a slot. This is not counted in
// wakeups, or two workers would wake each other for ever.
func (w *Workers) SlotFreed(topic *subscription.Topic) {
	if topic.Hints.PassedOver {
		topic.Hints.PassedOver = false
		w.speculate()
	}
}

// WokenSince reports whether there was a wake-up after the ticket was taken.
func (w *Workers) WokenSince(t Ticket) bool { return w.wakeups > t.wakeups }

// HasTickets reports whether Take would return a ticket.
func (w *Workers) HasTickets() bool { return w.HasKnown() || w.maybe || w.HasOffers() }

// HasKnown reports whether known attempts wait for a worker.
func (w *Workers) HasKnown() bool { return len(w.known) > 0 }

// HasOffers reports whether offers wait for a worker.
func (w *Workers) HasOffers() bool { return len(w.offers) > 0 }

// Free is the number of idle workers less the number of waiting tickets.
func (w *Workers) Free() int {
	tickets := len(w.known) + len(w.offers)
	if w.maybe {
		tickets++
	}
	return w.idle - tickets
}

// Take returns the next ticket. If there is none, it waits to be woken and returns false.
func (w *Workers) Take() (t Ticket, ok bool) {
	t = Ticket{added: w.added, wakeups: w.wakeups}
	switch {
	case w.HasOffers():
		t.Offer, w.offers = w.offers[0], w.offers[1:]
	case w.HasKnown():
		t.Topic, w.known = w.known[0], w.known[1:]
	case w.maybe:
		w.maybe = false
	default:
		w.idle++
		w.signal.Wait(context.Background(), -1)
		w.idle--
		return t, false
	}
	return t, true
}

// Done records whether a ticket's claim found an attempt. A successful speculative claim triggers
// another. An empty claim cancels all tickets except those added since this one was taken.
func (w *Workers) Done(t Ticket, found bool) {
	switch {
	case t.Offer != nil:
	case found && t.Topic == nil:
		w.wakeOne()
		w.streak++
		if w.streak >= backlogStreak && w.lastFruitful.Unordered {
			w.AtLeast(w.lastFruitful, 2) // a batch, whose scan shows how many there are
		}
	case !found:
		w.streak = 0
		w.known = w.known[max(0, len(w.known)-(w.added-t.added)):]
	}
}

// FoundIn records the topic in which a worker has found an attempt.
func (w *Workers) FoundIn(topic *subscription.Topic) { w.lastFruitful = topic }

// Prefers reports whether the ticket's topic should be tried first. For fairness, it is false for
// the topic that was served last.
func (w *Workers) Prefers(t Ticket) bool { return t.Topic != w.lastFruitful }

// CountClaim counts a claim command that found something.
func (w *Workers) CountClaim() { w.claims++ }

// Version changes whenever the topic may have new work. It is never zero.
func (w *Workers) Version(topic *subscription.Topic) int { return 1 + w.anyTopic + topic.Hints.Wakeups }

// MarkEmpty records that a claim which began at the given version found nothing. The topic is then
// skipped for a number of claims proportional to the number of topics.
func (w *Workers) MarkEmpty(topic *subscription.Topic, version, topics int) {
	topic.Hints.EmptyAt, topic.Hints.EmptyUntil = version, w.claims+emptyRounds*topics
}

// SeemsEmpty reports whether workers should skip the topic.
func (w *Workers) SeemsEmpty(topic *subscription.Topic) bool {
	return topic.Hints.EmptyAt == w.Version(topic) && w.claims < topic.Hints.EmptyUntil
}
