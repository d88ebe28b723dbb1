package simmongo

// When the work of a run's engines is done.

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	simjournal "github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// queue is the collections of an engine.
type queue struct {
	*run
	database, prefix string
}

func (q queue) documents(collection string) []bson.D {
	return q.committed(q.database, q.prefix+"."+collection)
}

// queues finds the collections with the prefixes. An engine's Store may have any database.
func (w *run) queues(prefixes []string) (all []queue) {
	for _, prefix := range prefixes {
		for _, database := range w.sim.Model().DatabaseNames() {
			all = append(all, queue{w, database, prefix})
		}
	}
	return all
}

// allQueues includes those whose engines have closed or died.
func (w *run) allQueues() []queue {
	w.catchUp()
	return w.queues(w.prefixes)
}

func (w *run) Subscriptions() []plugin.Subscription {
	w.catchUp()
	return w.subscriptions
}

func (w *run) catchUp() {
	for events := w.Core().Journal().Events; w.read < len(events); w.read++ {
		switch event := &events[w.read]; event.Kind {
		case journal.EngineOpened:
			w.prefixes = with(w.prefixes, event.Data.(*simjournal.Engine).Prefix)
		case journal.Subscribed:
			given := event.Data.(*simjournal.Subscription)
			w.subscriptions = with(w.subscriptions, plugin.Subscription{Group: given.Group, Topic: given.Topic})
		}
	}
}

// with adds an item that the list does not have yet.
func with[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

func (w *run) HasOpenEngine() bool { return len(w.sim.Prefixes()) > 0 }

func (w *run) Delivered() bool {
	prefixes := w.sim.Prefixes()
	return len(prefixes) > 0 && !slices.ContainsFunc(w.queues(prefixes), queue.isOwed)
}

func (w *run) OwesDelivery() bool { return slices.ContainsFunc(w.allQueues(), queue.isOwed) }

// isOwed reports whether a group has yet to finish an event. With Latest, it is owed only the
// events newer than its first subscription, unless it is among the topic's first groups. An event
// behind the failed head of its ordering key is not owed until an operator acts, and neither are
// the events of a blocked topic.
func (q queue) isOwed() bool {
	return slices.ContainsFunc(q.documents("subscriptions"), func(subscription bson.D) bool {
		group, topic := document.Text(subscription, "consumerGroup"), document.Text(subscription, "topic")
		latest := document.Text(subscription, "offsetReset") == "latest"
		return group != "" && !q.isBlocked(subscription) && slices.ContainsFunc(q.documents("events"), func(event bson.D) bool {
			id := document.Text(event, "_id")
			owed := document.Text(event, "topic") == topic && (!latest || q.ended.Newer(q.sim, group, topic, id))
			return owed && !q.ended.Has(q.sim, group, id) && !q.ended.Held(q.sim, group, id)
		})
	})
}

// isBlocked reports whether the head of an ordered topic without a MaxRetries has failed as often
// as any other event may by default. Its retries have no end that a run could wait for.
func (q queue) isBlocked(subscription bson.D) bool {
	const defaultAttempts = 26
	number := func(d bson.D, field string) int64 { return document.Integer(document.Get(d, field)) }
	defaults, _ := document.Get(subscription, "extendedRetries").(bson.D)
	isDefault := defaults != nil && number(defaults, "configVersion") == number(subscription, "configVersion")
	isBeyond := func(attempt bson.D) bool {
		shares := func(field string) bool { return document.Text(attempt, field) == document.Text(subscription, field) }
		isPending := document.Text(attempt, "status") == "pending"
		return isPending && number(attempt, "attempt") > defaultAttempts && shares("consumerGroup") && shares("topic")
	}
	return isDefault && document.Get(subscription, "ordered") == true && slices.ContainsFunc(q.documents("history"), isBeyond)
}

func (w *run) IsRetrying() bool {
	isRetry := func(attempt bson.D) bool {
		return document.Text(attempt, "status") == "pending" && document.Integer(document.Get(attempt, "attempt")) > 1
	}
	retries := func(q queue) bool { return slices.ContainsFunc(q.documents("history"), isRetry) }
	return slices.ContainsFunc(w.queues(w.sim.Prefixes()), retries)
}

func (w *run) HasPendingRetry() bool {
	return slices.ContainsFunc(w.allQueues(), func(q queue) bool { return slices.ContainsFunc(q.documents("subscriptions"), q.awaitsRetry) })
}

func (q queue) awaitsRetry(subscription bson.D) bool {
	isReopened := func(delivery bson.D) bool {
		shares := func(field string) bool { return document.Text(delivery, field) == document.Text(subscription, field) }
		isPending := document.Text(delivery, "status") == "pending"
		return isPending && document.Has(delivery, "retriedAfter") && shares("consumerGroup") && shares("topic")
	}
	return document.Get(subscription, "paused") != true && slices.ContainsFunc(q.documents("deliveries"), isReopened)
}
