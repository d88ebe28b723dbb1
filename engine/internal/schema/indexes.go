package schema

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

type collection struct {
	name    string
	indexes []store.Index
}

func (s Setup) collections() []collection {
	return []collection{
		{s.Commands.Events, eventIndexes},
		{s.Commands.Subscriptions, subscriptionIndexes},
		{s.Commands.Deliveries, deliveryIndexes},
		{s.Commands.History, historyIndexes},
	}
}

var (
	keys        = lifecycle.Ascending
	pendingOnly = bson.D{is("status", lifecycle.Pending)}
	newestFirst = is("createdAt", int32(-1))
	atDate      = new(int32) // a TTL of 0 s: documents expire at the date that they hold
)

// Indexes named pulse_ are shared with the legacy Pulse library. The unique ones make replicas
// converge on one record.
var (
	eventIndexes = []store.Index{
		{Name: "pulse_events_topic_created_id", Keys: keys("topic", "createdAt", "_id")},
		{Name: "pulse_events_topic_sequence_id", Keys: keys("topic", "sequence", "_id")},
		{ // the few marked events
			Name: "fencepost_events_unsettled", Keys: keys("topic", "unsettled", "sequence", "_id"),
			Partial: bson.D{is("unsettled", true)},
		},
		{ // the few restamped events
			Name: "fencepost_events_moved", Keys: keys("topic", "firstSequence", "sequence"),
			Partial: bson.D{is("firstSequence", bson.D{is("$exists", true)})},
		},
		{Name: lifecycle.IndexRetention, Keys: keys("topic", "expiresAt", "keptUntil")},
		{Name: "pulse_events_expires_at_ttl", Keys: keys("expiresAt"), ExpireAfterSeconds: atDate},
	}
	subscriptionIndexes = []store.Index{
		{Name: "pulse_subscriptions_group_topic_unique", Keys: keys("consumerGroup", "topic"), Unique: true},
		{Name: "pulse_subscriptions_ordered_lease", Keys: keys("consumerGroup", "orderedLockedUntil")},
		{Name: "pulse_subscriptions_discovery_lease", Keys: keys("consumerGroup", "discoveryLockedUntil")},
	}
	deliveryIndexes = []store.Index{
		{Name: lifecycle.IndexDelivery, Keys: keys("consumerGroup", "eventId"), Unique: true},
		{Name: "pulse_deliveries_acquisition", Keys: keys("consumerGroup", "topic", "status", "eventCreatedAt", "eventId")},
		// Finds an ordered topic's oldest pending delivery. Pulse has this index since 4.5.
		{Name: lifecycle.IndexHead, Keys: keys("consumerGroup", "topic", "status", "eventSequence", "eventId")},
		// Serves reconciliation's paging through pending deliveries.
		{Name: "fencepost_deliveries_pending", Keys: keys("status", "consumerGroup", "eventId"), Partial: pendingOnly},
		// Finds deliveries by when they have ended, and separates the failures that are kept.
		{Name: lifecycle.IndexEnded, Keys: keys("consumerGroup", "topic", "status", "expiresAt", "updatedAt", "eventSequence")},
		{
			Name: lifecycle.IndexKeys, Keys: keys("consumerGroup", "topic", lifecycle.QueuedKey, "eventSequence", "eventId"),
			Partial: bson.D{is(lifecycle.QueuedKey, bson.D{is("$exists", true)})},
		},
		{ // finds the deliveries that have been due longest, apart from the delayed ones
			Name: lifecycle.IndexWaiting, Keys: keys("consumerGroup", "topic", "notBefore", "eventSequence", lifecycle.QueuedKey),
			Partial: pendingOnly,
		},
		{Name: "pulse_deliveries_expires_at_ttl", Keys: keys("expiresAt"), ExpireAfterSeconds: atDate},
	}
	historyIndexes = []store.Index{
		{Name: lifecycle.IndexAttempts, Keys: keys("deliveryId", "attempt"), Unique: true},
		{Name: "pulse_history_group_topic_created", Keys: append(keys("consumerGroup", "topic"), newestFirst, is("_id", int32(-1)))},
		{Name: "pulse_history_event", Keys: append(keys("eventId"), newestFirst)},
		{Name: "pulse_history_dead_locks", Keys: keys("status", "lockedUntil")},
		{Name: lifecycle.IndexDue, Keys: keys("consumerGroup", "topic", "status", "nextAttemptAt", "createdAt")},
		{ // separates unclaimed attempts from leased ones
			Name: lifecycle.IndexClaimable, Keys: keys("consumerGroup", "topic", "lockToken", "nextAttemptAt", "createdAt"),
			Partial: pendingOnly,
		},
		{Name: "fencepost_history_pending", Keys: keys("status", "consumerGroup", "_id"), Partial: pendingOnly},
		{ // with the next, lists a topic's queued attempts and its retries apart
			Name: lifecycle.IndexFirst, Keys: keys("consumerGroup", "topic", lifecycle.Inherited, "_id"),
			Partial: bson.D{pendingOnly[0], is("attempt", int32(1))},
		},
		{
			Name: lifecycle.IndexRetries, Keys: keys("consumerGroup", "topic", "_id"),
			Partial: slices.Concat(pendingOnly, lifecycle.IsLaterAttempt),
		},
		{ // finds the attempts that share an ordering key
			Name: "fencepost_history_keys", Keys: keys("consumerGroup", "topic", lifecycle.OrderingKey),
			Partial: bson.D{pendingOnly[0], is(lifecycle.OrderingKey, bson.D{is("$exists", true)})},
		},
		{ // finds attempts by when they have ended
			Name: "fencepost_history_ended", Keys: keys("consumerGroup", "topic", "endedAt"),
			Partial: bson.D{is("endedAt", bson.D{is("$exists", true)})},
		},
		{Name: "pulse_history_expires_at_ttl", Keys: keys("expiresAt"), ExpireAfterSeconds: atDate},
	}
)

