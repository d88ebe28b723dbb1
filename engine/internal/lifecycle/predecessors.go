package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A guard's record names the consumer group, so a group that replaces another would repeat the
// effects that the other has committed but not acknowledged. A subscription therefore lists the
// groups that it has replaced, and guards claim an event for those too.

// PredecessorsField is a field of a subscription that has replaced another.
const PredecessorsField = "predecessors"

// Predecessor is a group that a subscription has replaced, directly or through others.
type Predecessor struct {
	Group string
	// RemovedAt is when an operator removed its subscription, or zero. It has handled no later
	// event, and its name may belong to an unrelated group by now.
	RemovedAt bson.Timestamp
	// SeparateKeys says that its successor passes claim keys of its own to receivers, as it has
	// since release 0.4 took over.
	SeparateKeys bool
}

// MayHandle reports whether the group can have handled the event, or still can after a rollback.
func (p Predecessor) MayHandle(event Event) bool {
	return p.RemovedAt.IsZero() || event.Legacy() || !event.OrderKey().After(p.RemovedAt)
}

// Lineage returns the predecessors of a group that replaces this one, whose name is given.
func (s Subscription) Lineage(group string) []Predecessor {
	return append([]Predecessor{{Group: group}}, s.Predecessors...)
}

func decodePredecessors(value any) (all []Predecessor) {
	entries, _ := value.(bson.A)
	for _, entry := range entries {
		stored, _ := entry.(bson.D)
		removedAt, _ := document.Get(stored, "removedAt").(bson.Timestamp)
		all = append(all, Predecessor{document.Text(stored, "consumerGroup"), removedAt, document.Has(stored, "separateKeys")})
	}
	return all
}

func predecessorsField(all []Predecessor) bson.D {
	if len(all) == 0 {
		return nil
	}
	return bson.D{is(PredecessorsField, bson.A(Map(all, func(p Predecessor) any {
		entry := bson.D{is("consumerGroup", p.Group)}
		if !p.RemovedAt.IsZero() {
			entry = append(entry, is("removedAt", p.RemovedAt))
		}
		if p.SeparateKeys {
			entry = append(entry, is("separateKeys", true))
		}
		return entry
	})))}
}

// RecordRemoval tells the groups that have replaced one that it is being removed.
func RecordRemoval(subscriptions, group, topic string) store.Command {
	entry := bson.D{is("consumerGroup", group), is("removedAt", absent)}
	return store.Command{
		Point: protocol.RemoveHistory, Kind: store.Update, Collection: subscriptions, Multi: true,
		Filter: SubscribedTo(topic, is(PredecessorsField, bson.D{is("$elemMatch", entry)})),
		Update: bson.D{is("$currentDate", bson.D{is(PredecessorsField+".$.removedAt", stampField.Value)})},
	}
}
