package lifecycle

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Replicas do not register, so the only evidence of an old one is in the attempts that it claims.

const (
	// sampledAttempts is how many running, and how many ended attempts are searched.
	sampledAttempts = 50
	// atWorkFor is how long after a claim its replica counts as being at work.
	atWorkFor = 10 * time.Minute
)

// RecentClaims finds a topic's latest claims, each with the metadata of its event.
func (c *Commands) RecentClaims(topic string) store.Command {
	limit := bson.D{is("$limit", int64(sampledAttempts))}
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.History,
		Pipeline: []bson.D{
			match(append(c.PendingIn(topic), is("lockToken", bson.D{is("$gt", "")}))...), limit,
			union(c.History, match(c.ofGroup, is("topic", topic), hasEnded, reached("nextAttemptAt")),
				bson.D{is("$sort", bson.D{is("nextAttemptAt", int32(-1))})}, limit),
			match(is("$expr", bson.D{is("$gt", bson.A{"$startedAt", nowPlus(-atWorkFor)})})),
			{is("$lookup", bson.D{
				is("from", c.Events), is("localField", "eventId"), is("foreignField", "_id"), is("as", "event"),
				is("pipeline", bson.A{bson.D{is("$project", Ascending("encoding", "createdAt", "delayedAt", "delayMs"))}}),
			})},
			{is("$unwind", "$event")},
			{is("$project", Ascending("lockOwner", "startedAt", "attempt", "actions", "event"))},
		},
	}
}

// OldReplicaWarnings reads the result of RecentClaims. Each warning continues the topic's name.
func OldReplicaWarnings(claims []bson.D) (warnings []string) {
	var encoded, delayed, early, lacksCodecs, lacksDelays bool
	for _, claim := range claims {
		stored, _ := document.Get(claim, "event").(bson.D)
		event, attempt, owner := DecodeEvent(stored), DecodeAttempt(claim), document.Text(claim, "lockOwner")
		encoded, delayed = encoded || event.Encoding != "", delayed || event.NotBefore != 0
		lacksCodecs = lacksCodecs || !strings.HasSuffix(owner, CodecOwnerSuffix)
		lacksDelays = lacksDelays || !strings.HasSuffix(owner, OwnerSuffix)
		// Release 0182653d has the suffix, and shows only by what it does. An operator may end a
		// delay.
		early = early || attempt.Number == 1 && attempt.StartedAt < event.NotBefore && !document.Has(claim, "actions")
	}
	if encoded && lacksCodecs {
		warnings = append(warnings, "has events with a codec, and Pulse or an older Fencepost is handling it: "+
			"such a replica can zero or misread their fields; upgrade it")
	}
	if early || delayed && lacksDelays {
		warnings = append(warnings, "has delayed events, and Pulse or an older Fencepost is handling it: "+
			"such a replica runs them early; upgrade it")
	}
	return warnings
}
