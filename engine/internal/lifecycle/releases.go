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

// This file has what only a fleet with older releases or with Pulse needs.
//
// Replicas do not register, so the only evidence of an old one is in the attempts that it claims.
// A worker therefore marks what it supports in its lockOwner. The marks replace digits of the UUID,
// so the field keeps the form that Pulse gives it. Nothing is fenced by the owner.

const (
	// OwnerSuffix ends the lockOwner of workers that obey an operator's pause, retry and skip.
	OwnerSuffix = "fe9ce002"
	// CodecOwnerSuffix ends the lockOwner of workers that also follow delays and codecs.
	CodecOwnerSuffix = "c0de" + OwnerSuffix
)

// NewOwner makes a worker's lockOwner of a new UUID.
func NewOwner(id string) string {
	return id[:max(0, len(id)-len(CodecOwnerSuffix))] + CodecOwnerSuffix
}

// RecordingKeys marks the lockOwner of a worker that records key groups: its UUID gets version 8.
// Only the claims of a group that has replaced another have this mark.
func RecordingKeys(owner string) string {
	const version = 14
	if len(owner) <= version {
		return owner
	}
	return owner[:version] + "8" + owner[version+1:]
}

// ranWithoutRecordingKey reports whether a document is an attempt, other than the running one,
// whose worker may have passed a guard's key without recording its group.
func ranWithoutRecordingKey(found bson.D, running string) bool {
	owner := document.Text(found, "lockOwner")
	return owner != "" && owner != RecordingKeys(owner) && document.Text(found, "_id") != running
}

// unrecordedKeyGroup returns the group whose key such an attempt has passed. Release 0.5
// passed the oldest group's key, unless a handler had rebuilt the event. The releases before it
// passed their own group's key.
func (s Sharers) unrecordedKeyGroup(attempt bson.D, rebuilt bool) string {
	if rebuilt || !strings.HasSuffix(document.Text(attempt, "lockOwner"), CodecOwnerSuffix) {
		return document.Text(attempt, "consumerGroup")
	}
	return s[len(s)-1].Group
}

const (
	// sampledAttempts is how many running, ended and waiting attempts are searched, of each kind.
	sampledAttempts = 50
	// atWorkFor is how long after a claim its replica counts as being at work.
	atWorkFor = 10 * time.Minute
)

// RecentClaims finds a topic's latest claims, and the attempts that are due last, which an old
// replica has yet to meet. Each has the metadata of its event.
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

// OldReplicaWarnings reads the result of RecentClaims. Each warning continues the topic's name.
// The claims of release 0.4 look like those of release 0.3, so both get the warning about delays.
func OldReplicaWarnings(attempts []bson.D) (warnings []string) {
	var encoded, delayed, early, old bool
	for _, found := range attempts {
		stored, _ := document.Get(found, "event").(bson.D)
		event, attempt := DecodeEvent(stored), DecodeAttempt(found)
		encoded, delayed = encoded || event.Encoding != "", delayed || event.NotBefore != 0
		if attempt.StartedAt == 0 {
			continue
		}
		old = old || !strings.HasSuffix(document.Text(found, "lockOwner"), CodecOwnerSuffix)
		// An old replica that only discovers shows by the attempts that it creates. An operator may
		// end a delay, also in a group that this one has replaced.
		deliveries, _ := document.Get(found, "delivery").(bson.A)
		mayBeEarly := document.Has(found, "actions") || slices.ContainsFunc(deliveries, func(delivery any) bool {
			stored, _ := delivery.(bson.D)
			due := DecodeDelivery(stored).NotBefore
			return due != 0 && due < event.NotBefore
		})
		early = early || attempt.Number == 1 && attempt.StartedAt < event.NotBefore && !mayBeEarly
	}
	if encoded && old {
		warnings = append(warnings, "has events with a codec, and Pulse or an older Fencepost is handling it: "+
			"such a replica can zero or misread their fields; upgrade it")
	}
	if early || delayed && old {
		warnings = append(warnings, "has delayed events, and Pulse or an older Fencepost is handling it: "+
			"unless it is release 0.4, such a replica runs them early; upgrade it")
	}
	return warnings
}
