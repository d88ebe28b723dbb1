package lifecycle

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// What a process knows about the other groups of a topic.

// anyGroup lets the server use an index that begins with the group. It leaves out the record of a
// removal, which has no group.
var anyGroup = is("consumerGroup", bson.D{is("$gte", "")})

// SubscribedTo matches the subscriptions of all groups to a topic.
func SubscribedTo(topic string, conditions ...bson.E) bson.D {
	return append(bson.D{anyGroup, is("topic", topic)}, conditions...)
}

// GroupsOf finds the subscriptions of all groups to the topics, and the records of removals.
func (c *Commands) GroupsOf(topics []string, asOf bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.SubscriptionGroups, Kind: store.Find, Collection: c.Subscriptions,
		Filter: bson.D{in("topic", topics)}, After: asOf,
	}
}

// AllGroups is GroupsOf for all topics.
func (c *Commands) AllGroups() store.Command {
	return store.Command{Point: protocol.SubscriptionGroups, Kind: store.Find, Collection: c.Subscriptions, Sort: byID}
}

// DecodeGroups decodes the result of GroupsOf. removed is when an operator last removed a group, or
// zero.
func DecodeGroups(found []bson.D) (groups []Subscription, removed bson.Timestamp) {
	for _, stored := range found {
		if s := DecodeSubscription(stored); s.Group != "" {
			groups = append(groups, s)
		} else {
			removed, _ = document.Get(stored, "removedAt").(bson.Timestamp)
		}
	}
	return groups, removed
}

// RecordLastRemoval stores that the topic's events so far have had a group, so that the next group
// does not take itself for the first. The record is a document without a consumerGroup.
func RecordLastRemoval(subscriptions, topic string) store.Command {
	return store.Command{
		Point: protocol.RemoveHistory, Kind: store.Update, Collection: subscriptions, Upsert: true,
		Filter: bson.D{is("_id", "removed from "+topic)},
		Update: append(set(is("topic", topic)), is("$currentDate", bson.D{is("removedAt", stampField.Value)})),
	}
}

// HasEngine reports whether a replica of this engine has subscribed, and not only Pulse.
func (s Subscription) HasEngine() bool { return s.Policy.Retention != 0 || s.PollInterval != 0 }

// unfinishedInNewerPulse are the statuses with which Pulse 4.5 has yet to end a delivery.
var unfinishedInNewerPulse = []string{"v2-pending", "v2-processing"}

// NeedNewStamps returns those of the late, marked events that must be restamped. Normally all must.
//
// But Pulse 4.5 deletes a successful delivery at once, so a new stamp makes it handle the event
// again. If a group of Pulse is among those of the topic, an event therefore keeps its stamp unless
// a cursor of the engine has passed it. Should a scan that is under way pass it after all, the
// audit finds it, since that follows the cursor.
func NeedNewStamps(late []*Event, groups []Subscription) []*Event {
	engines := slices.DeleteFunc(slices.Clone(groups), func(s Subscription) bool { return !s.HasEngine() })
	if len(engines) == len(groups) {
		return late
	}
	return slices.DeleteFunc(late, func(event *Event) bool {
		return !slices.ContainsFunc(engines, func(s Subscription) bool { return s.Cursor.Passed(event.Position()) })
	})
}
