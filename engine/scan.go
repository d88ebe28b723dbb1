package engine

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// scanTopics looks for what is new in each of the topics, with one command, unless there is more
// than fits: see answer.
//
// few says that no more new events were announced than workers of this process are free. Then the
// look reads their data, too, unless it goes over events again.
func (d *discoverer) scanTopics(ctx context.Context, topics []*topicState, in func(*topicState) *feed, few bool) ([]look, error) {
	if len(topics) == 0 {
		return nil, nil // the last one is gone since the pass began
	}
	q := d.question(topics, in, few)
	found, err := d.scan(ctx, q)
	if err != nil {
		return nil, err
	}
	return d.answer(ctx, q, found)
}

// question is a look at several topics that has not been answered yet.
type question struct {
	topics []*topicState
	in     func(*topicState) *feed
	kind   *feed // any of them: they have one order
	looks  []look
	from   []cursor // where each look begins
	whole  bool     // with the events' data
	limit  int
}

// look is the scan of one topic.
type look struct {
	discovery.Scan
	few   bool // its events were just announced, and workers are free for them
	probe bool // see quiet.go
}

func (d *discoverer) question(topics []*topicState, in func(*topicState) *feed, few bool) question {
	q := question{
		topics: topics, in: in, kind: in(topics[0]), limit: d.options.DiscoveryBatch,
		looks: make([]look, len(topics)), from: make([]cursor, len(topics)),
		whole: few && slices.ContainsFunc(topics, func(topic *topicState) bool { return topic.options.Unordered }),
	}
	for i, topic := range topics {
		feed := in(topic)
		q.looks[i] = look{feed.BeginScan(d.host.Monotonic(), &d.clock), few, !feed.Legacy && d.isQuiet(topic)}
		q.from[i] = q.looks[i].From
		q.whole = q.whole && q.from[i] == feed.Frontier()
		if q.looks[i].probe {
			q.from[i] = cursor{Sequence: topic.quiet.from}
		}
	}
	if q.whole { // no more data than workers take at once: events can be large
		q.limit = min(q.limit, d.work.free()+1)
	}
	return q
}

// alternatives match what any of the topics looks for.
func (q *question) alternatives() (all bson.A) {
	for i := range q.topics {
		if !q.looks[i].probe {
			all = append(all, q.alternativesOf(i)...)
		}
	}
	return append(all, q.probe()...)
}

func (q *question) alternativesOf(i int) bson.A {
	return q.topics[i].since(q.in(q.topics[i]), q.from[i])
}

// answer sorts the events out by topic, and asks once more if there are more than fit.
func (d *discoverer) answer(ctx context.Context, q question, found []eventDocument) ([]look, error) {
	limit := q.limit
	if len(found) == limit && len(q.topics) > 1 {
		var err error
		if found, err = d.scanEach(ctx, q); err != nil {
			return nil, err
		}
		limit = d.options.DiscoveryBatch
	}
	for i, topic := range q.topics {
		own := found
		if len(q.topics) > 1 {
			own = slices.DeleteFunc(slices.Clone(found), func(event eventDocument) bool { return event.Topic != topic.name })
		}
		if !q.looks[i].probe {
			q.in(topic).EndScan(&q.looks[i].Scan, own, len(own) == limit)
		}
		if !q.kind.Legacy {
			d.noteQuiet(topic, q.looks[i], len(own) == 0)
		}
	}
	return q.looks, nil
}

// scannedTogether bounds the stages of one command.
const scannedTogether = 50

// scanEach finds a batch of each topic, so that the backlog of one does not hide the others.
func (d *discoverer) scanEach(ctx context.Context, q question) (found []eventDocument, err error) {
	batchOf := func(i int) bson.A { return q.kind.batch(q.alternativesOf(i), ofEvents, d.options.DiscoveryBatch) }
	for from := 0; from < len(q.topics); from += scannedTogether {
		var pipeline []bson.D
		for _, stage := range batchOf(from) {
			pipeline = append(pipeline, stage.(bson.D))
		}
		for i := from + 1; i < min(from+scannedTogether, len(q.topics)); i++ {
			pipeline = append(pipeline, bson.D{is("$unionWith", bson.D{is("coll", d.collections.events), is("pipeline", batchOf(i))})})
		}
		reply, err := d.read(ctx, store.Command{
			Point: q.kind.scan(), Kind: store.Aggregate, Collection: d.collections.events, Pipeline: pipeline, After: d.clock.Time,
		})
		if err != nil {
			return nil, err
		}
		found = append(found, decodeEvents(reply.Documents)...)
	}
	return found, nil
}

func (t *topicState) sequenced() *feed { return &t.feed }

func (t *topicState) legacyEvents() *feed { return &t.legacy }

func (d *discoverer) scan(ctx context.Context, q question) ([]eventDocument, error) {
	events, err := d.findEvents(ctx, q.kind.scan(), q.kind, fieldsOf(q.whole), int64(q.limit), bson.D{is("$or", q.alternatives())})
	for i := range events {
		events[i].Whole = q.whole
	}
	return events, err
}

// findEvents reads fields of events, in their order.
func (d *discoverer) findEvents(ctx context.Context, point store.Point, feed *feed, fields bson.D, limit int64, filter bson.D) ([]eventDocument, error) {
	reply, err := d.read(ctx, store.Command{
		Point: point, Kind: store.Find, Collection: d.collections.events,
		Filter:     filter,
		Projection: fields,
		Sort:       feed.order(),
		Limit:      limit,
		After:      d.clock.Time,
	})
	if err != nil {
		return nil, err
	}
	return decodeEvents(reply.Documents), nil
}
