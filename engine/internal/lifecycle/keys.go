package lifecycle

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Handlers pass a claim's key to receivers such as payment providers, so it must be the same in
// every attempt. The key names a group: normally the oldest that shares the event, since that group
// passes its own after a rollback. The delivery records the choice before the key is first used.
//
// Earlier releases recorded nothing. 9163689b passed the oldest group's key, and those before it
// their own group's. So the choice follows the release that ran the event last.

const keyGroupField = "keyGroup"

// Sharers are a group and those of its predecessors that may handle an event, newest first.
type Sharers []Predecessor

// SharersOf returns the sharers of an event.
func SharersOf(event Event, group string, predecessors []Predecessor) Sharers {
	sharers := Sharers{{Group: group}}
	for _, p := range predecessors {
		if p.MayHandle(event) {
			sharers = append(sharers, p)
		}
	}
	return sharers
}

// Groups lists their names.
func (s Sharers) Groups() []string { return Map(s, func(p Predecessor) string { return p.Group }) }

// RecordingKeys marks the lockOwner of a worker that records key groups: its UUID gets version 8.
func RecordingKeys(owner string) string {
	const version = 14
	if len(owner) <= version {
		return owner
	}
	return owner[:version] + "8" + owner[version+1:]
}

// KeyEvidence finds the group's subscription, and the sharers' deliveries and latest attempts.
func (c *Commands) KeyEvidence(event Event, sharers Sharers, asOf bson.Timestamp) store.Command {
	ofEvent := match(is("eventId", event.ID), in("consumerGroup", sharers.Groups()))
	return store.Command{
		Point: protocol.SubscriptionHandover, Kind: store.Aggregate, Collection: c.Subscriptions, After: asOf,
		Pipeline: []bson.D{
			match(c.ofGroup, is("topic", event.Topic)), union(c.Deliveries, ofEvent),
			union(c.History, ofEvent, bson.D{is("$sort", bson.D{is("createdAt", int32(-1))})}, bson.D{is("$limit", int64(sampledAttempts))}),
			{is("$project", Ascending(PredecessorsField, "consumerGroup", keyGroupField, "lockOwner", "snoozes"))},
		},
	}
}

// KeyGroup chooses by the result of KeyEvidence, for the running attempt. For an event that a
// handler had rebuilt, 9163689b too passed its own group's key.
func (s Sharers) KeyGroup(evidence []bson.D, running string, rebuilt bool) string {
	for i, sharer := range s {
		snoozed := false // which removes the lockOwner
		for _, found := range evidence {
			switch owner := document.Text(found, "lockOwner"); {
			case document.Text(found, "consumerGroup") != sharer.Group:
			case document.Has(found, keyGroupField):
				return document.Text(found, keyGroupField)
			case owner == "" || owner == RecordingKeys(owner) || document.Text(found, "_id") == running:
				snoozed = snoozed || document.Has(found, "snoozes")
			case rebuilt || !strings.HasSuffix(owner, CodecOwnerSuffix):
				return sharer.Group
			default:
				return s[len(s)-1].Group
			}
		}
		if snoozed {
			return s[i:].usualKeyGroup()
		}
	}
	return s.usualKeyGroup()
}

func (s Sharers) usualKeyGroup() string {
	for len(s) > 1 && !s[1].SeparateKeys {
		s = s[1:]
	}
	return s[0].Group
}

// RecordKeyGroup stores the choice unless the delivery has one, and returns the delivery.
func (c *Commands) RecordKeyGroup(delivery Delivery, group string) store.Command {
	return store.Command{
		Point: protocol.SubscriptionInherit, Kind: store.FindAndModify, Collection: c.Deliveries, Hint: indexID,
		Filter:   bson.D{is("_id", delivery.ID), isPending},
		Pipeline: setStage(is(keyGroupField, ifNull(keyGroupField, literal(group)))),
	}
}
