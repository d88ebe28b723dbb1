package wakeup

// A handler keeps its worker for as long as it runs, so taking turns is not enough: one topic with
// slow handlers would soon have all workers. Only some workers are therefore shared by all topics.
// The others are spare, and serve only a topic that has no worker.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

// Join counts a worker that has started. There can be more than Options.Workers, which are spare.
func (w *Workers) Join() { w.started++ }

// shared returns how many workers may be busy before the others are spare. If the process has no
// worker beyond Options.Workers, the last of those is spare if there are several topics, unless the
// user has chosen each one's MaxConcurrency.
func (w *Workers) shared() int {
	limit := w.topics.Workers
	if w.started > limit || limit == 1 {
		return limit
	}
	var subscribed int
	var mayTakeAll bool
	for _, topic := range w.topics.Topics {
		if topic.Subscribed {
			subscribed++
			mayTakeAll = mayTakeAll || (topic.Unordered && topic.DefaultConcurrency)
		}
	}
	if subscribed > 1 && mayTakeAll {
		return limit - 1
	}
	return limit
}

// isSpare reports whether the worker that calls Take is spare.
func (w *Workers) isSpare() bool {
	othersBusy := w.started - w.idle - 1
	return othersBusy >= w.shared()
}

// hasUnserved reports whether a topic without a worker may have work.
func (w *Workers) hasUnserved() bool {
	return slices.ContainsFunc(w.topics.Topics, func(topic *subscription.Topic) bool {
		return topic.Subscribed && w.priority(topic) == unserved
	})
}

// searchUnserved is Search for a spare worker. It leaves the tickets to the shared workers.
func (w *Workers) searchUnserved(t Ticket, claim func(*subscription.Topic) Claimed) {
	for _, topic := range w.byPriority(t) {
		if w.priority(topic) == unserved && w.claimInSlot(t, topic, claim) == Found {
			return
		}
	}
}
