package operate

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/inspect"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// MaxCount caps each count of an overview.
const MaxCount = 100_000

// TopicStatus is the state of one group's subscription to one topic. Its counts are not a snapshot.
type TopicStatus struct {
	Scope
	Ordered    bool `json:"ordered"`
	ByKey      bool `json:"byKey,omitempty"`
	AtMostOnce bool `json:"atMostOnce"`
	Paused     bool `json:"paused"`
	// Removing is set if a removal was interrupted. Such a topic cannot be resumed.
	Removing bool `json:"removing,omitempty"`
	// Stuck explains why the topic has made no progress for a minute, in words that can follow its
	// name. It is empty if the topic makes progress, or if an operator has paused it. Engine.Health
	// has the same rule.
	Stuck string `json:"stuck,omitempty"`
	// Cause is the kind of that standstill, and StuckEvent the event at which it is, if any.
	Cause      Cause  `json:"cause,omitempty"`
	StuckEvent string `json:"stuckEvent,omitempty"`
	// HeldKeys are up to ten ordering keys that wait until a failed delivery is retried or
	// dismissed. Events without a key share the empty one.
	HeldKeys []string `json:"heldKeys,omitempty"`
	// HeldKeyCount counts all such keys.
	HeldKeyCount int `json:"heldKeyCount,omitempty"`
	// Undiscovered events have no delivery yet. They pile up while no replica runs.
	// Events without a sequence, from Pulse before 4.4, do not count.
	Undiscovered int `json:"undiscovered"`
	// Queued includes the deliveries that have yet to get their next attempt, as after a takeover
	// or behind the head of their ordering key.
	Queued    int `json:"queued"`
	Running   int `json:"running"`
	Abandoned int `json:"abandoned"`
	Retrying  int `json:"retrying"`
	Failed    int `json:"failed"`
	Skipped   int `json:"skipped"`
	// OldestAge is the age of the oldest event that has not ended, in whole seconds. An event whose
	// first attempt is delayed or snoozed has no age until that is due.
	OldestAge int64 `json:"oldestAgeSeconds"`
	// HeldAge is OldestAge with the failed deliveries. The group keeps events of that age from
	// being deleted. It gets a warning once that exceeds their retention.
	HeldAge int64 `json:"heldAgeSeconds"`
	// Head is the event that an ordered topic handles next, or now.
	Head string `json:"head,omitempty"`
	// HeadError is the latest failure of the head, if that is what blocks the topic.
	HeadError *Failure `json:"headError,omitempty"`
	// HeadDueAt is when the head is due, if later events wait for its delay or snooze.
	HeadDueAt time.Time `json:"headDueAt,omitzero"`
	// Actions are the latest pauses and resumes, oldest first.
	Actions []Action `json:"actions,omitempty"`
	// Warnings name what a replica of Pulse at work would get wrong, what an unfinished takeover
	// has left, and why old events are kept. Each continues the topic's name.
	Warnings []string `json:"warnings,omitempty"`
}

// Blocked reports whether the topic is ordered and waits for a retry, for a lost worker, or for a
// head that is not due. A topic that is stuck for another cause, such as NoReplica, is not blocked.
func (t TopicStatus) Blocked() bool {
	if t.Cause != "" && t.Cause != Failing && t.Cause != Delayed {
		return false
	}
	return t.Head != "" && t.Running == 0 && (t.Retrying+t.Abandoned > 0 || !t.HeadDueAt.IsZero())
}

