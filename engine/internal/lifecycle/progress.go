package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The queries of package inspect. Each reads a bounded number of documents, however many wait,
// except for those that search all keys.

const (
	// MaxHeldKeys is how many failures Progress lists.
	MaxHeldKeys = 10
	// MaxSuspects is how many of the oldest documents each query for lanes that may be stuck
	// returns. If that is not all of them, the search of all keys follows.
	MaxSuspects = 100
)

// Progress is what shows whether a group's work on a topic moves. A zero document does not exist.
type Progress struct {
	Subscription
	Now      bson.DateTime
	Head     Delivery      // the first pending one in the topic's order
	Tail     Delivery      // the last pending one
	Finished bson.DateTime // when a delivery last succeeded, or was skipped or dismissed
	Failed   []Delivery    // the earliest, if the group orders by key
	Leased   []Attempt     // those that have started first
	Retries  []Attempt     // the oldest pending ones, if the group orders by key
	Next     Attempt       // the unclaimed one that is due first
	Held     Attempt       // one that waits for an operator: see Policy.GiveUp
	Ended    Attempt       // the one that has ended last
}

var isLeased = is("lockToken", bson.D{is("$gt", "")})

// FindProgress is the query for Progress.
func (c *Commands) FindProgress(topic string, byKey bool) store.Command {
	first := func(as, from string, limit int64, order bson.D, filter ...bson.E) bson.D {
		return lookup(as, from, "topic", "topic",
			match(append(filter, c.ofGroup)...), bson.D{is("$sort", order)}, bson.D{is("$limit", limit)})
	}
	latest := func(field string) bson.D { return bson.D{is(field, int32(-1))} }
	pipeline := []bson.D{
		match(c.ofGroup, is("topic", topic)), {is("$addFields", bson.D{withNow})},
		first("head", c.Deliveries, 1, byOrderKey, isPending),
		first("tail", c.Deliveries, 1, latest("eventSequence"), isPending),
		first("finished", c.Deliveries, 1, latest("updatedAt"), hasEnded, is("expiresAt", absent)),
		first("expiring", c.Deliveries, 1, latest("expiresAt"), is("status", Success)), // as Pulse ends them
		first("leased", c.History, MaxSuspects, Ascending("startedAt"), isPending, isLeased),
		first("next", c.History, 1, byDueDate, isPending, is("lockToken", absent)),
		first("last", c.History, 1, latest("nextAttemptAt"), isPending, is("lockToken", absent)),
		first("ended", c.History, 1, latest("endedAt"), is("endedAt", present), reached("endedAt")),
	}
	if byKey {
		pipeline = append(pipeline,
			first("failed", c.Deliveries, MaxHeldKeys, Ascending("updatedAt"), is("status", Error), is("expiresAt", Never)),
			first("retries", c.History, MaxSuspects, byID, isPending, IsLaterAttempt[0]))
	}
	return store.Command{Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Subscriptions, Pipeline: pipeline}
}

// DecodeProgress decodes the result of FindProgress.
func DecodeProgress(found bson.D) Progress {
	p := Progress{
		Subscription: DecodeSubscription(found), Now: DecodeNow(found),
		Head: DecodeDelivery(firstJoined(found, "head")), Tail: DecodeDelivery(firstJoined(found, "tail")),
		Finished: max(DecodeDelivery(firstJoined(found, "finished")).UpdatedAt, DecodeDelivery(firstJoined(found, "expiring")).UpdatedAt),
		Failed:   DecodeDeliveries(joined(found, "failed")),
		Leased:   DecodeAttempts(joined(found, "leased")), Retries: DecodeAttempts(joined(found, "retries")),
		Next: DecodeAttempt(firstJoined(found, "next")), Ended: DecodeAttempt(firstJoined(found, "ended")),
	}
	if last := DecodeAttempt(firstJoined(found, "last")); last.IsHeld(p.Now) {
		p.Held = last
	}
	return p
}

