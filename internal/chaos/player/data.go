package player

// The service's data: the collections of the run's databases, and its calls to outside services. A
// bench lists them after each trial, and undoes the trial's writes before the next.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Data is what a trial has left in the service's collections, and at its providers.
type Data struct {
	outcome.Listing
	// Sources names the collections and calls that are listed. Unlisted names the others: a
	// collection that is too large, and a call that the workers also make without a job.
	Sources, Unlisted []string
	// Due says how far a date lies in the future, by its collection and field. That of a TTL
	// index is left out.
	Due map[string]time.Duration
	// Relations says which calls have repeated an earlier one, or its key.
	Relations []outbound.Relation
}

// documents has those of one collection, by their encoded _id.
type documents map[string]bson.Raw

// noteWrites remembers who writes a command's collections. isOwn says that the command is the
// service's, and not its queue's.
func (l *incarnation) noteWrites(body bson.D) (isOwn bool) {
	r := l.run
	if isStep(body) || r.options.Service == nil {
		return false
	}
	if !isDataCommand(body) {
		return body[0].Key == commitCommand
	}
	collection := state.Safe(r.record.collectionOf(body))
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	if isMarker(body) {
		r.record.markers[collection] = true
	}
	if slices.Contains(writeCommands, body[0].Key) {
		r.record.written[collection] = r.record.written[collection] || l.name == publisher
	}
	return !r.record.isOfQueue(collection) && !r.options.Service.Ignored.Has(collection)
}

// isMarker reports whether a command writes a marker of package enginemongo. A marker counts the
// deliveries of its event, so it is not compared.
func isMarker(body bson.D) bool {
	does := traitsOf(commandOf(body))
	return inTransaction(body) && does["creates"] && does["set:deliveries"] && does["set:expiresAt"]
}

// isCompared is false for what the user ignores, and for what the invariants judge.
func (r *run) isCompared(source string) bool {
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	ofProtocol := r.record.foreign == "" && r.record.isOfProtocol(source)
	return !ofProtocol && !r.record.markers[source] && !r.options.Service.Ignored.Has(source)
}

// isUndone reports whether a collection is reset between trials. One in which idle workers keep
// their leases is not, unless it has the publisher's jobs too, whose IDs may be fixed.
func (r *run) isUndone(source string) bool {
	isCompared := r.isCompared(source)
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	queue := r.record.queue
	if queue == nil {
		return isCompared
	}
	return r.record.written[source] || (isCompared && !slices.Contains(queue.restless, source))
}

// isPublished reports whether the publisher has written a collection.
func (r *record) isPublished(collection string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.written[collection]
}

// writtenSources names the compared collections that a process has written, and the calls.
func (r *run) writtenSources() []string {
	r.record.mu.Lock()
	sources := slices.Sorted(maps.Keys(r.record.written))
	r.record.mu.Unlock()
	return slices.DeleteFunc(sources, func(source string) bool { return !r.isCompared(source) })
}

// takeBaseline keeps what the workers have written at their start.
func (r *run) takeBaseline() error {
	names, err := r.database.allCollections(r.context)
	if err != nil {
		return err
	}
	r.baseline = map[string]documents{}
	for _, name := range names {
		r.baseline[name], err = r.database.list(r.context, name)
		if err != nil {
			return err
		}
	}
	return nil
}

// list returns nil for a collection with more than state.MaxRecords documents.
func (d *database) list(ctx context.Context, collection string) (documents, error) {
	var all []bson.Raw
	cursor, err := d.collection(collection).Find(ctx, bson.D{}, options.Find().SetLimit(state.MaxRecords+1))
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

// listData lists all that is compared. Its times count from the start of the bench, since that is
// when the workers may have written some of the documents.
func (r *run) listData() (Data, error) {
	data := Data{Sources: r.writtenSources(), Unlisted: r.record.profile.callsWithoutJob(), Due: map[string]time.Duration{}}
	data.Listing = outcome.Listing{Start: r.record.began, Lasted: r.record.now() + publisherSkew, Records: r.provider.Effects()}
	data.Relations = r.provider.Relations()
	names, err := r.database.allCollections(r.context)
	if err != nil {
		return data, err
	}
	for _, name := range names {
		source := state.Safe(name)
		if !r.isCompared(source) {
			continue
		}
		listed, err := r.database.list(r.context, name)
		if err != nil {
			return data, err
		}
		r.expiring.addExpired(source, listed)
		indexes, err := r.ttlIndexes(name)
		if err != nil {
			return data, inconclusive(err)
		}
		if listed == nil {
			data.Unlisted = append(data.Unlisted, source)
		}
		for _, id := range slices.Sorted(maps.Keys(listed)) {
			if err := data.add(source, listed[id], r.clock.Now().Add(r.skew)); err != nil {
				return data, err
			}
		}
		for _, index := range indexes {
			delete(data.Due, source+"."+index.Key[0].Key)
		}
	}
	data.Sources = slices.DeleteFunc(data.Sources, func(source string) bool { return slices.Contains(data.Unlisted, source) })
	slices.Sort(data.Sources)
	data.Sources = slices.Compact(data.Sources)
	return data, nil
}

func (d *Data) add(source string, stored bson.Raw, now time.Time) error {
	text, err := bson.MarshalExtJSON(stored, false, false)
	if err != nil {
		return err
	}
	record := state.New(state.Document, source)
	record.Set("", string(text))
	d.Records = append(d.Records, record)
	d.Sources = append(d.Sources, source)
	fields, err := stored.Elements()
	for _, field := range fields {
		if date, ok := field.Value().TimeOK(); ok && date.After(now) {
			d.Due[source+"."+field.Key()] = date.Sub(now)
		}
	}
	return err
}

// undoWrites brings the collections back to the baseline, and makes the provider forget its calls.
func (r *run) undoWrites() error {
	r.provider.Reset()
	r.expiring.reset()
	names, err := r.database.allCollections(r.context)
	if err != nil {
		return err
	}
	for _, name := range names {
		before, existed := r.baseline[name]
		if (existed && before == nil) || !r.isUndone(state.Safe(name)) {
			continue
		}
		if err := r.database.restore(r.context, name, before); err != nil {
			return err
		}
	}
	return nil
}

// restore touches only the documents that differ.
func (d *database) restore(ctx context.Context, collection string, before documents) error {
	now, err := d.list(ctx, collection)
	if err != nil {
		return err
	}
	var writes []mongo.WriteModel
	for id, each := range now {
		if before[id] == nil {
			writes = append(writes, mongo.NewDeleteOneModel().SetFilter(byID(each)))
		}
	}
	for id, each := range before {
		if !bytes.Equal(now[id], each) {
			writes = append(writes, mongo.NewReplaceOneModel().SetFilter(byID(each)).SetReplacement(each).SetUpsert(true))
		}
	}
	if len(writes) == 0 {
		return nil
	}
	if _, err := d.collection(collection).BulkWrite(ctx, writes); err != nil {
		return inconclusive(fmt.Errorf("undo the writes to %s: %w", collection, err))
	}
	return nil
}

func byID(d bson.Raw) bson.D { return bson.D{{Key: "_id", Value: d.Lookup("_id")}} }