// IndexProblem has the fields of engine.IndexError.
type IndexProblem struct {
	Collection, Index, Expected, Actual string
	Cause                               error
}

const noSuchIndex = "no such index"

// createTries is how many times index creation is tried. A primary that steps down continues the
// build, and a request to its successor waits for it.
const createTries = 3

func (s Setup) ensureIndexes(ctx context.Context, c collection) error {
	missing, err := s.missingIndexes(ctx, c)
	var cause error
	for try := 0; try < createTries && len(missing) > 0; try++ {
		_, cause = s.Run(ctx, store.Command{
			Point: protocol.CreateIndexes, Kind: store.CreateIndexes, Collection: c.name, Indexes: missing,
		})
		if cause != nil && ctx.Err() != nil {
			cause = fmt.Errorf("the context ended during the build, which the server continues; open again later: %w", ctx.Err())
			break
		}
		// Another replica may have built the indexes meanwhile, so check again despite the error.
		missing, err = s.missingIndexes(ctx, c)
		if !errors.Is(cause, store.ErrUnknownOutcome) {
			break
		}
	}
	if len(missing) == 0 {
		return err
	}
	return s.missingError(c, missing, cause)
}

func (s Setup) missingError(c collection, missing []store.Index, cause error) error {
	names := lifecycle.Map(missing, func(index store.Index) string { return index.Name })
	return s.IndexError(IndexProblem{
		c.name, strings.Join(names, ", "), strings.Join(lifecycle.Map(missing, describeWanted), ", "), noSuchIndex, cause,
	})
}

// missingIndexes lists the wanted indexes that do not exist under any name. It fails, and lists
// none, if one differs or another index is too strict.
func (s Setup) missingIndexes(ctx context.Context, c collection) (missing []store.Index, err error) {
	reply, err := s.Run(ctx, store.Command{Point: protocol.ListIndexes, Kind: store.ListIndexes, Collection: c.name})
	if err != nil {
		return nil, err
	}
	missing = s.absent(c, reply.Documents)
	for _, index := range missing {
		if actual := findByName(reply.Documents, index.Name); actual != nil {
			return nil, s.IndexError(IndexProblem{c.name, index.Name, describeWanted(index), describe(actual), nil})
		}
	}
	for _, other := range reply.Documents {
		if isTooStrict(other, c.indexes) {
			name := document.Text(other, "name")
			return nil, s.IndexError(IndexProblem{c.name, name, "no unique index of others", describe(other), nil})
		}
	}
	return missing, nil
}

