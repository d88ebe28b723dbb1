package lifecycle

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// CreateSubscription inserts the group's subscription.
func (c *Commands) CreateSubscription(topic string, s Subscription, now bson.DateTime) store.Command {
	return c.insertSubscription(topic, s, now,
		cursorFields(true, s.LegacyCursor), cursorFields(false, s.Cursor), auditFields(s.Audited, s.Policy.Version))
}

// RestoreSubscription inserts a deleted subscription again, with the progress that a process knows.
// Its audit starts anew, since the deliveries may have been deleted too. It keeps its age, or a new
// group would take it for one of its own deploy, and get all stored events.
func (c *Commands) RestoreSubscription(topic string, s Subscription, now bson.DateTime) store.Command {
	return c.insertSubscription(topic, s, now,
		cursorFields(false, s.Cursor), cursorFields(true, s.LegacyCursor), movedFields(s.Moved))
}

func (c *Commands) insertSubscription(topic string, s Subscription, now bson.DateTime, progress ...bson.D) store.Command {
	fields := slices.Concat(
		bson.D{
			is("_id", s.ID), c.ofGroup, is("topic", topic),
			is("ordered", s.Policy.Ordered), is("offsetReset", s.Policy.OffsetReset), is("delivery", s.Policy.storedDelivery()),
		},
		s.Policy.versionedFields(),
		bson.D{is("createdAt", cmp.Or(s.CreatedAt, now)), is("updatedAt", now)},
		slices.Concat(progress...),
		skippedField(s.Skipped),
		s.DueDates.field(),
		predecessorsField(s.Predecessors),
		bson.D{s.Replica.timeoutField()},
	)
	if s.PollInterval > 0 {
		fields = append(fields, is(PollIntervalField, s.PollInterval.Milliseconds()))
	}
	return store.Command{
		Point: protocol.SubscriptionCreate, Kind: store.Insert, Collection: c.Subscriptions, Documents: []bson.D{fields},
	}
}

var touch = is("$currentDate", bson.D{is("updatedAt", true)})

// isUnchanged is the fence of a compare-and-swap on the policy's version.
func isUnchanged(stored Subscription) bson.D {
	version := is("configVersion", stored.Policy.Version)
	if stored.Policy.Version == 0 { // Pulse 4.4.3 stores none
		version = is("configVersion", bson.D{is("$in", bson.A{nil, int64(0)})})
	}
	return bson.D{is("_id", stored.ID), version}
}

// ReplacePolicy stores a newer version of the policy.
func (c *Commands) ReplacePolicy(stored Subscription, wanted Policy) store.Command {
	fields := append(bson.D{is("offsetReset", wanted.OffsetReset)}, wanted.versionedFields()...)
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.Update, Collection: c.Subscriptions,
		Filter: isUnchanged(stored), Update: append(set(fields...), touch),
	}
}

// ExtendPolicy adds the extension to a policy that was stored without one.
func (c *Commands) ExtendPolicy(stored Subscription, wanted Policy) store.Command {
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.Update, Collection: c.Subscriptions,
		Filter: isUnchanged(stored), Update: append(set(wanted.extension()), touch),
	}
}

// TopicLease is one of the two leases that are stored in a subscription.
type TopicLease struct {
	owner, token, until     string // its fields
	acquire, renew, release store.Point
}

var (
	// DiscoveryLease is the right to create a topic's deliveries and to move its cursors.
	DiscoveryLease = &TopicLease{
		"discoveryLockOwner", "discoveryLockToken", "discoveryLockedUntil",
		protocol.DiscoveryLease, protocol.DiscoveryRenew, protocol.DiscoveryRelease,
	}
	// OrderingLease is the right to claim in an ordered topic.
	OrderingLease = &TopicLease{
		"orderedLockOwner", "orderedLockToken", "orderedLockedUntil",
		protocol.OrderLease, protocol.OrderHeartbeat, protocol.OrderRelease,
	}
)

func (l *TopicLease) fields() []string { return []string{l.owner, l.token, l.until} }

func (l *TopicLease) heldBy(subscription, token string) bson.D {
	return bson.D{is("_id", subscription), is(l.token, token)}
}

// EndIn reads the end of the lease from a subscription.
func (l *TopicLease) EndIn(subscription bson.D) bson.DateTime {
	ends, _ := document.Get(subscription, l.until).(bson.DateTime)
	return ends
}

// AcquireLease takes a lease that is free, and returns the subscription.
func (c *Commands) AcquireLease(l *TopicLease, subscription, token string, span time.Duration) store.Command {
	return store.Command{
		Point: l.acquire, Kind: store.FindAndModify, Collection: c.Subscriptions, NoRetry: true,
		Filter:   bson.D{is("_id", subscription), reached(l.until)},
		Pipeline: setStage(is(l.owner, token), is(l.token, token), is(l.until, nowPlus(span))),
	}
}

// RenewLease extends a lease, and returns the subscription. An expired lease can be renewed too:
// that is safe, because a takeover or a cursor swap removes its token.
func (c *Commands) RenewLease(l *TopicLease, subscription, token string, span time.Duration) store.Command {
	return store.Command{
		Point: l.renew, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter: l.heldBy(subscription, token), Pipeline: setStage(extended(l.until, nowPlus(span))),
	}
}

// ReleaseLease frees a lease.
func (c *Commands) ReleaseLease(l *TopicLease, subscription, token string) store.Command {
	return store.Command{
		Point: l.release, Kind: store.Update, Collection: c.Subscriptions,
		Filter: l.heldBy(subscription, token), Update: bson.D{unset(l.fields()...)},
	}
}
