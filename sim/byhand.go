package sim

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// unlock is what an operator does by hand who believes that a worker is dead.
func (w *World) unlock(p *Process) {
	if !w.model.IsPrimary() {
		return // there is none
	}
	for _, eng := range p.engines {
		lock := bson.D{}
		for _, field := range []string{"startedAt", "lockOwner", "lockToken", "lockedAt", "lockedUntil", "heartbeatAt"} {
			lock = append(lock, bson.E{Key: field, Value: ""})
		}
		w.byHand(store.Command{
			Kind: store.Update, Collection: eng.CollectionPrefix + ".history", Multi: true,
			Filter: bson.D{{Key: "status", Value: "pending"}, {Key: "lockToken", Value: bson.D{{Key: "$exists", Value: true}}}},
			Update: bson.D{{Key: "$unset", Value: lock}},
		})
	}
}

// deleteEvents deletes the events of which every group has a delivery, those that are expected
// included: a group that has none yet would never hear of them. While the members do not agree, it
// deletes none.
func (w *World) deleteEvents() {
	if !w.model.IsPrimary() || w.unsettled {
		return
	}
	for _, prefix := range w.Prefixes() {
		subscriptions, deliveries := w.documents(prefix+".subscriptions"), w.documents(prefix+".deliveries")
		discovered := bson.A{}
		for _, event := range w.documents(prefix + ".events") {
			if w.everyGroupHas(event, subscriptions, deliveries) {
				discovered = append(discovered, document.Get(event, "_id"))
			}
		}
		w.byHand(store.Command{
			Kind: store.Delete, Collection: prefix + ".events", Multi: true,
			Filter: bson.D{{Key: "_id", Value: bson.D{{Key: "$in", Value: discovered}}}},
		})
	}
}

// deleteSubscriptions deletes where all groups stand.
func (w *World) deleteSubscriptions() {
	if !w.model.IsPrimary() {
		return
	}
	for _, prefix := range w.Prefixes() {
		w.byHand(store.Command{Kind: store.Delete, Collection: prefix + ".subscriptions", Multi: true})
	}
}

// dropIndexes drops the indexes on which no promise rests. Without the unique ones two discoverers
// could each make a delivery of an event: see the mutants delivery-not-unique and
// history-not-unique.
func (w *World) dropIndexes() {
	if !w.model.IsPrimary() {
		return
	}
	for _, prefix := range w.Prefixes() {
		for _, collection := range []string{prefix + ".events", prefix + ".subscriptions", prefix + ".deliveries", prefix + ".history"} {
			var names []string
			for _, index := range w.byHand(store.Command{Kind: store.ListIndexes, Collection: collection}).Documents {
				name, unique := document.Text(index, "name"), document.Get(index, "unique") == true
				if name != "_id_" && !unique {
					names = append(names, name)
				}
			}
			_, err := w.model.DropIndexes(mongosim.Caller{Now: w.ServerNow()}, Database, collection, names, nil)
			// by a transaction: the operator's command waits for its end
			if errors.Is(err, mongosim.ErrBlocked) {
				w.during(time.Second, w.dropIndexes)
				return
			}
			if err != nil {
				panic(err) // they were there just now
			}
		}
	}
	w.recordWrites(nobody)
}

// everyGroupHas tells whether each group that is expected or is subscribed to the event's topic has
// a delivery of it, and there is one.
func (w *World) everyGroupHas(event bson.D, subscriptions, deliveries []bson.D) bool {
	groups := slices.Clone(w.expected)
	for _, subscription := range subscriptions {
		if document.Text(subscription, "topic") == document.Text(event, "topic") {
			groups = append(groups, document.Text(subscription, "consumerGroup"))
		}
	}
	for _, group := range groups {
		has := slices.ContainsFunc(deliveries, func(delivery bson.D) bool {
			return document.Text(delivery, "consumerGroup") == group && document.Get(delivery, "eventId") == document.Get(event, "_id")
		})
		if !has {
			return false
		}
	}
	return len(groups) > 0
}

func (w *World) documents(collection string) []bson.D {
	return w.byHand(store.Command{Kind: store.Find, Collection: collection}).Documents
}

// byHand runs a command that is nobody's, and puts into the journal what it has changed.
func (w *World) byHand(command store.Command) store.Reply {
	reply, err := w.model.Run(w.ServerNow(), Database, command)
	if errors.Is(err, mongosim.ErrBlocked) {
		// somebody's transaction is in the way, and whoever does this by hand does not wait
		return store.Reply{}
	}
	if err != nil {
		panic(err) // the command is ours and fixed
	}
	w.recordWrites(nobody)
	return reply
}