// Overview returns the subscriptions in the scope, sorted by group and topic. Its cost grows with
// the pending and failed deliveries, and not with those that have succeeded.
//
// Unless the scope names a group, it ends with the topics that have events and no group. Their
// Group is empty, and they have only a warning and the count of Undiscovered events.
func (c *Client) Overview(ctx context.Context, scope Scope) ([]TopicStatus, error) {
	withoutGroup, err := c.topicsWithoutGroup(ctx, scope)
	if err != nil {
		return nil, err
	}
	all, err := c.subscriptionsIn(ctx, scope)
	if errors.Is(err, ErrNotFound) && len(withoutGroup) > 0 {
		return withoutGroup, nil
	}
	if err != nil {
		return nil, err
	}
	overview := make([]TopicStatus, len(all))
	for i, s := range all {
		overview[i], err = c.status(ctx, s)
		if err != nil {
			return nil, err
		}
		claims, err := c.query(ctx, c.commandsOf(s.Group).RecentClaims(s.Topic))
		if err != nil {
			return nil, err
		}
		if err := c.addStandstill(ctx, s, &overview[i]); err != nil {
			return nil, err
		}
		copies, err := c.warnOfCopies(ctx, s)
		if err != nil {
			return nil, err
		}
		retention, err := c.retentionOf(ctx, s)
		if err != nil {
			return nil, err
		}
		overview[i].Warnings = slices.Concat(lifecycle.PulseWarnings(claims), copies, warnOfHeldEvents(s, overview[i], retention))
	}
	return append(overview, withoutGroup...), nil
}

// reader runs the queries of package inspect.
func (c *Client) reader(ctx context.Context) inspect.Read {
	return func(query store.Command) (store.Reply, error) {
		found, err := c.query(ctx, query)
		return store.Reply{Documents: found}, err
	}
}

// topicsWithoutGroup returns the topics in the scope whose events no group has had.
func (c *Client) topicsWithoutGroup(ctx context.Context, scope Scope) (topics []TopicStatus, err error) {
	if scope.Group != "" {
		return nil, nil
	}
	commands := c.commandsOf("")
	subscriptions, err := c.query(ctx, commands.AllGroups())
	if err != nil {
		return nil, err
	}
	oldest, err := inspect.EventsWithoutGroup(c.reader(ctx), commands, subscriptions)
	for _, event := range oldest {
		if scope.Topic != "" && scope.Topic != event.Topic {
			continue
		}
		counts, err := read[statusRow](ctx, c, store.Command{Collection: c.events, Pipeline: []bson.D{
			doc("$match", bson.D{is("topic", event.Topic), is("sequence", doc("$gte", event.Sequence))}),
			doc("$limit", int32(MaxCount)), doc("$count", "count"),
		}})
		if err != nil {
			return nil, err
		}
		for _, row := range counts {
			topics = append(topics, TopicStatus{
				Scope: Scope{Topic: event.Topic}, Undiscovered: row.Count,
				Warnings: []string{"has events and no group: subscribe to it, or check its name"},
			})
		}
	}
	return topics, err
}

// retentionOf returns for how long the group's events are kept in any case, which is negative for
// ever. Pulse and earlier releases store no wish of a group, so the publisher's alone applies. The
// newest event shows it, since the collector raises the dates of old ones.
func (c *Client) retentionOf(ctx context.Context, s subscription) (time.Duration, error) {
	if s.RetentionMs != 0 {
		return time.Duration(s.RetentionMs) * time.Millisecond, nil
	}
	found, err := c.query(ctx, c.commandsOf(s.Group).NewestEvent(s.Topic))
	if len(found) == 0 {
		return -1, err
	}
	newest := lifecycle.DecodeEvent(found[0])
	if newest.KeptUntil == 0 {
		return -1, nil
	}
	return newest.KeptUntil.Time().Sub(max(newest.Published(), newest.NotBefore).Time()), nil
}

// warnOfHeldEvents says what an operator can do about a group that keeps events beyond their
// retention.
func warnOfHeldEvents(s subscription, t TopicStatus, retention time.Duration) []string {
	var remedy string
	switch {
	case retention < 0 || s.ExpireUnfinished || time.Duration(t.HeldAge)*time.Second <= retention:
		return nil
	case s.Successor.Group != "":
		remedy = "remove the group, which " + s.Successor.Group + " has replaced"
	case t.HeldAge > t.OldestAge || len(t.HeldKeys) > 0:
		remedy = "retry or dismiss its failed deliveries"
	default:
		remedy = "let the group handle them, or remove it"
	}
	return []string{"holds events beyond their retention, which keeps them from being deleted: " + remedy}
}

// counter is one part of the query of an overview.
type counter struct {
	into       *int
	collection string
	stages     bson.A
}

func matching(filter bson.D) bson.A { return bson.A{doc("$match", filter)} }

