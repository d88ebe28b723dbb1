package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// ReplicaOptions are the options of the group's replica that has subscribed last. They are stored
// for other processes, such as the collector. Unlike the policy, replicas need not agree on them.
// Durations are in milliseconds, and zero if no replica has stored them.
type ReplicaOptions struct {
	EventRetention   int64 // or KeepForever
	HistoryRetention int64 // or KeepForever; it applies if the policy has none, as one of Pulse
	Timeout          int64 // of a handler; negative for none
	ExpireUnfinished bool
}

func (o ReplicaOptions) fields() bson.D {
	return bson.D{
		is("eventRetentionMs", o.EventRetention), is("replicaRetentionMs", o.HistoryRetention),
		is("timeoutMs", o.Timeout), is("expireUnfinished", o.ExpireUnfinished),
	}
}

func decodeReplicaOptions(subscription bson.D) ReplicaOptions {
	integer := func(key string) int64 { return document.Integer(document.Get(subscription, key)) }
	return ReplicaOptions{
		EventRetention: integer("eventRetentionMs"), HistoryRetention: integer("replicaRetentionMs"),
		Timeout: integer("timeoutMs"), ExpireUnfinished: document.Get(subscription, "expireUnfinished") == true,
	}
}

// PollIntervalField is the longest poll interval with which a replica has subscribed. A takeover
// must give each of them time to see the pause.
const PollIntervalField = "pollIntervalMs"

// RecordReplica raises the subscription's poll interval, stores the replica's options, and returns
// the subscription.
func (c *Commands) RecordReplica(subscription string, interval time.Duration, options ReplicaOptions) store.Command {
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter:   bson.D{is("_id", subscription)},
		Pipeline: setStage(append(options.fields(), extended(PollIntervalField, interval.Milliseconds()))...),
	}
}
