package engine

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// MaxBacklogCount is where [Engine.Backlog] stops counting, which bounds its cost.
const MaxBacklogCount = 10_000

// Backlog is a consumer group's unfinished work in one topic. No count exceeds [MaxBacklogCount].
// It is not a snapshot: an event that changes its state meanwhile can count twice.
type Backlog struct {
	Topic string
	// Undiscovered events are published, and have no delivery in the group yet. Events from the
	// legacy Pulse library before 4.4 do not count. While this process has more to scan than
	// Backlog checks, the count is a lower bound, and at least 1.
	Undiscovered int
	// Waiting events wait for a worker, for a retry, or for the events before them. An event whose
	// first attempt is delayed or snoozed does not count until that is due.
	Waiting int
	// Running events are leased to a worker. A dead worker counts until its attempt is reaped.
	Running int
	// Failed events have failed permanently, and count until an operator retries or dismisses them.
	// Skipped ones count while their history is kept.
	Failed int
	// Age is the age of the oldest unfinished event, or zero. For undiscovered events it can be a
	// few seconds too high. An event that is not due has no age, and a delayed one's counts from
	// the end of its delay.
	Age time.Duration
}

// Backlog returns the backlog of each topic to which this process is subscribed, in the order of
// subscription. It costs one query per topic, and a second if the topic has events that are not
// due.
func (e *Engine) Backlog(ctx context.Context) (all []Backlog, err error) {
	e.process.Host.Enter(func() { all, err = e.backlog(ctx) })
	return all, err
}

func (e *Engine) backlog(ctx context.Context) (all []Backlog, err error) {
	if e.process.Closing {
		return nil, ErrClosed
	}
	for _, topic := range e.topics.Topics {
		if !topic.Subscribed {
			continue
		}
		reply, err := e.process.Run(ctx, e.backlogQuery(topic))
		if err != nil {
			return all, err
		}
		var due *lifecycle.DueWork
		if now, some := hasWorkNotDue(reply.Documents); some {
			counted, err := e.process.Run(ctx, e.process.Commands.CountDue(topic.Name, now, MaxBacklogCount))
			if err != nil {
				return all, err
			}
			due = new(lifecycle.DecodeDueWork(counted.Documents, now))
		}
		all = append(all, backlogFrom(topic.Name, reply.Documents, due))
	}
	return all, nil
}

// backlogQuery counts the states in the order in which an event passes through them, and takes a
// count that is subtracted from another first. So it may count an event twice, but misses none.
func (e *Engine) backlogQuery(topic *subscription.Topic) store.Command {
	c, ofGroup, ofTopic := e.process.Commands, is("consumerGroup", e.options.ConsumerGroup), is("topic", topic.Name)
	seen := topic.Stamped.Frontier().Sequence // by this process; others may be further
	newer, older := bson.D{is("$gt", seen)}, bson.D{is("$lte", seen)}
	unscanned := bson.D{ofTopic, is("sequence", newer)}
	anyStatus := is("status", bson.D{is("$in", bson.A{lifecycle.Pending, lifecycle.Success, lifecycle.Error})})
	// only filters after the limit, so that the server cannot choose an index whose scan grows with
	// retention.
	only := func(field string, condition bson.D) bson.D { return bson.D{is("$match", bson.D{is(field, condition)})} }

	pipeline := countStages("discovered", "", bson.D{ofGroup, ofTopic, anyStatus, is("eventSequence", newer)})
	union := func(collection string, stages []bson.D) {
		pipeline = append(pipeline, bson.D{is("$unionWith", bson.D{is("coll", collection), is("pipeline", stages)})})
	}
	union(c.Events, countStages("marked", "sequence", bson.D{ofTopic, is("unsettled", true)}, only("sequence", older)))
	union(c.Events, countStages("behind", "sequence", unscanned, only("firstSequence", bson.D{is("$not", older)})))
	union(c.Events, slices.Concat(
		firstMatches(unscanned, "sequence"), []bson.D{only("firstSequence", older)}, countUndelivered(c.Deliveries, ofGroup)))
	union(c.Events, countStages("unscanned", "sequence", unscanned))
	union(c.Deliveries, append(firstMatches(c.PendingIn(topic.Name), "eventSequence"),
		countStage("pending", append(lifecycle.OldestDue(""), is("lastDue", bson.D{is("$max", "$notBefore")})))))
	union(c.History, []bson.D{
		{is("$match", c.PendingIn(topic.Name))}, {is("$sort", bson.D{is("nextAttemptAt", int32(-1))})}, {is("$limit", int32(1))},
		countStage("last", bson.D{is("lastDue", bson.D{is("$max", "$nextAttemptAt")})}),
	})
	union(c.History, countStages("running", "", append(c.PendingIn(topic.Name), is("lockToken", bson.D{is("$gt", "")}))))
	union(c.Deliveries, countStages("failed", "", bson.D{ofGroup, ofTopic, is("status", lifecycle.Error), is(lifecycle.DismissedAt, nil)}))
	return store.Command{Point: protocol.BacklogCount, Kind: store.Aggregate, Collection: c.Deliveries, Pipeline: pipeline}
}

