package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Handlers pass a claim's key to receivers such as payment providers, so it must be the same in
// every attempt. The key names a group: normally the oldest that shares the event, since that group
// passes its own after a rollback. The delivery records the choice before the key is first used.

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

// KeyGroup chooses by the result of KeyEvidence, for the running attempt. The newest group that has
// used a key decides. rebuilt says that a handler has given its guard an event of its own making.
func (s Sharers) KeyGroup(evidence []bson.D, running string, rebuilt bool) string {
	for i, sharer := range s {
		snoozed := false // which removes the lockOwner
		for _, found := range evidence {
			switch {
			case document.Text(found, "consumerGroup") != sharer.Group:
			case document.Has(found, keyGroupField):
				return document.Text(found, keyGroupField)
			case ranWithoutRecordingKey(found, running):
				return s.unrecordedKeyGroup(found, rebuilt)
			default:
				snoozed = snoozed || document.Has(found, "snoozes")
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
