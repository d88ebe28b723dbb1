package lifecycle

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A new group replaces an old one in three steps. Retire pauses the old group, and fixes the
// cursors at which the new one starts. Inherit copies the unfinished deliveries before them.
// CreateSubscription commits, and lists the events after them that the old group has finished,
// and the due dates of those that wait.

// SuccessorField is a field of a subscription that Retire has paused.
const SuccessorField = "successor"

// Successor is the group that replaces a subscription's, and where it starts. All its replicas must
// start at the same cursors, or one could copy an ordered topic's deliveries out of order.
type Successor struct {
	Group                string
	Cursor, LegacyCursor Position
	Skipped              []Position
}

func decodeSuccessor(value any) Successor {
	stored, _ := value.(bson.D)
	start := DecodeSubscription(stored)
	return Successor{document.Text(stored, "consumerGroup"), start.Cursor, start.LegacyCursor, start.Skipped}
}

// OfGroup returns the commands of another group.
func (c *Commands) OfGroup(group string) *Commands {
	other := *c
	other.ofGroup = is("consumerGroup", group)
	return &other
}

// Retire pauses another group's subscription, unless that has changed since it was read, and names
// the successor. It returns the subscription. The successor's cursors are those at the time of the
// write: the collector may have deleted the deliveries after an older one.
func (c *Commands) Retire(old Subscription, successor string) store.Command {
	start := bson.D{is("consumerGroup", literal(successor))}
	for _, field := range []string{"cursorSequence", "cursorSequenceEventId", "cursorCreatedAt", "cursorEventId", "skipped"} {
		start = append(start, is(field, "$"+field))
	}
	whole := bson.D{is("$mergeObjects", bson.A{start})} // a plain document would be merged with a former one
	return store.Command{
		Point: protocol.SubscriptionRetire, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter: bson.D{is("_id", old.ID), CounterEquals(PauseRevision, old.PauseRevision)},
		Pipeline: setStage(is(Paused, true), is(PauseRevision, old.PauseRevision+1), is(SuccessorField, whole),
			RecordAction("pause", retiredBy+successor, retiredReason)),
	}
}

// The action that Retire records. This is a stored format.
const retiredBy, retiredReason = "group ", "it replaces this group"

// SuccessorIn returns the group whose takeover has recorded the action, if it is such an action.
// Unlike SuccessorField, the record outlasts a rollback.
func SuccessorIn(by, reason string) (group string, ok bool) {
	group, ok = strings.CutPrefix(by, retiredBy)
	return group, ok && reason == retiredReason
}

// Inherit creates deliveries that the replaced group has left unfinished. It dates those that an
// interrupted takeover has left, too, which fences DiscardCopies. They also get the current due
// date, which a rollback may have moved.
func (c *Commands) Inherit(deliveries []Delivery, deadline bson.DateTime) store.Command {
	command := c.UpsertDeliveries(deliveries, ServerTime, deadline)
	command.Point = protocol.SubscriptionInherit
	for i := range command.Statements {
		statement, dates := &command.Statements[i], bson.D{is("inheritedAt", "$$NOW")}
		if due := deliveries[i].NotBefore; due != 0 {
			dates = append(dates, is("notBefore", due))
		}
		statement.Pipeline = append(statement.Pipeline, setStage(dates...)...)
	}
	return command
}

// Inherited is a field of a delivery whose event has failed in a replaced group. Its first attempt
// has the field too, as true: that attempt is a retry, although its number is 1.
const Inherited = "inherited"

// An attempt that follows a failure is a later one of its delivery, or an inherited first one. Each
// kind has an index of its own.
var (
	IsLaterAttempt   = bson.D{is("attempt", bson.D{is("$gt", int32(1))})}
	IsInheritedRetry = bson.D{is("attempt", int32(1)), is(Inherited, true)}
)

// InheritedFailure returns the value of Inherited for the successor of the delivery. failure is
// that of its latest failed attempt, or nil.
func (d Delivery) InheritedFailure(failure bson.D) bson.D {
	if failure == nil {
		return d.Inherited
	}
	since, _ := document.Get(d.Inherited, "dueSince").(bson.DateTime)
	brief := bson.D{is("code", document.Text(failure, "code")), is("message", fmt.Sprintf("%.200s", document.Text(failure, "message")))}
	return bson.D{is("error", brief), is("dueSince", cmp.Or(since, d.FirstDue()))}
}

// DiscardCopies deletes deliveries of an interrupted takeover, unless a later one has inherited
// them again since they were read.
func (c *Commands) DiscardCopies(copies []Delivery) store.Command {
	read := slices.Max(Map(copies, func(d Delivery) bson.DateTime { return d.InheritedAt }))
	return store.Command{
		Point: protocol.SubscriptionInherit, Kind: store.Delete, Collection: c.Deliveries, Multi: true,
		Filter: bson.D{among("_id", copies, deliveryID), isPending, is("inheritedAt", bson.D{is("$not", bson.D{is("$gt", read)})})},
	}
}

// DefaultPollInterval is that of every release, and stands in for one that was not recorded.
const DefaultPollInterval = 3 * time.Second

// RunningAttempts finds a topic's attempts that have a live lease.
func (c *Commands) RunningAttempts(topic string) store.Command {
	live := is("$expr", bson.D{is("$gt", bson.A{"$lockedUntil", "$$NOW"})})
	return store.Command{
		Point: protocol.SubscriptionHandover, Kind: store.Find, Collection: c.History, Hint: IndexClaimable,
		Filter: append(c.PendingIn(topic), is("lockToken", bson.D{is("$gt", "")}), live), Projection: byID, Limit: 1,
	}
}

// EventsAfter is EventPositions without an end.
func (c *Commands) EventsAfter(legacy bool, topic string, after Position, limit int) store.Command {
	end := Position{Sequence: bson.Timestamp{T: math.MaxUint32, I: math.MaxUint32}, CreatedAt: math.MaxInt64}
	return c.EventPositions(legacy, topic, after, end, limit)
}

// Unfinished reports whether the group would run a pending delivery again. last is its latest
// attempt, if any, and has no live lease.
func (p Policy) Unfinished(last Attempt) bool {
	switch last.Status {
	case Success:
		return false
	case Error:
		_, retry := p.RetryAfter(last)
		return retry
	}
	return last.LockToken == "" || p.Delivery != AtMostOnce
}

// AnyIsAboutToFail reports whether one of the pending deliveries has failed for good, and only
// lacks the writes that say so. found is the result of LastAttempts.
func (p Policy) AnyIsAboutToFail(pending []Delivery, found []bson.D) bool {
	last := map[string]bson.D{}
	for _, stored := range found {
		last[document.Text(stored, "deliveryId")] = stored
	}
	return slices.ContainsFunc(pending, func(d Delivery) bool {
		attempt := DecodeAttempt(last[d.ID])
		running := attempt.Status == Pending && attempt.LockedUntil > DecodeNow(last[d.ID])
		awaitsAttempt := attempt.Number <= d.RetriedAfter
		if running || awaitsAttempt {
			return false
		}
		return attempt.Status != Success && attempt.ErrorCode != CodeSkipped && !p.Unfinished(attempt)
	})
}
