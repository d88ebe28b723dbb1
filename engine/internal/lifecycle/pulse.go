package lifecycle

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// This file has what only a fleet with Pulse needs.
//
// Replicas do not register, so the only evidence of Pulse is in the attempts that it claims. A
// worker of the engine therefore marks its lockOwner. The mark replaces digits of the UUID, so the
// field keeps the form that Pulse gives it. Nothing is fenced by the owner.
const ownerSuffix = "c0defe9ce002"

// NewOwner makes a worker's lockOwner of a new UUID.
func NewOwner(id string) string { return id[:max(0, len(id)-len(ownerSuffix))] + ownerSuffix }

// IsOfEngine reports whether a lockOwner has the mark. Such a worker follows delays and codecs, and
// obeys an operator's pause, retry and skip.
func IsOfEngine(owner string) bool { return strings.HasSuffix(owner, ownerSuffix) }

const (
	// sampledAttempts is how many running, ended and waiting attempts are searched, of each kind.
	sampledAttempts = 50
	// atWorkFor is how long after a claim its replica counts as being at work.
	atWorkFor = 10 * time.Minute
)

// RecentClaims finds a topic's latest claims, and the attempts that are due last, which Pulse
// has yet to meet. Each has the metadata of its event.
func (c *Commands) RecentClaims(topic string) store.Command {
	limit, latest := bson.D{is("$limit", int64(sampledAttempts))}, bson.D{is("$sort", bson.D{is("nextAttemptAt", int32(-1))})}
	return store.Command{
		Point: protocol.HealthCheck, Kind: store.Aggregate, Collection: c.History,
		Pipeline: []bson.D{
			match(append(c.PendingIn(topic), is("lockToken", bson.D{is("$gt", "")}))...), limit,
			union(c.History, match(c.ofGroup, is("topic", topic), hasEnded, reached("nextAttemptAt")), latest, limit),
			match(is("$expr", bson.D{is("$gt", bson.A{"$startedAt", nowPlus(-atWorkFor)})})),
			union(c.History, match(c.PendingIn(topic)...), latest, limit, match(is("lockToken", absent))),
			{is("$lookup", bson.D{
				is("from", c.Events), is("localField", "eventId"), is("foreignField", "_id"), is("as", "event"),
				is("pipeline", bson.A{bson.D{is("$project", Ascending("encoding", "createdAt", "delayedAt", "delayMs"))}}),
			})},
			{is("$unwind", "$event")},
			{is("$lookup", bson.D{
				is("from", c.Deliveries), is("localField", "deliveryId"), is("foreignField", "_id"), is("as", "delivery"),
				is("pipeline", bson.A{bson.D{is("$project", Ascending("notBefore"))}}),
			})},
			{is("$project", Ascending("lockOwner", "startedAt", "attempt", "actions", "event", "delivery"))},
		},
	}
}

// PulseWarnings reads the result of RecentClaims. Each warning continues the topic's name.
func PulseWarnings(attempts []bson.D) (warnings []string) {
	var encoded, delayed, early, old bool
	for _, found := range attempts {
		stored, _ := document.Get(found, "event").(bson.D)
		event, attempt := DecodeEvent(stored), DecodeAttempt(found)
		encoded, delayed = encoded || event.Encoding != "", delayed || event.NotBefore != 0
		if attempt.StartedAt == 0 {
			continue
		}
		old = old || !IsOfEngine(document.Text(found, "lockOwner"))
		// A replica of Pulse that only discovers shows by the attempts that it creates. An operator
		// may end a delay, also in a group that this one has replaced.
		deliveries, _ := document.Get(found, "delivery").(bson.A)
		mayBeEarly := document.Has(found, "actions") || slices.ContainsFunc(deliveries, func(delivery any) bool {
			stored, _ := delivery.(bson.D)
			due := DecodeDelivery(stored).NotBefore
			return due != 0 && due < event.NotBefore
		})
		early = early || attempt.Number == 1 && attempt.StartedAt < event.NotBefore && !mayBeEarly
	}
	if encoded && old {
		warnings = append(warnings, "has events with a codec, and Pulse is handling it: "+
			"such a replica can zero or misread their fields; replace it")
	}
	if early || delayed && old {
		warnings = append(warnings, "has delayed events, and Pulse is handling it: "+
			"such a replica runs them early; replace it")
	}
	return warnings
}
