package operate

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// MaxCount is where each count of an overview stops.
const MaxCount = 100_000

// TopicStatus is the state of one group's subscription to one topic. Its counts are not a snapshot.
type TopicStatus struct {
	Scope
	Ordered    bool `json:"ordered"`
	AtMostOnce bool `json:"atMostOnce"`
	Paused     bool `json:"paused"`
	// Undiscovered events are newer than all of the group's deliveries. They pile up while no
	// replica runs. Events without a sequence, from Pulse before 4.4, do not count.
	Undiscovered int `json:"undiscovered"`
	Queued       int `json:"queued"`
	Running      int `json:"running"`
	Abandoned    int `json:"abandoned"`
	Retrying     int `json:"retrying"`
	Failed       int `json:"failed"`
	Skipped      int `json:"skipped"`
	// OldestAge is the age of the oldest event that has not ended, in whole seconds.
	OldestAge int64 `json:"oldestAgeSeconds"`
	// Head is the event that an ordered topic handles next, or now.
	Head string `json:"head,omitempty"`
	// Actions are the latest pauses and resumes, oldest first.
	Actions []Action `json:"actions,omitempty"`
}

// Blocked reports whether the topic is ordered and waits for a retry or for a lost worker.
func (t TopicStatus) Blocked() bool {
	return t.Head != "" && t.Running == 0 && t.Retrying+t.Abandoned > 0
}

// Overview returns the subscriptions in the scope, sorted by group and topic. Its cost grows with
// the pending and failed deliveries, and not with those that have succeeded.
func (c *Client) Overview(ctx context.Context, scope Scope) ([]TopicStatus, error) {
	all, err := c.subscriptionsIn(ctx, scope)
	if err != nil {
		return nil, err
	}
	overview := make([]TopicStatus, len(all))
	for i, s := range all {
		if overview[i], err = c.status(ctx, s); err != nil {
			return nil, err
		}
	}
	return overview, nil
}

// counter is one part of the query of an overview.
type counter struct {
	into       *int
	collection string
	filter     bson.D
}

func (c *Client) status(ctx context.Context, s subscription) (TopicStatus, error) {
	t := TopicStatus{
		Scope: s.Scope, Ordered: s.Ordered, AtMostOnce: s.atMostOnce(), Paused: s.Paused,
		Actions: s.Actions,
	}
	undiscovered, err := c.undiscovered(ctx, s)
	if err != nil {
		return t, err
	}
	counters := []counter{
		{&t.Undiscovered, c.events, undiscovered},
		{&t.Queued, c.history, s.match(waitingFilter(Queued, s.Now)...)},
		{&t.Running, c.history, s.match(waitingFilter(Running, s.Now)...)},
		{&t.Abandoned, c.history, s.match(waitingFilter(Abandoned, s.Now)...)},
		{&t.Retrying, c.history, s.match(waitingFilter(Retrying, s.Now)...)},
		{&t.Failed, c.deliveries, s.match(Filter{State: Failed}.conditions()...)},
		{&t.Skipped, c.deliveries, s.match(Filter{State: Skipped}.conditions()...)},
	}
	rows, err := read[statusRow](ctx, c, c.statusQuery(s, counters))
	for _, row := range rows {
		if row.Count > 0 {
			*counters[row.Counter].into = row.Count
		} else if s.Ordered {
			t.Head = row.EventID
		}
		since := row.Created // by the publisher's clock, so only for want of a sequence
		if !row.Sequence.IsZero() {
			since = time.Unix(int64(row.Sequence.T), 0)
		}
		if !since.IsZero() {
			t.OldestAge = max(t.OldestAge, int64(s.Now.Sub(since).Seconds()))
		}
	}
	return t, err
}

// statusRow is the first pending delivery, or a count. That of events has the oldest sequence.
type statusRow struct {
	Counter  int            `bson:"counter"`
	Count    int            `bson:"count"`
	EventID  string         `bson:"eventId"`
	Created  time.Time      `bson:"eventCreatedAt"`
	Sequence bson.Timestamp `bson:"eventSequence"`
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
			is("pipeline", bson.A{
				doc("$match", counter.filter),
				doc("$limit", int32(MaxCount)),
				doc("$group", bson.D{
					is("_id", nil), is("counter", doc("$first", int32(i))),
					is("count", doc("$sum", int32(1))), is("eventSequence", doc("$min", "$sequence")),
				}),
			}),
		}))
	}
	return store.Command{Collection: c.deliveries, Pipeline: pipeline}
}

// undiscovered returns the filter for events after the group's newest delivery. The stored cursor
// alone would not do: it trails discovery by some seconds.
func (c *Client) undiscovered(ctx context.Context, s subscription) (bson.D, error) {
	newest, err := read[position](ctx, c, store.Command{
		Collection: c.deliveries, Filter: s.match(anyStatus),
		Sort: descending("eventSequence"), Hint: indexOrder, Limit: 1,
	})
	known := []bson.Timestamp{s.Cursor}
	if len(newest) > 0 && newest[0].Sequence != nil {
		known = append(known, *newest[0].Sequence)
	}
	for _, event := range s.Excluded {
		known = append(known, event.Sequence)
	}
	seen := slices.MaxFunc(known, bson.Timestamp.Compare)
	return bson.D{
		is("topic", s.Topic), is("sequence", doc("$gt", seen)),
		is("firstSequence", doc("$not", doc("$lte", seen))), // a late event gets a second stamp
	}, err
}

var anyStatus = is("status", doc("$in", bson.A{statusPending, statusSuccess, statusError}))