// Overdue finds the pending deliveries that have existed and been due since a date. It takes the
// oldest of the delayed ones, and the oldest of the others.
func (c *Commands) Overdue(topic string, since bson.DateTime) store.Command {
	oldest := func(notBefore any, order string) []bson.D {
		filter := append(c.PendingIn(topic), is("notBefore", notBefore))
		return []bson.D{match(filter...), {is("$sort", Ascending(order))}, {is("$limit", int64(MaxSuspects))}}
	}
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Deliveries, Hint: IndexWaiting,
		Pipeline: append(oldest(absent, "eventSequence"),
			union(c.Deliveries, oldest(bson.D{is("$lte", since)}, "notBefore")...), match(is("createdAt", bson.D{is("$lte", since)}))),
	}
}

var onlyDelivery = bson.D{is("$project", Ascending("deliveryId"))}

// HoldingUpKeys finds the attempts that run, are snoozed or are not due, and behind which a
// delivery of their key has existed and been due since a date. It reads each attempt that was not
// due by the other date, but none of the backlog that only waits for a worker.
func (c *Commands) HoldingUpKeys(topic string, since, dueAfter bson.DateTime) store.Command {
	waiting := append(c.PendingIn(topic), is("lockToken", absent), is("nextAttemptAt", bson.D{is("$gt", dueAfter)}))
	isPostponed := is("$or", bson.A{bson.D{is("snoozes", present)}, bson.D{is("$expr", bson.D{is("$gt", bson.A{"$nextAttemptAt", "$$NOW"})})}})
	isOverdue := match(isPending, is("createdAt", bson.D{is("$lte", since)}), is("notBefore", bson.D{is("$not", bson.D{is("$gt", since)})}))
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.History, Hint: IndexClaimable,
		Pipeline: []bson.D{
			match(append(waiting, isPostponed)...),
			union(c.History, match(append(c.PendingIn(topic), isLeased)...)),
			lookup("behind", c.Deliveries, OrderingKey, QueuedKey, match(c.ofGroup, is("topic", topic), is(QueuedKey, present)),
				bson.D{is("$sort", byOrderKey)}, bson.D{is("$skip", int32(1))}, isOverdue, limitOne),
			match(is("behind.status", Pending)), onlyDelivery,
		},
	}
}

// LastingRetries finds the pending retries whose failures and backoff may have lasted for a time.
// It leaves out a second attempt with a shorter backoff, and a snoozed one from before a date.
func (c *Commands) LastingRetries(topic string, since bson.DateTime, lasted time.Duration) store.Command {
	backoff := bson.D{is("$subtract", bson.A{"$nextAttemptAt", "$createdAt"})}
	hasLongBackoff := bson.D{is("$expr", bson.D{is("$gte", bson.A{backoff, lasted.Milliseconds()})})}
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.History, Hint: IndexRetries,
		Pipeline: []bson.D{
			match(append(c.PendingIn(topic), IsLaterAttempt...)...),
			match(is("$or", bson.A{bson.D{is("attempt", bson.D{is("$gt", int32(2))})}, hasLongBackoff})),
			match(is("$or", bson.A{bson.D{is("snoozes", absent)}, bson.D{is("createdAt", bson.D{is("$gt", since)})}})),
			onlyDelivery,
		},
	}
}

// FirstFailed finds the attempt that was the first to fail after a date.
func (c *Commands) FirstFailed(topic string, after bson.DateTime) store.Command {
	query := c.endedNextTo(topic, "$gt", after, 1)
	query.Filter = append(query.Filter, is("error", present)) // which no other index serves
	return query
}

// LastEnded finds the attempt that was the last to end by a date.
func (c *Commands) LastEnded(topic string, by bson.DateTime) store.Command {
	return c.endedNextTo(topic, "$lte", by, -1)
}

func (c *Commands) endedNextTo(topic, comparison string, date bson.DateTime, direction int32) store.Command {
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Find, Collection: c.History, Sort: bson.D{is("endedAt", direction)}, Limit: 1,
		Filter: bson.D{c.ofGroup, is("topic", topic), is("endedAt", bson.D{is("$exists", true), is(comparison, date)})},
	}
}