// absent lists the wanted indexes that do not exist under any name. It tells the process which
// exist under another.
func (s Setup) absent(c collection, existing []bson.D) (missing []store.Index) {
	for _, index := range c.indexes {
		exists := slices.ContainsFunc(existing, func(other bson.D) bool { return sameIndex(index, other) })
		s.RenamedIndexes[index.Name] = exists && findByName(existing, index.Name) == nil
		if !exists {
			missing = append(missing, index)
		}
	}
	return missing
}

// isTooStrict reports whether an index could refuse the engine's writes: it is unique, and includes
// neither _id nor all fields of one of the engine's unique indexes.
func isTooStrict(index bson.D, wanted []store.Index) bool {
	fields, _ := document.Get(index, "key").(bson.D)
	implied := func(own store.Index) bool {
		return own.Unique && !slices.ContainsFunc(own.Keys, func(key bson.E) bool { return !document.Has(fields, key.Key) })
	}
	return document.Get(index, "unique") == true && !document.Has(fields, "_id") && !slices.ContainsFunc(wanted, implied)
}

// sameIndex compares the keys in their order, and every option that changes what an index does.
func sameIndex(wanted store.Index, actual bson.D) bool {
	fields, _ := document.Get(actual, "key").(bson.D)
	partial, _ := document.Get(actual, "partialFilterExpression").(bson.D)
	ttl := document.Get(actual, "expireAfterSeconds")
	sameKey := func(a, b bson.E) bool {
		return a.Key == b.Key && lifecycle.Number(a.Value) == lifecycle.Number(b.Value)
	}
	return slices.EqualFunc(wanted.Keys, fields, sameKey) &&
		(ttl == nil) == (wanted.ExpireAfterSeconds == nil) &&
		(ttl == nil || lifecycle.Number(ttl) == float64(*wanted.ExpireAfterSeconds)) &&
		(document.Get(actual, "unique") == true) == wanted.Unique &&
		document.Get(actual, "sparse") != true && document.Get(actual, "hidden") != true &&
		!document.Has(actual, "collation") && reflect.DeepEqual(partial, wanted.Partial)
}

func describeWanted(index store.Index) string {
	specification := bson.D{is("key", index.Keys), is("unique", index.Unique)}
	if index.ExpireAfterSeconds != nil {
		specification = append(specification, is("expireAfterSeconds", *index.ExpireAfterSeconds))
	}
	if index.Partial != nil {
		specification = append(specification, is("partialFilterExpression", index.Partial))
	}
	return describe(specification)
}

// describe formats an index specification for people, with its options in a fixed order.
func describe(specification bson.D) string {
	fields, _ := document.Get(specification, "key").(bson.D)
	parts := lifecycle.Map(fields, func(key bson.E) string { return fmt.Sprintf("%s: %v", key.Key, key.Value) })
	text := "{" + strings.Join(parts, ", ") + "}"
	if ttl := document.Get(specification, "expireAfterSeconds"); ttl != nil {
		text += fmt.Sprintf(" expireAfterSeconds: %v", lifecycle.Number(ttl))
	}
	if partial := document.Get(specification, "partialFilterExpression"); partial != nil {
		filter, _ := bson.MarshalExtJSON(partial, false, false) // it was BSON before
		text += " partialFilterExpression: " + string(filter)
	}
	for _, option := range []string{"unique", "sparse", "hidden"} {
		if document.Get(specification, option) == true {
			text += " " + option
		}
	}
	if document.Has(specification, "collation") {
		text += " collation"
	}
	return text
}
