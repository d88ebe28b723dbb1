package lifecycle

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Collections names the engine's collections.
type Collections struct {
	Events, Subscriptions, Deliveries, History, Coordination string
}

// Frequent commands name their index. Several indexes fit most of them, and choosing one costs the
// server more than running the command.
const (
	indexID        = "_id_"
	IndexDelivery  = "pulse_deliveries_group_event_unique"
	IndexHead      = "pulse_deliveries_sequence_acquisition"
	IndexAttempts  = "pulse_history_delivery_attempt_unique"
	IndexClaimable = "fencepost_history_claimable"
	IndexEnded     = "fencepost_deliveries_ended"
	IndexFirst     = "fencepost_history_first"
	IndexRetries   = "fencepost_history_retries"
	IndexWaiting   = "fencepost_deliveries_waiting"
	IndexDue       = "pulse_history_pending_acquisition"
)

// CanInsert reports whether a command can add a document.
func CanInsert(c *store.Command) bool {
	return c.Kind == store.Insert || c.Upsert || len(c.Statements) > 0 && c.Statements[0].Upsert
}

// Commands builds the commands of one consumer group.
type Commands struct {
	Collections

	// Parts of many commands, built once.
	ofGroup     bson.E
	leaseEnd    bson.D // of an attempt's lease that starts now
	minLeaseEnd bson.D // a tenth of leaseEnd: the holder's safety margin
	oneLeaseAgo bson.D
}

// NewCommands returns the commands of a group whose attempts are leased for lockTimeout.
func NewCommands(prefix, group string, lockTimeout time.Duration) *Commands {
	return &Commands{
		Collections: Collections{
			prefix + ".events", prefix + ".subscriptions", prefix + ".deliveries", prefix + ".history", prefix + ".coordination",
		},
		ofGroup:     is("consumerGroup", group),
		leaseEnd:    nowPlus(lockTimeout),
		minLeaseEnd: nowPlus(lockTimeout / 10),
		oneLeaseAgo: nowPlus(-lockTimeout),
	}
}

// PendingIn matches the group's pending deliveries, or attempts, of a topic.
func (c *Commands) PendingIn(topic string) bson.D {
	return bson.D{c.ofGroup, is("topic", topic), isPending}
}

// Topics is a filter on a set of topics.
type Topics struct{ filter bson.E }

// NewTopics returns the filter for the names.
func NewTopics(names []string) Topics { return Topics{in("topic", names)} }

// Leases are granted, renewed and found expired by the database's clock alone ($$NOW), so that no
// worker's clock decides who owns what.

// reached matches a date field that is absent or not in the future. In aggregation expressions a
// missing field sorts below every value, so one comparison covers both.
func reached(field string) bson.E {
	return is("$expr", bson.D{is("$lte", bson.A{"$" + field, "$$NOW"})})
}

var (
	// LeaseExpired matches an attempt whose lease is absent or over.
	LeaseExpired = reached("lockedUntil")

	isDue     = reached("nextAttemptAt")
	isPending = is("status", Pending)
	hasEnded  = in("status", []string{Success, Error})
)

// withNow is the field of a projection that returns the database's clock.
var withNow = is("now", "$$NOW")

// DecodeNow reads the database's clock from a document of a query that has asked for it.
func DecodeNow(found bson.D) bson.DateTime {
	now, _ := document.Get(found, withNow.Key).(bson.DateTime)
	return now
}

func nowPlus(span time.Duration) bson.D {
	return bson.D{is("$add", bson.A{"$$NOW", span.Milliseconds()})}
}

// extended never shortens a lease, even if the database's clock has stepped back.
func extended(field string, end any) bson.E {
	return is(field, bson.D{is("$max", bson.A{"$" + field, end})})
}

func before(deadline bson.DateTime) bson.D { return bson.D{is("$lt", bson.A{"$$NOW", deadline})} }

// ValueBefore evaluates to the value until the deadline. From then on it fails the whole update
// with store.CodeConversionFailure. It fences upserts, which a filter cannot do.
func ValueBefore(value any, deadline bson.DateTime) bson.D {
	return bson.D{is("$cond", bson.A{before(deadline), value, failUpdate})}
}

// failUpdate is an expression that always fails, by converting text to a number. It refers to a
// field, so that the server does not evaluate it in advance, as it does with constants.
var failUpdate = bson.D{is("$toLong", bson.D{is("$concat", bson.A{"too late to materialize", ifNull("none", "")})})}

// MissedDeadline reports whether ValueBefore has failed a write, or any statement of a batch.
func MissedDeadline(err error) bool {
	tooLate := func(e *store.Error) bool { return e.Code == store.CodeConversionFailure }
	server, ok := errors.AsType[*store.Error](err)
	return ok && (tooLate(server) || slices.ContainsFunc(server.Others, tooLate))
}
