package wakeup

import (
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

const (
	// backlogStreak is how many speculative claims in a row must succeed to suggest a backlog that
	// another process created.
	backlogStreak = 3
	// emptyRounds is for how many rotations through the other topics an empty topic is skipped,
	// unless it gets a wake-up.
	emptyRounds = 8
)

// Claimed is the result of a claim in one topic.
type Claimed int

const (
	Nothing Claimed = iota // the topic has no claimable attempt
	Found                  // the worker has leased an attempt
	Failed                 // the database has not said
)

// Search calls claim for the topics that may have work and have a free slot, until it has Found an
// attempt. That keeps the slot until FreeSlots.
//
// A successful speculative claim triggers another. An empty search cancels all tickets except those
// added since this one was taken.
func (w *Workers) Search(t Ticket, claim func(*subscription.Topic) Claimed) {
	if t.isSpare {
		w.searchUnserved(t, claim)
		return
	}
	var failed []*subscription.Topic
	for _, topic := range w.byPriority(t) {
		if w.priority(topic) == skipped {
			continue
		}
		if topic.Running >= topic.MaxConcurrency {
			w.of(topic).passedOver = true
			continue
		}
		switch w.claimInSlot(t, topic, claim) {
		case Failed:
			failed = append(failed, topic)
		case Found:
			w.Wake(failed...)
			w.foundIn(t, topic)
			return
		}
	}
	w.streak = 0
	w.known = w.known[max(0, len(w.known)-(w.added-t.added)):]
}

// byPriority lists the topics in the order in which a free worker tries them. The ticket's topic
// leads its class, unless it was served last.
func (w *Workers) byPriority(t Ticket) []*subscription.Topic {
	topics := w.topics.Rotated(&w.topics.WorkerRotation)
	if likely := slices.Index(topics, t.topic); likely > 0 && t.topic != w.lastFruitful {
		topics[0], topics[likely] = topics[likely], topics[0]
	}
	slices.SortStableFunc(topics, func(a, b *subscription.Topic) int { return w.priority(a) - w.priority(b) })
	return topics
}

// The classes of priority.
const (
	unserved = iota // may have work, and has no worker
	served
	skipped
)

func (w *Workers) priority(topic *subscription.Topic) int {
	switch hints := w.of(topic); {
	case topic.Paused, hints.emptyAt == hints.wakeups && w.claims < hints.emptyUntil:
		return skipped
	case topic.Running > 0:
		return served
	}
	return unserved
}

// claimInSlot takes a slot of the topic, and keeps it only if there is an attempt to run.
func (w *Workers) claimInSlot(t Ticket, topic *subscription.Topic, claim func(*subscription.Topic) Claimed) (result Claimed) {
	hints := w.of(topic)
	topic.Running++ // before the first command yields the turn
	defer func() {  // also if the store panics
		switch {
		case result == Found:
		case w.wakeups > t.wakeups:
			w.FreeSlots(topic, 1)
		default: // nothing is new, and two workers would wake each other for ever
			topic.Running--
		}
	}()
	began := hints.wakeups
	result = claim(topic)
	hints.emptyUntil = 0
	if result == Nothing {
		hints.emptyAt, hints.emptyUntil = began, w.claims+emptyRounds*len(w.topics.Topics)
	}
	return result
}

func (w *Workers) foundIn(t Ticket, topic *subscription.Topic) {
	w.lastFruitful = topic
	if t.topic != nil {
		return
	}
	w.wakeups++
	w.speculate()
	w.streak++
	if w.streak >= backlogStreak && topic.Unordered {
		w.AtLeast(topic, 2) // a batch, whose scan shows how many there are
	}
}

// FreeSlots gives back slots of the topic's MaxConcurrency, and wakes a worker if one has skipped
// the topic for lack of a slot.
func (w *Workers) FreeSlots(topic *subscription.Topic, slots int) {
	topic.Running -= slots
	if hints := w.of(topic); slots > 0 && hints.passedOver {
		hints.passedOver = false
		w.speculate()
	}
}

// CountClaim counts a claim command that found something.
func (w *Workers) CountClaim() { w.claims++ }

// OthersStarve reports whether work may be waiting in a topic that has no worker. An ordered topic
// can use only one worker, so it does not yield to topics that already have one.
func (w *Workers) OthersStarve() bool {
	return len(w.offers) > 0 || (w.hasTickets() && w.hasUnserved())
}
