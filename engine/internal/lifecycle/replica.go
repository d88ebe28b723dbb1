package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// ReplicaOptions are what a group's replicas store for other processes, such as the collector.
type ReplicaOptions struct {
	Keeping
	// Timeout is that of a handler in the replica that has subscribed last: in milliseconds,
	// negative for none, and zero for the default.
	Timeout int64
}

func (o ReplicaOptions) timeoutField() bson.E { return is("timeoutMs", o.Timeout) }

func decodeReplicaOptions(subscription bson.D, policy Policy) ReplicaOptions {
	return ReplicaOptions{
		Keeping: decodeKeeping(subscription).AtLeast(policy.Keeping),
		Timeout: document.Integer(document.Get(subscription, "timeoutMs")),
	}
}

// PollIntervalField is the longest poll interval with which a replica has subscribed. A takeover
// must give each of them time to see the pause.
const PollIntervalField = "pollIntervalMs"

// RecordReplica raises the subscription's poll interval, stores the replica's timeout, and returns
// the subscription.
func (c *Commands) RecordReplica(subscription string, interval time.Duration, options ReplicaOptions) store.Command {
	return store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter:   bson.D{is("_id", subscription)},
		Pipeline: setStage(options.timeoutField(), extended(PollIntervalField, interval.Milliseconds())),
	}
}
