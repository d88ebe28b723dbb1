package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Keeping is the part of a policy that tells the collector what it may delete. Durations are in
// milliseconds, or KeepForever. The zero value says that no replica has stored it.
//
// It is stored twice: with its policy's version, and in top-level fields. A replica with a
// lower version changes only those, and a subscription of an earlier release has only those. Where
// the two differ, the one that keeps more applies.
type Keeping struct {
	EventRetention   int64
	HistoryRetention int64 // it applies if the policy has no Retention, as one of Pulse
	ExpireUnfinished bool
}

const keepingField = "keeping"

// AtLeast returns the options that keep all that either keeps.
func (k Keeping) AtLeast(other Keeping) Keeping {
	if other == (Keeping{}) {
		return k
	}
	return Keeping{
		EventRetention:   longer(k.EventRetention, other.EventRetention),
		HistoryRetention: longer(k.HistoryRetention, other.HistoryRetention),
		ExpireUnfinished: k.ExpireUnfinished && other.ExpireUnfinished,
	}
}

func longer(a, b int64) int64 {
	if a == KeepForever || b == KeepForever {
		return KeepForever
	}
	return max(a, b)
}

func (k Keeping) fields() bson.D {
	return bson.D{
		is("eventRetentionMs", k.EventRetention), is("replicaRetentionMs", k.HistoryRetention), is("expireUnfinished", k.ExpireUnfinished),
	}
}

func decodeKeeping(stored bson.D) Keeping {
	return Keeping{
		EventRetention:   document.Integer(document.Get(stored, "eventRetentionMs")),
		HistoryRetention: document.Integer(document.Get(stored, "replicaRetentionMs")),
		ExpireUnfinished: document.Get(stored, "expireUnfinished") == true,
	}
}

func (p Policy) keepingFields() bson.D {
	if p.Keeping == (Keeping{}) {
		return nil
	}
	return append(p.Keeping.fields(), p.versionedKeeping())
}

func (p Policy) versionedKeeping() bson.E {
	return is(keepingField, append(bson.D{is("configVersion", p.Version)}, p.Keeping.fields()...))
}

// StoreKeeping changes only the Keeping of a policy, unless another replica has done so first.
func (c *Commands) StoreKeeping(stored Subscription, wanted Policy) store.Command {
	unchanged := stored.Policy.versionedKeeping()
	if stored.Policy.Keeping == (Keeping{}) {
		unchanged = is(keepingField+".configVersion", bson.D{is("$ne", stored.Policy.Version)})
	}
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.Update, Collection: c.Subscriptions,
		Filter: append(isUnchanged(stored), unchanged), Update: append(set(wanted.keepingFields()...), touch),
	}
}

// Keeping returns what the group keeps. Pulse stores no HistoryRetention in its policy.
func (s Subscription) Keeping() Keeping {
	kept := s.Replica.Keeping
	kept.HistoryRetention = longer(kept.HistoryRetention, s.Policy.Retention)
	return kept
}

// KeepBeside stores the Keeping that applies beside the policy's. Should the writes of two replicas
// with lower versions race, the next poll of the loser repeats its own.
func (c *Commands) KeepBeside(stored Subscription, kept Keeping) store.Command {
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.Update, Collection: c.Subscriptions,
		Filter: isUnchanged(stored), Update: append(set(kept.fields()...), touch),
	}
}