// countersOf returns the counters of a subscription's matches.
func (c *Client) countersOf(s subscription, f Filter, into *int) (counters []counter) {
	for _, r := range f.narrow(waitingRanges(f.State, s.Now)) {
		counters = append(counters, counter{into, c.history, matching(s.match(r.filter...))})
	}
	if counters == nil {
		return []counter{{into, c.deliveries, matching(s.match(f.conditions()...))}}
	}
	return counters
}

func (c *Client) status(ctx context.Context, s subscription) (TopicStatus, error) {
	t := TopicStatus{
		Scope: s.Scope, Ordered: s.Ordered, ByKey: s.byKey(), AtMostOnce: s.atMostOnce(), Paused: s.Paused,
		Removing: s.Removing, Actions: s.Actions,
	}
	counters, err := c.undiscovered(ctx, s, &t.Undiscovered)
	if err != nil {
		return t, err
	}
	var pending, due, notDue int
	later := append(waitingRanges(Queued, s.Now)[0].filter, is("nextAttemptAt", doc("$gt", s.Now)))
	isDue := s.match(is("status", statusPending), is("nextAttemptAt", doc("$lte", s.Now)))
	of := func(state State, into *int) []counter { return c.countersOf(s, Filter{State: state}, into) }
	counters = slices.Concat(counters,
		[]counter{
			{&notDue, c.history, append(matching(s.match(later...)), doc("$limit", int32(1)))},
			{&due, c.history, append(matching(isDue), doc("$limit", int32(lifecycle.MaxAged+1)))},
		},
		of(Queued, &t.Queued), of(Running, &t.Running), of(Abandoned, &t.Abandoned), of(Retrying, &t.Retrying),
		// After the attempts, so that a delivery that ends meanwhile does not seem to lack one.
		of(Pending, &pending), of(Failed, &t.Failed), of(Skipped, &t.Skipped))
	var oldest time.Duration // of the first pending delivery
	var delayed bool
	rows, err := read[statusRow](ctx, c, c.statusQuery(s, counters))
	for _, row := range rows {
		if row.Count > 0 {
			into := counters[row.Counter].into
			*into = min(*into+row.Count, MaxCount)
			if into == &t.Failed && !row.FirstCreated.IsZero() {
				t.HeldAge = int64(s.Now.Sub(row.FirstCreated).Seconds())
			}
		} else if s.Ordered {
			t.Head = row.EventID
		}
		since := row.Created // by the publisher's clock, so only a fallback
		if !row.Sequence.IsZero() {
			since = time.Unix(int64(row.Sequence.T), 0)
		}
		switch {
		case since.IsZero():
		case row.Count > 0:
			t.OldestAge = max(t.OldestAge, int64(s.Now.Sub(since).Seconds()))
		default:
			oldest, delayed = s.Now.Sub(since), !row.NotBefore.IsZero()
		}
	}
	if err == nil && (delayed || notDue > 0) {
		now := bson.NewDateTimeFromTime(s.Now)
		var groups []bson.D
		withDeliveries := max(due, t.Retrying) > lifecycle.MaxAged || pending > t.Queued+t.Running+t.Abandoned+t.Retrying
		groups, err = c.query(ctx, c.commandsOf(s.Group).AgeOfDue(s.Topic, now, MaxCount, withDeliveries))
		oldest = lifecycle.DecodeDueWork(groups, now).Age
	}
	t.OldestAge = max(t.OldestAge, int64(oldest.Seconds()))
	t.HeldAge = max(t.HeldAge, t.OldestAge)
	t.Queued = max(t.Queued, pending-t.Running-t.Abandoned-t.Retrying)
	if err == nil && t.Head != "" && notDue > 0 && pending+t.Undiscovered > 1 {
		var head []Attempt
		head, err = read[Attempt](ctx, c, store.Command{Collection: c.history, Filter: s.match(append(later, is("eventId", t.Head))...)})
		if len(head) > 0 {
			t.HeadDueAt = head[0].DueAt
		}
	}
	return t, err
}

