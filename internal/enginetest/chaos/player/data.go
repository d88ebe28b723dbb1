package player

// The service's own data: the collections outside its queue that a process of the run has written.
// A bench lists them after each trial, and undoes the trial's writes before the next.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Data is what a trial has left in the service's own collections.
type Data struct {
	outcome.Listing
	// Collections names those that are listed. Unlisted names the others: they are in another
	// database, or too large.
	Collections, Unlisted []string
}

// documents has those of one collection, by their encoded _id.
type documents map[string]bson.Raw

// baseline has each own collection as it was before the first trial. One that cannot be listed is
// nil.
type baseline struct {
	mu          sync.Mutex
	collections map[string]documents
}

// noteOwnWrites adds the collections that a command writes to the baseline. isOwn says that the
// command is the service's, and not its queue's.
func (r *run) noteOwnWrites(body bson.D) (isOwn bool, err error) {
	if isStep(body) || r.options.Service == nil {
		return false, nil
	}
	if !isDataCommand(body) {
		return body[0].Key == commitCommand, nil
	}
	if isMarker(body) {
		return true, nil
	}
	collections := []string{r.record.collectionOf(body)}
	for _, namespace := range bulkNamespaces(body) {
		database, collection, _ := strings.Cut(namespace, ".")
		collections = append(collections, r.record.qualified(database, collection))
	}
	collections = slices.DeleteFunc(collections, func(collection string) bool { return !r.isOwn(collection) })
	if slices.Contains(writeCommands, body[0].Key) {
		for _, collection := range collections {
			if err := r.beforeOwnWrite(collection); err != nil {
				return false, err
			}
		}
	}
	return len(collections) > 0, nil
}

// isMarker reports whether a command writes a marker of package enginemongo. A marker counts the
// deliveries of its event, so it is not compared.
func isMarker(body bson.D) bool {
	does := traitsOf(commandOf(body))
	return inTransaction(body) && does["creates"] && does["set:deliveries"] && does["set:expiresAt"]
}

// beforeOwnWrite adds a collection to the baseline before the first write to it.
func (r *run) beforeOwnWrite(collection string) error {
	r.baseline.mu.Lock()
	defer r.baseline.mu.Unlock()
	if _, ok := r.baseline.collections[collection]; ok {
		return nil
	}
	return r.addToBaseline(collection)
}

// addToBaseline needs the baseline's lock. A random run only names its collections.
func (r *run) addToBaseline(collection string) (err error) {
	if r.baseline.collections == nil {
		r.baseline.collections = map[string]documents{}
	}
	r.baseline.collections[collection] = nil
	if r.trial.Load() != nil && !isElsewhere(collection) {
		r.baseline.collections[collection], err = r.database.list(r.context, collection)
	}
	return err
}

// renewBaseline makes what the workers have written at their start a part of the baseline.
func (r *run) renewBaseline() error {
	r.baseline.mu.Lock()
	defer r.baseline.mu.Unlock()
	for collection := range r.baseline.collections {
		if err := r.addToBaseline(collection); err != nil {
			return err
		}
	}
	return nil
}

// ownBaseline returns the baseline without the collections that have turned out to be the queue's.
func (r *run) ownBaseline() map[string]documents {
	r.baseline.mu.Lock()
	own := maps.Clone(r.baseline.collections)
	r.baseline.mu.Unlock()
	maps.DeleteFunc(own, func(collection string, _ documents) bool { return !r.isOwn(collection) })
	return own
}

