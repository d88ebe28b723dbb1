package engine

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// MostCounted is where Backlog stops counting, which bounds its cost.
const MostCounted = 10_000

// Backlog is what the consumer group has not done yet for one topic. No number is higher than
// MostCounted. It is not a snapshot: an event that changes its state meanwhile can count twice.
type Backlog struct {
	Topic string
	// Undiscovered events have been published, and no process of the group has taken them in.
	// Those without a sequence, of Pulse before 4.4, do not count. While this process has more
	// to scan than Backlog checks, it is a lower bound, and at least 1.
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

// mostLookups bounds the restamped events whose deliveries Backlog looks up one by one.
const mostLookups = 200

// backlogOf sends one query, which is not a snapshot. It counts states in the order in which an
// event passes through them, and what it subtracts first. So it may count twice, but misses none.
func (c *core) backlogOf(ctx context.Context, topic *topicState) (Backlog, error) {
	ofTopic := is("topic", topic.name)
	seen := topic.Frontier().Sequence // by this process; others may have got further
	newer, older := bson.D{is("$gt", seen)}, bson.D{is("$lte", seen)}
	unscanned := bson.D{ofTopic, is("sequence", newer)}
	anyStatus := is("status", bson.D{is("$in", bson.A{statusPending, statusSuccess, statusError})})
	// After the limit, so that the server cannot choose an index that grows with retention.
	only := func(field string, condition bson.D) bson.D {
		return bson.D{is("$match", bson.D{is(field, condition)})}
	}

	pipeline := counted("discovered", "", bson.D{c.ofGroup, ofTopic, anyStatus, is("eventSequence", newer)})
	for _, other := range []struct {
		collection string
		stages     []bson.D
	}{
		{c.collections.events, counted("marked", "sequence", bson.D{ofTopic, is("unsettled", true)}, only("sequence", older))},
		{c.collections.events, counted("behind", "sequence", unscanned, only("firstSequence", bson.D{is("$not", older)}))},
		{c.collections.events, slices.Concat(firstOf(unscanned, "sequence"), []bson.D{only("firstSequence", older)}, c.countUndelivered())},
		{c.collections.events, counted("unscanned", "sequence", unscanned)},
		{c.collections.deliveries, counted("pending", "eventSequence", c.pendingIn(topic))},
		{c.collections.history, counted("running", "", append(c.pendingIn(topic), is("lockToken", bson.D{is("$gt", "")})))},
		{c.collections.deliveries, counted("failed", "", bson.D{c.ofGroup, ofTopic, is("status", statusError)})},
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
// smallest value comes with it; a restamped event counts with its first stamp.
func counted(what, oldest string, match bson.D, then ...bson.D) []bson.D {
	group := bson.D{is("_id", what), is("n", bson.D{is("$sum", int32(1))}), is("now", bson.D{is("$first", "$$NOW")})}
	if oldest != "" {
		group = append(group, is("oldest", bson.D{is("$min", bson.D{is("$ifNull", bson.A{"$firstSequence", "$" + oldest})})}))
	}
	return append(append(firstOf(match, oldest), then...), bson.D{is("$group", group)})
}

// firstOf finds up to MostCounted documents, by a field unless that is empty.
func firstOf(match bson.D, by string) []bson.D {
	stages := []bson.D{{is("$match", match)}}
	if by != "" {
		stages = append(stages, bson.D{is("$sort", up(by))})
	}
	return append(stages, bson.D{is("$limit", int32(MostCounted))})
}

// countUndelivered counts restamped events that have no delivery, which their positions do not
// tell. If it reaches its limit it counts at least one, since the rest is unknown.
func (c *core) countUndelivered() []bson.D {
	ifMissing := func(value any) bson.D {
		return bson.D{is("$cond", bson.A{bson.D{is("$size", "$deliveries")}, nil, value})}
	}
	full := bson.D{is("$toInt", bson.D{is("$eq", bson.A{"$read", int32(mostLookups)})})}
	return []bson.D{
		{is("$limit", int32(mostLookups))},
		{is("$project", up("firstSequence"))},
		{is("$lookup", bson.D{
			is("from", c.collections.deliveries), is("localField", "_id"), is("foreignField", "eventId"),
			is("pipeline", bson.A{bson.D{is("$match", bson.D{c.ofGroup})}}), is("as", "deliveries"),
		})},
		{is("$group", bson.D{
			is("_id", "late"), is("read", bson.D{is("$sum", int32(1))}),
			is("n", bson.D{is("$sum", ifMissing(int32(1)))}),
			is("oldest", bson.D{is("$min", ifMissing("$firstSequence"))}),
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
	b.Undiscovered = min(b.Undiscovered+n["marked"]+n["late"], MostCounted)
	b.Age = max(b.Age, age["marked"], age["late"])
	if n["unscanned"] == MostCounted { // the rest is unknown
		b.Undiscovered = max(b.Undiscovered, 1)
	}
	return b
}