// statusRow is the first pending delivery, or a count. A count of events also has their oldest
// sequence.
type statusRow struct {
	Counter   int            `bson:"counter"`
	Count     int            `bson:"count"`
	EventID   string         `bson:"eventId"`
	Created   time.Time      `bson:"eventCreatedAt"`
	Sequence  bson.Timestamp `bson:"eventSequence"`
	NotBefore time.Time      `bson:"notBefore"`
	// FirstCreated is the earliest publication among the deliveries of a count.
	FirstCreated time.Time `bson:"firstCreated"`
}

func (c *Client) statusQuery(s subscription, counters []counter) store.Command {
	pipeline := []bson.D{
		doc("$match", s.match(is("status", statusPending))),
		doc("$sort", topicOrder),
		doc("$limit", int32(1)),
	}
	for i, counter := range counters {
		pipeline = append(pipeline, doc("$unionWith", bson.D{
			is("coll", counter.collection),
			is("pipeline", append(counter.stages,
				doc("$limit", int32(MaxCount)),
				doc("$group", bson.D{
					is("_id", nil), is("counter", doc("$first", int32(i))),
					is("count", doc("$sum", int32(1))), is("firstCreated", doc("$min", "$eventCreatedAt")),
					is("eventSequence", doc("$min", doc("$ifNull", bson.A{"$firstSequence", "$sequence"}))),
				}),
			)),
		}))
	}
	return store.Command{Collection: c.deliveries, Pipeline: pipeline}
}

// maxLateLookups bounds the events whose delivery an overview looks up one by one.
const maxLateLookups = 1000

// undiscovered returns the counters of events without a delivery. Most are newer than the
// group's newest delivery; the stored cursor would not do, as it trails discovery by some seconds.
// Late events, such as those of a long transaction, are older, and are marked or restamped.
func (c *Client) undiscovered(ctx context.Context, s subscription, into *int) ([]counter, error) {
	discovered := is("inheritedAt", doc("$exists", false))
	newest, err := read[position](ctx, c, store.Command{
		Collection: c.deliveries, Filter: s.match(anyStatus, is("eventSequence", doc("$gt", s.Cursor)), discovered),
		Sort: descending("eventSequence"), Hint: lifecycle.IndexHead, Limit: 1,
	})
	seen := s.Cursor
	if len(newest) > 0 {
		seen = *newest[0].Sequence
	}
	topic, older := is("topic", s.Topic), doc("$lte", seen)
	// After a takeover, unfinished events lie between the excluded ones.
	excluded := bson.A{}
	for _, event := range s.Excluded {
		excluded = append(excluded, event.ID)
	}
	wanted := is("_id", doc("$nin", excluded))
	// Conditions follow the limit, so that the server cannot choose an index that grows with
	// retention.
	late := func(indexed, then bson.E) []counter {
		scan := bson.A{
			doc("$match", bson.D{topic, indexed}), doc("$sort", doc("sequence", int32(1))),
			doc("$limit", int32(MaxCount)), doc("$match", bson.D{then, wanted}),
		}
		undelivered := bson.A{
			doc("$limit", int32(maxLateLookups)),
			doc("$lookup", bson.D{
				is("from", c.deliveries), is("localField", "_id"), is("foreignField", "eventId"),
				is("pipeline", matching(doc("consumerGroup", s.Group))), is("as", "deliveries"),
			}),
			doc("$match", doc("deliveries", doc("$size", int32(0)))),
		}
		// Those that are not looked up count as one.
		rest := bson.A{doc("$skip", int32(maxLateLookups)), doc("$limit", int32(1))}
		return []counter{
			{into, c.events, slices.Concat(scan, undelivered)}, {into, c.events, slices.Concat(scan, rest)},
		}
	}
	newer := bson.D{topic, is("sequence", doc("$gt", seen)), is("firstSequence", doc("$not", older)), wanted}
	return slices.Concat(
		[]counter{{into, c.events, matching(newer)}},
		late(is("unsettled", true), is("sequence", older)),
		late(is("sequence", doc("$gt", seen)), is("firstSequence", older)),
	), err
}

var anyStatus = is("status", doc("$in", bson.A{statusPending, statusSuccess, statusError}))
