package sim

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// unlock clears the leases of pending attempts, like an operator who believes that a worker is
// dead.
func (w *World) unlock(p *Process) {
	if !w.model.IsPrimary() {
		return // there is no primary
	}
	for _, eng := range p.engines {
		lock := bson.D{}
		for _, field := range []string{"startedAt", "lockOwner", "lockToken", "lockedAt", "lockedUntil", "heartbeatAt"} {
			lock = append(lock, bson.E{Key: field, Value: ""})
		}
		w.runAsOperator(store.Command{
			Kind: store.Update, Collection: eng.CollectionPrefix + ".history", Multi: true,
			Filter: bson.D{{Key: "status", Value: "pending"}, {Key: "lockToken", Value: bson.D{{Key: "$exists", Value: true}}}},
			Update: bson.D{{Key: "$unset", Value: lock}},
		})
	}
}

// deleteEvents deletes the events that have a delivery for every group, including expected groups:
// a group without one would never see the event. It does nothing during a replica set fault.
func (w *World) deleteEvents() {
	if !w.model.IsPrimary() || w.setFaultActive {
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
		w.runAsOperator(store.Command{
			Kind: store.Delete, Collection: prefix + ".events", Multi: true,
			Filter: bson.D{{Key: "_id", Value: bson.D{{Key: "$in", Value: discovered}}}},
		})
	}
}

// deleteSubscriptions deletes every subscription, and with it each group's position.
func (w *World) deleteSubscriptions() {
	if !w.model.IsPrimary() {
		return
	}
	for _, prefix := range w.Prefixes() {
		w.runAsOperator(store.Command{Kind: store.Delete, Collection: prefix + ".subscriptions", Multi: true})
	}
}

// dropIndexes drops the indexes that no guarantee depends on. The unique ones stay, or two
// discoverers could both create a delivery for one event; see the mutants delivery-not-unique and
// history-not-unique.
func (w *World) dropIndexes() {
	if !w.model.IsPrimary() {
		return
	}
	for _, prefix := range w.Prefixes() {
		for _, collection := range []string{prefix + ".events", prefix + ".subscriptions", prefix + ".deliveries", prefix + ".history"} {
			var names []string
			for _, index := range w.runAsOperator(store.Command{Kind: store.ListIndexes, Collection: collection}).Documents {
				name, unique := document.Text(index, "name"), document.Get(index, "unique") == true
				if name != "_id_" && !unique {
					names = append(names, name)
				}
			}
			_, err := w.model.DropIndexes(mongosim.Caller{Now: w.ServerNow()}, w.databaseOf(collection), collection, names, nil)
			// Blocked by a transaction: the operator's command waits for it.
			if errors.Is(err, mongosim.ErrBlocked) {
				w.core.HoldRun(time.Second, w.dropIndexes)
				return
			}
			if err != nil {
				panic(err) // the indexes were just listed
			}
		}
	}
	w.recordWrites(noAuthor)
}

// everyGroupHas reports whether every expected group, and every group subscribed to the event's
// topic, has a delivery of the event. It is false if there are no such groups.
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
	return w.runAsOperator(store.Command{Kind: store.Find, Collection: collection}).Documents
}

// databaseOf finds a collection of an engine, whose Store may have another database than Database.
func (w *World) databaseOf(collection string) string {
	for _, database := range append([]string{Database}, w.model.DatabaseNames()...) {
		if slices.Contains(w.model.CollectionNames(database), collection) {
			return database
		}
	}
	return Database
}

// runAsOperator runs a command outside any process and records its writes in the journal.
func (w *World) runAsOperator(command store.Command) store.Reply {
	reply, err := w.model.Run(w.ServerNow(), w.databaseOf(command.Collection), command)
	if errors.Is(err, mongosim.ErrBlocked) {
		// A transaction blocks the command, and the operator does not wait.
		return store.Reply{}
	}
	if err != nil {
		panic(err) // the commands are fixed and valid
	}
	w.recordWrites(noAuthor)
	return reply
}
