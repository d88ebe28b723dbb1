// Package inspect finds what needs an operator: topics that stand still, and topics without a
// group. A running engine and package operate both use it, so they say the same.
package inspect

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Read runs a query.
type Read func(store.Command) (store.Reply, error)

// EventsWithoutGroup returns, for each topic without a subscription, its oldest event that no group
// has had. subscriptions is the result of Commands.AllGroups.
func EventsWithoutGroup(read Read, c *lifecycle.Commands, subscriptions []bson.D) (oldest []lifecycle.Event, err error) {
	var known []string
	removed := map[string]bson.Timestamp{}
	for _, ofTopic := range lifecycle.GroupBy(subscriptions, func(s bson.D) string { return document.Text(s, "topic") }) {
		topic := document.Text(ofTopic[0], "topic")
		groups, removedAt := lifecycle.DecodeGroups(ofTopic)
		removed[topic] = removedAt
		if len(groups) > 0 {
			known = append(known, topic)
		}
	}
	for {
		reply, err := read(c.EventOfOtherTopic(known))
		if len(reply.Documents) == 0 {
			return oldest, err
		}
		topic := document.Text(reply.Documents[0], "topic")
		known = append(known, topic)
		query := c.EventsAfter(false, topic, lifecycle.Position{Sequence: removed[topic]}, 1)
		query.Point, query.Projection = protocol.CollectTopics, lifecycle.Ascending("topic", "sequence")
		reply, err = read(query)
		if err != nil {
			return nil, err
		}
		oldest = append(oldest, lifecycle.DecodeEvents(reply.Documents)...)
	}
}