// countStages counts the matches that pass the further stages. If oldest names a field, the result
// has its smallest value too. A restamped event counts with its first stamp.
func countStages(name, oldest string, match bson.D, further ...bson.D) []bson.D {
	var stamp bson.D
	if oldest != "" {
		stamp = bson.D{is("oldest", bson.D{is("$min", bson.D{is("$ifNull", bson.A{"$firstSequence", "$" + oldest})})})}
	}
	return append(append(firstMatches(match, oldest), further...), countStage(name, stamp))
}

func countStage(name string, accumulators bson.D) bson.D {
	group := bson.D{is("_id", name), is("n", bson.D{is("$sum", int32(1))}), is("now", bson.D{is("$first", "$$NOW")})}
	return bson.D{is("$group", append(group, accumulators...))}
}

// firstMatches finds up to MaxBacklogCount documents, sorted by a field unless that is empty.
func firstMatches(match bson.D, by string) []bson.D {
	stages := []bson.D{{is("$match", match)}}
	if by != "" {
		stages = append(stages, bson.D{is("$sort", lifecycle.Ascending(by))})
	}
	return append(stages, bson.D{is("$limit", int32(MaxBacklogCount))})
}

// maxLookups bounds the restamped events whose deliveries are looked up one by one.
const maxLookups = 200

// countUndelivered counts restamped events that have no delivery, which their positions alone do
// not reveal. If it reaches maxLookups it counts at least one, since the rest is unknown.
func countUndelivered(deliveries string, ofGroup bson.E) []bson.D {
	ifMissing := func(value any) bson.D {
		return bson.D{is("$cond", bson.A{bson.D{is("$size", "$deliveries")}, nil, value})}
	}
	full := bson.D{is("$toInt", bson.D{is("$eq", bson.A{"$read", int32(maxLookups)})})}
	return []bson.D{
		{is("$limit", int32(maxLookups))},
		{is("$project", lifecycle.Ascending("firstSequence"))},
		{is("$lookup", bson.D{
			is("from", deliveries), is("localField", "_id"), is("foreignField", "eventId"),
			is("pipeline", bson.A{bson.D{is("$match", bson.D{ofGroup})}}), is("as", "deliveries"),
		})},
		{is("$group", bson.D{
			is("_id", "late"), is("read", bson.D{is("$sum", int32(1))}),
			is("n", bson.D{is("$sum", ifMissing(int32(1)))}),
			is("oldest", bson.D{is("$min", ifMissing("$firstSequence"))}),
		})},
		{is("$set", bson.D{is("now", "$$NOW"), is("n", bson.D{is("$max", bson.A{"$n", full})})})},
	}
}

// hasWorkNotDue reports whether an attempt or a delivery is due later.
func hasWorkNotDue(counts []bson.D) (now bson.DateTime, some bool) {
	for _, count := range counts {
		now, _ = document.Get(count, "now").(bson.DateTime)
		if due, ok := document.Get(count, "lastDue").(bson.DateTime); ok && due > now {
			return now, true
		}
	}
	return 0, false
}

// backlogFrom takes nil for due if every pending delivery is.
func backlogFrom(topic string, counts []bson.D, due *lifecycle.DueWork) Backlog {
	n, age := map[string]int{}, map[string]time.Duration{}
	for _, count := range counts {
		name := document.Text(count, "_id")
		n[name] = int(document.Integer(document.Get(count, "n")))
		now, _ := document.Get(count, "now").(bson.DateTime)
		age[name] = lifecycle.AgeOf(count, now)
	}
	if due != nil {
		withoutNotDue := n["pending"] - due.NotDue // also those that have no pending attempt
		n["pending"], age["pending"] = min(max(due.Backlog, withoutNotDue), MaxBacklogCount), due.Age
	}
	b := Backlog{
		Topic: topic, Undiscovered: max(0, n["behind"]-n["discovered"]), Running: n["running"], Failed: n["failed"],
		Waiting: max(0, n["pending"]-n["running"]), Age: age["pending"],
	}
	if b.Undiscovered > 0 {
		b.Age = max(b.Age, age["behind"])
	}
	b.Undiscovered = min(b.Undiscovered+n["marked"]+n["late"], MaxBacklogCount)
	b.Age = max(b.Age, age["marked"], age["late"])
	if n["unscanned"] == MaxBacklogCount { // the rest is unknown
		b.Undiscovered = max(b.Undiscovered, 1)
	}
	return b
}

func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }
