package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// An event that is deleted before a group has discovered it leaves no trace. So the collector notes
// the period in that group's subscription, and one of its replicas reports it.

// Gap is a period whose events may have expired before the group scanned for them.
type Gap struct {
	From, Until bson.DateTime
	Reported    bool
}

// Unreported reports whether there is a gap that no replica has reported.
func (g Gap) Unreported() bool { return g.Until != 0 && !g.Reported }

func decodeGap(value any) (g Gap) {
	stored, _ := value.(bson.D)
	g.From, _ = document.Get(stored, "from").(bson.DateTime)
	g.Until, _ = document.Get(stored, "until").(bson.DateTime)
	g.Reported = document.Has(stored, "foundBy")
	return g
}

var hasUnreportedGap = bson.D{is("undiscovered", present), is("undiscovered.foundBy", absent)}

// RecordGap stores a gap, together with an earlier one that is not reported yet.
func (c *Commands) RecordGap(s Subscription, g Gap) store.Command {
	if s.Gap.Unreported() {
		g.From, g.Until = min(g.From, s.Gap.From), max(g.Until, s.Gap.Until)
	}
	return store.Command{
		Point: protocol.CollectGap, Kind: store.Update, Collection: c.Subscriptions,
		Filter: bson.D{is("_id", s.ID)}, Update: set(is("undiscovered", bson.D{is("from", g.From), is("until", g.Until)})),
	}
}

// MarkGapReported records that a replica has reported the subscription's gap. It matches only the
// gap that was read, so one that the collector has extended since is reported again.
func (c *Commands) MarkGapReported(s Subscription, by string) store.Command {
	return store.Command{
		Point: protocol.DiscoveryMark, Kind: store.Update, Collection: c.Subscriptions,
		Filter: bson.D{is("_id", s.ID), is("undiscovered.until", s.Gap.Until)}, Update: set(is("undiscovered.foundBy", by)),
	}
}

// Expiry is what is known of the TTL that a topic's publishers write.
type Expiry struct {
	SeenAt bson.DateTime // when the collector last met one, or zero
	After  int64         // its length, in milliseconds
}

// RecordExpiry stores the Expiry of a subscription's topic.
func (c *Commands) RecordExpiry(s Subscription) store.Command {
	return store.Command{
		Point: protocol.CollectGap, Kind: store.Update, Collection: c.Subscriptions, Filter: bson.D{is("_id", s.ID)},
		Update: set(is("expiringAt", s.Expiry.SeenAt), is("expiringAfterMs", s.Expiry.After)),
	}
}

// ExpiredUnseen returns the period whose events a TTL may have deleted before the group scanned for
// them. The collector's pass at the time protected has removed the TTL of all earlier events.
func (s Subscription) ExpiredUnseen(protected, now bson.DateTime) (g Gap, exists bool) {
	safe := max(protected, s.CreatedAt, s.DiscoveredAt, bson.DateTime(s.Cursor.Sequence.T)*1000, s.LegacyCursor.CreatedAt, s.Gap.Until)
	after := bson.DateTime(s.Expiry.After)
	return Gap{From: safe, Until: now - after}, after > 0 && safe < now-after && safe < s.Expiry.SeenAt+after
}
