package engine

import (
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// endings are deliveries whose attempts have succeeded, and that still have to
// be ended. Workers go on with other events meanwhile. One task ends all that have come together,
// with one command. What a crash or an error leaves of them, reconciliation ends.
type endings struct {
	*core
	deliveries *deliveries
	list       []ending
	ending     bool // a task goes through the list, and only one
}

type ending struct {
	delivery deliveryDocument
	attempt  attemptDocument // without its end, if a batch acknowledged it
	written  bson.Timestamp  // when that batch did
}

func (e *endings) add(next ending) {
	e.list = append(e.list, next)
	if !e.ending {
		e.ending = true
		e.task("endings", e.endAll)
	}
}

// endAll ends the first ones at once. More of them gather while it pauses.
func (e *endings) endAll() {
	for len(e.list) > 0 {
		list := e.list
		e.list = nil
		_ = e.supervise(func() (failures error) {
			for batch := range slices.Chunk(list, largestBatch) {
				failures = errors.Join(failures, e.deliveries.finishAll(batch))
			}
			return failures
		})
		pause := shortestPause
		if len(list) > 1 {
			pause = protocol.MaxEndingDelay
		}
		_ = e.host.Sleep(e.open, pause)
	}
	e.ending = false
}

// finishAll ends deliveries whose attempts have succeeded. Those that others have ended are left
// alone.
func (d *deliveries) finishAll(batch []ending) error {
	defer func(all []ending) {
		for _, e := range all {
			topic := d.subscriptions.find(e.delivery.topic)
			topic.succeeded = slices.DeleteFunc(topic.succeeded, func(id string) bool { return id == e.delivery.id })
		}
	}(batch)
	var reply store.Reply
	err := d.readEnds(batch)
	if err == nil {
		// an attempt that is gone has expired with its delivery
		batch = slices.DeleteFunc(slices.Clone(batch), func(e ending) bool { return e.attempt.status != statusSuccess })
		reply, err = d.writeEnds(batch)
	}
	if err != nil {
		for _, e := range batch {
			d.tear(e.delivery.id)
		}
		return err
	}
	for i, e := range batch {
		if int64(i) < reply.Matched { // which ones these are, nobody tells
			d.telemetry.ended.Add(d.context, 1, d.labels(e.delivery.topic, outcomeLabel(statusSuccess)))
		}
		if topic := d.subscriptions.find(e.delivery.topic); topic != nil {
			e.delivery.status, e.delivery.endedAt = statusSuccess, e.attempt.endedAt
			d.ended(topic, e.delivery)
		}
	}
	return nil
}

// readEnds reads when the attempts of batches ended: an update of many returns no documents.
func (d *deliveries) readEnds(batch []ending) error {
	var ids bson.A
	var written bson.Timestamp
	unread := map[string]*ending{} // looked up only
	for i, e := range batch {
		if e.attempt.status != statusSuccess {
			ids, unread[e.attempt.id] = append(ids, e.attempt.id), &batch[i]
		}
		if e.written.After(written) {
			written = e.written
		}
	}
	if len(ids) == 0 {
		return nil
	}
	reply, err := d.run(d.context, store.Command{
		Point: protocol.AttemptRead, Kind: store.Find, Collection: d.collections.history,
		Filter: bson.D{is("_id", bson.D{is("$in", ids)})}, Projection: endFields, After: written,
	})
	for _, attempt := range decodeAttempts(reply.Documents) {
		unread[attempt.id].attempt = attempt
		d.attemptEnded(attempt)
	}
	return err
}

var endFields = up("deliveryId", "topic", "attempt", "status", "startedAt", "endedAt")

// writeEnds has one statement for all deliveries that get the same values.
func (d *deliveries) writeEnds(batch []ending) (store.Reply, error) {
	if len(batch) == 0 {
		return store.Reply{}, nil
	}
	var statements []store.Statement
	values := func(e ending) [2]int64 { return [2]int64{e.attempt.number, int64(e.attempt.endedAt)} }
	for _, alike := range groupBy(batch, values) {
		ids := among("_id", alike, func(e ending) string { return e.attempt.deliveryID })
		statements = append(statements, store.Statement{
			Filter: bson.D{ids, is("status", statusPending)}, Update: succeeded(alike[0].attempt), Multi: len(batch) > 1,
		})
	}
	return d.run(d.context, store.Command{
		Point: protocol.DeliverySucceed, Kind: store.Update, Collection: d.collections.deliveries,
		Statements: statements, Unordered: true, Hint: indexID,
	})
}