// isOwn reports whether a collection is compared.
func (r *run) isOwn(collection string) bool {
	if s := r.options.Service; s == nil || s.Ignored.Has(state.Safe(collection)) {
		return false
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	return !r.record.isOfQueue(collection)
}

// list returns nil for a collection with more than state.MaxRecords documents.
func (d *database) list(ctx context.Context, collection string) (documents, error) {
	var all []bson.Raw
	cursor, err := d.Collection(collection).Find(ctx, bson.D{}, options.Find().SetLimit(state.MaxRecords+1))
	if err == nil {
		err = cursor.All(ctx, &all)
	}
	if err != nil {
		return nil, inconclusive(fmt.Errorf("list %s: %w", collection, err))
	}
	if len(all) > state.MaxRecords {
		return nil, nil
	}
	listed := documents{}
	for _, each := range all {
		id := each.Lookup("_id")
		listed[id.Type.String()+string(id.Value)] = each
	}
	return listed, nil
}

// listData lists the own collections. Its times count from the start of the bench, since that is
// when the workers may have written some of the documents.
func (r *run) listData() (Data, error) {
	data := Data{Listing: outcome.Listing{Start: r.record.began, Lasted: r.record.now() + publisherSkew}}
	own := r.ownBaseline()
	for _, collection := range slices.Sorted(maps.Keys(own)) {
		if own[collection] == nil {
			data.Unlisted = append(data.Unlisted, collection)
			continue
		}
		listed, err := r.database.list(r.context, collection)
		if err != nil {
			return data, err
		}
		if listed == nil {
			return data, inconclusive(fmt.Errorf("%s: %w", collection, state.ErrTooLarge))
		}
		data.Collections = append(data.Collections, state.Safe(collection))
		for _, id := range slices.Sorted(maps.Keys(listed)) {
			text, err := bson.MarshalExtJSON(listed[id], false, false)
			if err != nil {
				return data, err
			}
			record := state.New(state.Document, state.Safe(collection))
			record.Set("", string(text))
			data.Records = append(data.Records, record)
		}
	}
	return data, nil
}

// undoWrites brings the own collections back to the baseline. It touches only the documents that
// differ.
func (r *run) undoWrites() error {
	for collection, before := range r.ownBaseline() {
		if before == nil {
			continue
		}
		now, err := r.database.list(r.context, collection)
		if err != nil {
			return err
		}
		var deletes, replacements []mongo.WriteModel
		for id, each := range now {
			if before[id] == nil {
				deletes = append(deletes, mongo.NewDeleteOneModel().SetFilter(byID(each)))
			}
		}
		for id, each := range before {
			if !bytes.Equal(now[id], each) {
				replacements = append(replacements, mongo.NewReplaceOneModel().SetFilter(byID(each)).SetReplacement(each).SetUpsert(true))
			}
		}
		if writes := append(deletes, replacements...); len(writes) > 0 {
			if _, err := r.database.Collection(collection).BulkWrite(r.context, writes); err != nil {
				return inconclusive(fmt.Errorf("undo the writes to %s: %w", collection, err))
			}
		}
	}
	return nil
}

func byID(d bson.Raw) bson.D { return bson.D{{Key: "_id", Value: d.Lookup("_id")}} }

// awaitData waits until the service has stopped writing, and reports whether that happened in time.
// The protocol's deliveries have settled by then, so only a stale handler can still write. A
// foreign queue does not show its pending jobs, so the wait outlasts its lease, and goes on while
// the data lacks something.
func (r *run) awaitData(trial *Trial, since time.Duration) (settled bool, err error) {
	if !r.record.isForeign() {
		if len(r.ownBaseline()) > 0 {
			_, err = r.awaitQuiet(r.lease()/4, 2*r.lease())
		}
		return true, err
	}
	deadline := time.Now().Add(r.recoveryLimit() + time.Duration(trial.Events)*time.Second)
	for {
		isQuiet, err := r.awaitQuiet(r.lease()*3/2, time.Until(deadline))
		if err != nil || !isQuiet {
			return false, err
		}
		last := r.record.lastActivity()
		patience := r.recoveryLimit()
		isComplete := last > since
		if trial.IsComplete != nil {
			data, err := r.listData()
			if err != nil {
				return false, err
			}
			isComplete = trial.IsComplete(data)
		}
		if isComplete || (trial.Name == leaseProbe && r.record.takeoverTime() > 0) {
			return true, nil
		}
		if trial.IsComplete != nil && trial.Name != leaseProbe {
			patience -= settleTime - missingTime
		}
		resumed, err := r.wait(patience, func() bool { return r.record.lastActivity() > last })
		if err != nil || !resumed {
			return trial.IsComplete != nil, err // the comparison says what is missing
		}
	}
}

// missingTime is how long, beyond ten leases, missing data may take to arrive. A queue may have
// other leases than that of a job, such as a leader's.
const missingTime = 10 * time.Second

// awaitQuiet waits for a span without an own write, a handler, a fault or a starting worker. The
// workers make no progress in a stall, so stalls lengthen the span, up to a limit.
func (r *run) awaitQuiet(span, timeout time.Duration) (inTime bool, err error) {
	const maxFactor = 5
	since, stalledBefore := r.record.now(), r.stalled.Load()
	return r.wait(timeout+maxFactor*span, func() bool {
		last := max(r.record.lastActivity(), r.record.lastFault())
		if r.activeFaults.Load() > 0 || r.unreadyWorker(true) != nil {
			last = r.record.now()
		}
		if last > since {
			since = last
			stalledBefore = r.stalled.Load()
		}
		stalls := time.Duration(r.stalled.Load() - stalledBefore)
		return r.record.now()-since >= min(span+stalls, maxFactor*span)
	})
}

// noteActivity records an own write of a worker, or a call of its handler.
func (r *record) noteActivity() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.activeAt = r.now()
}

func (r *record) lastActivity() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.activeAt
}

func (r *record) lastFault() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.injectedAt
}