// LongRunning finds an attempt that has run since a date, in any of the group's topics.
func (c *Commands) LongRunning(since, now bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Find, Collection: c.History, Sort: Ascending("startedAt"), Limit: 1,
		Filter: bson.D{isPending, is("lockedUntil", bson.D{is("$gt", now)}), c.ofGroup, is("startedAt", bson.D{is("$lte", since)})},
	}
}

// attemptsOfDelivery is the stage that joins a delivery's first attempts, or its last for the
// direction -1.
func (c *Commands) attemptsOfDelivery(as string, direction, limit int32) bson.D {
	return lookup(as, c.History, "_id", "deliveryId", bson.D{is("$sort", bson.D{is("attempt", direction)})}, bson.D{is("$limit", limit)})
}

// Head is a pending delivery with the attempts that show how it moves. A zero one does not exist.
type Head struct {
	Delivery
	First, Previous, Last Attempt
}

// LastFailure returns the head's latest attempt that has failed, unless a success has followed it.
func (h Head) LastFailure() Attempt {
	switch {
	case h.Last.Status == Error:
		return h.Last
	case h.Last.Status == Pending && h.Previous.Status == Error:
		return h.Previous
	}
	return Attempt{}
}

// FindHeads is the query for the Head of each delivery that is still pending, in the topic's order.
func (c *Commands) FindHeads(ids []string) store.Command {
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Deliveries, Hint: indexID,
		Pipeline: []bson.D{
			match(in("_id", ids), isPending), {is("$sort", byOrderKey)},
			c.attemptsOfDelivery("first", 1, 1), c.attemptsOfDelivery("last", -1, 2),
		},
	}
}

// DecodeHead decodes one result of FindHeads.
func DecodeHead(found bson.D) Head {
	last := append(DecodeAttempts(joined(found, "last")), Attempt{}, Attempt{})
	return Head{Delivery: DecodeDelivery(found), First: DecodeAttempt(firstJoined(found, "first")), Last: last[0], Previous: last[1]}
}

// joined returns the documents that a lookup has stored in a field.
func joined(found bson.D, field string) []bson.D {
	all, _ := document.Get(found, field).(bson.A)
	return Map(all, func(entry any) bson.D {
		stored, _ := entry.(bson.D)
		return stored
	})
}

func firstJoined(found bson.D, field string) bson.D {
	if all := joined(found, field); len(all) > 0 {
		return all[0]
	}
	return nil
}

// maxAhead bounds the events after a cursor whose deliveries FirstUndiscovered looks up.
const maxAhead = 20_000

// FirstUndiscovered finds the first stamped event that lacks its delivery, after the group's cursor
// and its last pending delivery. The cursor trails discovery, by any number of events.
func (c *Commands) FirstUndiscovered(s Progress) store.Command {
	from := s.Cursor
	if s.Tail.OrderKey.After(from.Sequence) {
		from = Position{Sequence: s.Tail.OrderKey, EventID: s.Tail.EventID}
	}
	skipped := Map(s.Skipped, func(event Position) string { return event.EventID })
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.Events,
		Pipeline: append(stampedFeed.page(stampedFeed.after(s.Topic, from), eventMetadata, maxAhead),
			match(is("_id", bson.D{is("$nin", array(skipped))})),
			lookup("deliveries", c.Deliveries, "_id", "eventId", match(c.ofGroup)),
			match(is("deliveries", bson.D{is("$size", int32(0))})), limitOne),
	}
}

// EventOfOtherTopic finds an event of a topic other than the given ones.
func (c *Commands) EventOfOtherTopic(topics []string) store.Command {
	return store.Command{
		Point: protocol.CollectTopics, Kind: store.Find, Collection: c.Events, Hint: IndexRetention,
		Filter: bson.D{is("topic", bson.D{is("$gte", ""), is("$nin", array(topics))})},
		Sort:   Ascending("topic"), Projection: Ascending("topic"), Limit: 1,
	}
}
