package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Ending a delivery writes no TTL. A delivery is what keeps its event from being discovered again,
// and a successful attempt is what keeps a pending delivery from running again. A TTL would remove
// either while its group is down, before the next step was stored. So the collector deletes both.

// HistoryRetention returns for how long the group keeps finished deliveries. It returns false if
// that is for ever, or is left to Pulse.
func (s Subscription) HistoryRetention() (kept time.Duration, ends bool) {
	ms := s.Keeping().HistoryRetention
	return time.Duration(min(ms, MaxDuration.Milliseconds())) * time.Millisecond, ms > 0
}

// PastRetention finds a page of the group's deliveries that had ended by the cutoff, other than the
// given ones. It leaves out those with a TTL, and the kept failures unless those expire.
func (c *Commands) PastRetention(s Subscription, cutoff bson.DateTime, except []string, limit int) store.Command {
	expiry := is("expiresAt", absent)
	if s.Replica.ExpireUnfinished {
		expiry = is("expiresAt", bson.D{is("$in", bson.A{nil, Never})})
	}
	filter := bson.D{c.ofGroup, is("topic", s.Topic), hasEnded, expiry, is("updatedAt", bson.D{is("$not", bson.D{is("$gt", cutoff)})})}
	if len(except) > 0 {
		filter = append(filter, is("_id", bson.D{is("$nin", array(except))}))
	}
	return store.Command{
		Point: protocol.RetentionScan, Kind: store.Find, Collection: c.Deliveries,
		Filter: filter, Projection: retentionFields, Hint: IndexEnded, Limit: int64(limit),
	}
}

var retentionFields = Ascending("topic", "eventId", "status", "updatedAt", "endedAt", "expiresAt", "error.code", DismissedAt,
	RetriedAfter, "eventSequence", "eventLegacy")

// EventsOfFinished finds the current positions of the deliveries' events.
func (c *Commands) EventsOfFinished(deliveries []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionEvents, Kind: store.Find, Collection: c.Events, Hint: indexID,
		Filter:     bson.D{among("_id", deliveries, func(d Delivery) string { return d.EventID })},
		Projection: Ascending("sequence", "createdAt", "unsettled"),
	}
}

// MayForget reports whether a delivery that is past its retention can go without its event running
// again. event is nil if that is deleted. Two conditions must hold at the time now:
//
//  1. No scan finds the event again. It is gone, or it is unmarked and the cursor has passed its
//     latest stamp. That includes the cursor at which a successor starts, since a takeover knows
//     by the deliveries which of the later events are finished.
//  2. The deadlines of the fast path and of the audit are over, which create deliveries whatever
//     the cursor says.
//
// Only a Publish that lasts longer than the retention can undo that, by a new stamp.
func (s Subscription) MayForget(d Delivery, event *Event, now bson.DateTime) bool {
	deadline := FastPathDeadline(d.OrderKey)
	if event != nil {
		deadline = FastPathDeadline(event.Sequence)
	}
	if s.Policy.Audits() && !d.Legacy {
		deadline = max(deadline, s.Policy.AuditDeadline(d.OrderKey))
	}
	if event == nil || deadline > now {
		return deadline <= now
	}
	at := event.Position()
	if next := s.Successor; next.Group != "" {
		s.Cursor, s.LegacyCursor = next.Cursor, next.LegacyCursor
	}
	return !event.Marked && s.cursorOver(at).Passed(at)
}

// DeleteAttempts deletes the attempts of deliveries that have the same RetriedAfter. If an operator
// retries one of them before the command arrives, its attempts have a higher one.
func (c *Commands) DeleteAttempts(alike []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Delete, Collection: c.History, Multi: true, Hint: IndexAttempts,
		Filter: bson.D{among("deliveryId", alike, deliveryID), NotRetriedSince(alike[0].RetriedAfter + 1)},
	}
}

// DeleteDeliveries has the same fence. It must follow DeleteAttempts, because attempts are found by
// their deliveries.
func (c *Commands) DeleteDeliveries(alike []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Delete, Collection: c.Deliveries, Multi: true, Hint: indexID,
		Filter: bson.D{among("_id", alike, deliveryID), NotRetriedSince(alike[0].RetriedAfter + 1)},
	}
}

// Never is the expiry of a failed delivery. It is a date because a replica of Pulse gives an expiry
// to an ended delivery that has none.
const Never bson.DateTime = protocol.Never

// DismissedAt is the field in which an operator gives up on a failed delivery. It is part of the
// error, which a retry removes.
const DismissedAt = "error.dismissedAt"

// IsNotKept matches the deliveries whose expiry is not Never.
var IsNotKept = is("expiresAt", bson.D{is("$not", bson.D{is("$gte", Never)})})

// IsNotGivenUp matches the deliveries that no operator has skipped or dismissed.
var IsNotGivenUp = bson.D{is("error.code", bson.D{is("$ne", CodeSkipped)}), is(DismissedAt, absent)}

// IsFailed matches the deliveries for which Delivery.Failed holds.
var IsFailed = append(bson.D{is("status", Error)}, IsNotGivenUp...)

// ExpiringFailures finds failed deliveries with a TTL, which Pulse and earlier releases write.
func (c *Commands) ExpiringFailures(topic string, limit int) store.Command {
	return store.Command{
		Point: protocol.CollectExpiring, Kind: store.Find, Collection: c.Deliveries, Hint: IndexEnded,
		Filter: append(bson.D{c.ofGroup, is("topic", topic), hasTTL}, IsFailed...), Projection: retentionFields, Limit: int64(limit),
	}
}

// KeepFailedAttempts removes the TTL that the attempts of failed deliveries share with them.
func (c *Commands) KeepFailedAttempts(failed []Delivery) store.Command {
	keep := func(d Delivery) store.Statement {
		return store.Statement{
			Filter: bson.D{is("deliveryId", d.ID), is("expiresAt", d.ExpiresAt)}, Update: bson.D{unset("expiresAt")}, Multi: true,
		}
	}
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: c.History,
		Statements: Map(failed, keep), Unordered: true, Hint: IndexAttempts,
	}
}

// KeepFailures gives failed deliveries the expiry Never. It must follow KeepFailedAttempts, because
// the collector finds only the deliveries.
func (c *Commands) KeepFailures(failed []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Update, Collection: c.Deliveries, Multi: true, Hint: indexID,
		Filter: append(bson.D{among("_id", failed, deliveryID)}, IsFailed...), Update: set(is("expiresAt", Never)),
	}
}
