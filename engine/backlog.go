package engine

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/document"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// MostCounted is where Backlog stops to count, so that a look costs little however much there is.
const MostCounted = 10_000

// Backlog is what the consumer group has not done yet for one topic. No number is higher than
// MostCounted.
type Backlog struct {
	Topic string
	// Undiscovered events have been published, and no process of the group has taken them in.
	// Those without a sequence, of Pulse before 4.4, do not count. While discovery has over
	// MostCounted restamped events to scan, it is at least 1.
	Undiscovered int
	// Waiting events wait for a worker, for their retry, or for the events before them.
	Waiting int
	// Running events have a worker. One that has died counts until its lease is over.
	Running int
	// Failed events have failed for good. They count as long as their history is kept.
	Failed int
	// Age is how long the oldest event has been there that has not ended, or zero. For events that
	// are undiscovered it can be some seconds too high.
	Age time.Duration
}

// Backlog looks at the topics to which this process has subscribed, in the order of their
// subscription. It costs one read for each.
func (e *Engine) Backlog(ctx context.Context) (all []Backlog, err error) {
	e.host.Enter(func() {
		if e.closing {
			err = ErrClosed
			return
		}
		for _, topic := range e.subscriptions.topics {
			if !topic.subscribed {
				continue
			}
			var one Backlog
			if one, err = e.backlogOf(ctx, topic); err != nil {
				return
			}
			all = append(all, one)
		}
	})
	return all, err
}

func (c *core) backlogOf(ctx context.Context, topic *topicState) (Backlog, error) {
	ours := bson.D{c.ofGroup, is("topic", topic.name)}
	seen := topic.Frontier().Sequence // by this process; others may have got further
	behind := is("sequence", bson.D{is("$gt", seen)})
	older := bson.D{is("$lte", seen)}
	inPlace := is("firstSequence", bson.D{is("$not", older)})
	// A late event's position does not tell whether it has a delivery, so each is looked up.
	late := bson.D{is("$or", bson.A{
		bson.D{is("topic", topic.name), is("unsettled", true), is("sequence", older)},
		bson.D{is("topic", topic.name), behind, is("firstSequence", older)},
	})}
	discovered := is("eventSequence", bson.D{is("$gt", seen)})
	states := bson.A{statusPending, statusSuccess, statusError}

	pipeline := counted("pending", "eventSequence", c.pendingIn(topic))
	for _, other := range []struct {
		collection string
		stages     []bson.D
	}{
		{c.collections.history, counted("running", "", append(c.pendingIn(topic), is("lockToken", bson.D{is("$gt", "")})))},
		{c.collections.deliveries, counted("failed", "", append(ours, is("status", statusError)))},
		{c.collections.events, counted("behind", "sequence", bson.D{is("topic", topic.name), behind}, bson.D{is("$match", bson.D{inPlace})})},
		{c.collections.events, c.countUndelivered(late)},
		{c.collections.deliveries, counted("discovered", "", append(ours, is("status", bson.D{is("$in", states)}), discovered))},
	} {
		pipeline = append(pipeline, bson.D{is("$unionWith", bson.D{is("coll", other.collection), is("pipeline", other.stages)})})
	}
	reply, err := c.run(ctx, store.Command{
		Point: protocol.BacklogCount, Kind: store.Aggregate, Collection: c.collections.deliveries, Pipeline: pipeline,
	})
	if err != nil {
		return Backlog{}, err
	}
	return backlogFrom(topic.name, reply.Documents), nil
}

// counted counts what matches, and passes the other stages. oldest names a field, of which the
// smallest value comes with it.
func counted(what, oldest string, match bson.D, then ...bson.D) []bson.D {
	group := bson.D{is("_id", what), is("n", bson.D{is("$sum", int32(1))}), is("now", bson.D{is("$first", "$$NOW")})}
	stages := []bson.D{{is("$match", match)}, {is("$limit", int32(MostCounted))}}
	if oldest != "" {
		group = append(group, is("oldest", bson.D{is("$min", "$"+oldest)}))
		stages = []bson.D{stages[0], {is("$sort", bson.D{is(oldest, int32(1))})}, stages[1]}
	}
	return append(append(stages, then...), bson.D{is("$group", group)})
}

// countUndelivered counts the matching events that have no delivery. If it reaches its limit, it
// counts at least one, since the rest is unknown.
func (c *core) countUndelivered(events bson.D) []bson.D {
	ifMissing := func(value any) bson.D {
		return bson.D{is("$cond", bson.A{bson.D{is("$size", "$deliveries")}, nil, value})}
	}
	full := bson.D{is("$toInt", bson.D{is("$eq", bson.A{"$read", int32(MostCounted)})})}
	return []bson.D{
		{is("$match", events)},
		{is("$limit", int32(MostCounted))},
		{is("$project", up("sequence", "firstSequence"))},
		{is("$lookup", bson.D{
			is("from", c.collections.deliveries), is("localField", "_id"), is("foreignField", "eventId"),
			is("pipeline", bson.A{bson.D{is("$match", bson.D{c.ofGroup})}}), is("as", "deliveries"),
		})},
		{is("$group", bson.D{
			is("_id", "late"), is("read", bson.D{is("$sum", int32(1))}),
			is("n", bson.D{is("$sum", ifMissing(int32(1)))}),
			is("oldest", bson.D{is("$min", ifMissing(bson.D{is("$min", bson.A{"$firstSequence", "$sequence"})}))}),
		})},
		{is("$set", bson.D{is("now", "$$NOW"), is("n", bson.D{is("$max", bson.A{"$n", full})})})},
	}
}

func backlogFrom(topic string, counts []bson.D) Backlog {
	n, age := map[string]int{}, map[string]time.Duration{} // looked up only
	for _, count := range counts {
		what := document.Text(count, "_id")
		n[what] = int(document.Integer(document.Get(count, "n")))
		now, _ := document.Get(count, "now").(bson.DateTime)
		if oldest, ok := document.Get(count, "oldest").(bson.Timestamp); ok {
			age[what] = max(0, now.Time().Sub(time.Unix(int64(oldest.T), 0)))
		}
	}
	b := Backlog{
		Topic: topic, Undiscovered: max(0, n["behind"]-n["discovered"]), Running: n["running"], Failed: n["failed"],
		Waiting: max(0, n["pending"]-n["running"]), Age: age["pending"],
	}
	if b.Undiscovered > 0 {
		b.Age = max(b.Age, age["behind"])
	}
	b.Undiscovered, b.Age = min(b.Undiscovered+n["late"], MostCounted), max(b.Age, age["late"])
	return b
}
