package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// An event whose first attempt is delayed or snoozed is no backlog until that is due. One that
// waits for a retry is: it has failed. Attempts know best when they are due, but a delivery has
// none for a while after a takeover or a crash, and then its own notBefore decides.

// DueWork is the part of a topic's pending deliveries that is backlog.
type DueWork struct {
	Backlog int // attempts that are due or running, and retries
	NotDue  int // deliveries that are delayed or snoozed
	Age     time.Duration
}

// MaxAged is how many attempts of each kind have their event's age looked up. They stand in for
// deliveries that too many delayed or snoozed ones precede.
const MaxAged = 200

// maxSnoozed is how many snoozed deliveries the search for the oldest due one passes.
const maxSnoozed = 2000

// dueSince is when a delivery became due, if not at once. An inherited retry has been due before.
func dueSince(prefix string) bson.D {
	return ifNull(prefix+Inherited+".dueSince", "$"+prefix+"notBefore")
}

// OldestDue are the accumulators of a $group over deliveries that AgeOf needs.
func OldestDue(prefix string) bson.D {
	notBefore := dueSince(prefix)
	stamp := bson.D{is("$cond", bson.A{bson.D{is("$gt", bson.A{notBefore, nil})}, nil, "$" + prefix + "eventSequence"})}
	return bson.D{is("oldest", bson.D{is("$min", stamp)}), is("firstDue", bson.D{is("$min", notBefore)})}
}

// AgeOf returns for how long the oldest event of a $group has been published and due.
func AgeOf(group bson.D, now bson.DateTime) (age time.Duration) {
	if oldest, ok := document.Get(group, "oldest").(bson.Timestamp); ok {
		age = max(age, now.Time().Sub(time.Unix(int64(oldest.T), 0)))
	}
	if due, ok := document.Get(group, "firstDue").(bson.DateTime); ok {
		age = max(age, now.Time().Sub(due.Time()))
	}
	return age
}

// CountDue is the query for DueWork. It reads up to limit attempts on each side of now, and up to
// limit deliveries, the earliest first.
func (c *Commands) CountDue(topic string, now bson.DateTime, limit int) store.Command {
	count := func(name any) bson.D {
		return bson.D{is("$group", bson.D{is("_id", name), is("n", bson.D{is("$sum", int32(1))})})}
	}
	ifAbove := func(field string, bound, then, otherwise any) bson.D {
		return bson.D{is("$cond", bson.A{bson.D{is("$gt", bson.A{field, bound})}, then, otherwise})}
	}
	waits := ifAbove("$snoozes", int32(0), "snoozed", "delayed")
	kind := ifAbove("$attempt", int32(1), "backlog", ifAbove("$"+Inherited, nil, "backlog", waits))
	q, query := dueQuery{c, topic, now, limit}, c.AgeOfDue(topic, now, limit, true)
	query.Pipeline = append(query.Pipeline,
		union(c.History, q.attempts("$lte", count("backlog"))...), union(c.History, q.attempts("$gt", count(kind))...),
		union(c.Deliveries, q.deliveries(bson.D{is("$gt", now)}, count("delayed"))...))
	return query
}

// AgeOfDue is the part of CountDue that finds the Age. The attempts suffice if every delivery has
// one, and at most MaxAged are due or are retries. Otherwise the caller asks for the deliveries
// too.
func (c *Commands) AgeOfDue(topic string, now bson.DateTime, limit int, withDeliveries bool) store.Command {
	q := dueQuery{c, topic, now, limit}
	age := []bson.D{
		{is("$limit", int64(MaxAged))},
		{is("$lookup", bson.D{is("from", c.Deliveries), is("localField", "deliveryId"), is("foreignField", "_id"), is("as", "d")})},
		{is("$unwind", "$d")},
		{is("$group", append(bson.D{is("_id", "age")}, OldestDue("d.")...))},
	}
	pipeline := q.attempts("$lte", age...)
	for _, isRetry := range []bson.D{IsLaterAttempt, IsInheritedRetry} {
		oldest := []bson.D{ // most IDs grow with time
			match(append(c.PendingIn(topic), isRetry...)...), {is("$limit", int64(limit))}, {is("$sort", byEventID)},
		}
		pipeline = append(pipeline, union(c.History, append(oldest, age...)...))
	}
	if withDeliveries {
		notDue := match(is("attempt", int32(1)), isPending, is("nextAttemptAt", bson.D{is("$gt", now)}), is(Inherited, absent))
		ageOfFirstDue := []bson.D{
			{is("$limit", int64(maxSnoozed))},
			{is("$lookup", bson.D{
				is("from", c.History), is("localField", "_id"), is("foreignField", "deliveryId"), is("as", "notDue"),
				is("pipeline", bson.A{bson.D{is("$sort", Ascending("attempt"))}, bson.D{is("$limit", int32(1))}, notDue}),
			})},
			match(is("notDue", bson.D{is("$size", int32(0))})), {is("$limit", int32(1))},
			{is("$group", append(bson.D{is("_id", "age")}, OldestDue("")...))},
		}
		byDueDate := append([]bson.D{{is("$sort", Ascending("notBefore"))}}, ageOfFirstDue...)
		pipeline = append(pipeline,
			union(c.Deliveries, q.deliveries(absent, ageOfFirstDue...)...),
			union(c.Deliveries, q.deliveries(bson.D{is("$lte", now)}, byDueDate...)...))
	}
	return store.Command{Point: protocol.BacklogCount, Kind: store.Aggregate, Collection: c.History, Pipeline: pipeline}
}

// dueQuery builds the first stages of the parts of CountDue.
type dueQuery struct {
	*Commands
	topic string
	now   bson.DateTime
	limit int
}

// attempts selects the pending attempts on one side of now.
func (q dueQuery) attempts(comparison string, further ...bson.D) []bson.D {
	return append([]bson.D{
		match(append(q.PendingIn(q.topic), is("nextAttemptAt", bson.D{is(comparison, q.now)}))...),
		{is("$sort", Ascending("nextAttemptAt"))}, {is("$limit", int64(q.limit))},
	}, further...)
}

// deliveries selects the pending deliveries by when they became due.
func (q dueQuery) deliveries(due any, further ...bson.D) []bson.D {
	return append([]bson.D{
		match(q.PendingIn(q.topic)...), {is("$sort", Ascending("eventSequence"))}, {is("$limit", int64(q.limit))},
		{is("$project", bson.D{is("eventSequence", int32(1)), is("notBefore", dueSince(""))})}, match(is("notBefore", due)),
	}, further...)
}

// DecodeDueWork decodes the result of CountDue or AgeOfDue.
func DecodeDueWork(groups []bson.D, now bson.DateTime) (w DueWork) {
	var delayed int // counted twice: by attempts, and by deliveries
	for _, group := range groups {
		switch n := int(document.Integer(document.Get(group, "n"))); document.Text(group, "_id") {
		case "backlog":
			w.Backlog += n
		case "snoozed":
			w.NotDue += n
		case "delayed":
			delayed = max(delayed, n)
		default:
			w.Age = max(w.Age, AgeOf(group, now))
		}
	}
	w.NotDue += delayed
	return w
}
