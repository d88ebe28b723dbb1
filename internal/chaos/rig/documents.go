package rig

// Lists and restores the documents that the programs have written.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// collection takes a name, or database/name for a collection outside the rig's own database.
func (d *Database) collection(qualified string) *mongo.Collection {
	name, collection, _ := strings.Cut(qualified, "/")
	if actual := d.writable()[name]; actual != "" && collection != "" {
		return d.Client().Database(actual).Collection(collection)
	}
	return d.Collection(qualified)
}

// Collections returns the names of the collections in the rig's databases, in that form.
func (d *Database) Collections(ctx context.Context) ([]string, error) {
	all, err := collectionNames(ctx, d.Database)
	for name, actual := range d.writable() {
		collections, listErr := collectionNames(ctx, d.Client().Database(actual))
		err = errors.Join(err, listErr)
		for _, collection := range collections {
			all = append(all, name+"/"+collection)
		}
	}
	if err != nil {
		return nil, Inconclusive(fmt.Errorf("list the collections: %w", err))
	}
	slices.Sort(all)
	return all, nil
}

// List returns the document with an ID, or all for a nil ID. It returns nil if there are more than
// state.MaxRecords.
func (d *Database) List(ctx context.Context, collection string, id any) ([]bson.Raw, error) {
	filter := bson.D{}
	if id != nil {
		filter = bson.D{{Key: "_id", Value: id}}
	}
	all := []bson.Raw{}
	cursor, err := d.collection(collection).Find(ctx, filter, options.Find().SetLimit(state.MaxRecords+1))
	if err == nil {
		err = cursor.All(ctx, &all)
	}
	if err != nil {
		return nil, Inconclusive(fmt.Errorf("list %s: %w", collection, err))
	}
	if len(all) > state.MaxRecords {
		return nil, nil
	}
	return all, nil
}

// Restore deletes some documents of a collection, and stores others in place of those with their
// IDs.
func (d *Database) Restore(ctx context.Context, collection string, deleted, stored []bson.Raw) error {
	var writes []mongo.WriteModel
	for _, each := range deleted {
		writes = append(writes, mongo.NewDeleteOneModel().SetFilter(byID(each)))
	}
	for _, each := range stored {
		writes = append(writes, mongo.NewReplaceOneModel().SetFilter(byID(each)).SetReplacement(each).SetUpsert(true))
	}
	if len(writes) == 0 {
		return nil
	}
	if _, err := d.collection(collection).BulkWrite(ctx, writes); err != nil {
		return Inconclusive(fmt.Errorf("undo the writes to %s: %w", collection, err))
	}
	return nil
}

func byID(d bson.Raw) bson.D { return bson.D{{Key: "_id", Value: d.Lookup("_id")}} }

// ttlIndex is an index that deletes documents.
type ttlIndex struct {
	Key     bson.D `bson:"key"`
	Seconds *int64 `bson:"expireAfterSeconds"`
	Partial bson.D `bson:"partialFilterExpression"`
}

func (d *Database) ttlIndexes(ctx context.Context, collection string) (indexes []ttlIndex, err error) {
	cursor, err := d.collection(collection).Indexes().List(ctx)
	if err == nil {
		err = cursor.All(ctx, &indexes)
	}
	if err != nil {
		return nil, Inconclusive(fmt.Errorf("list the indexes of %s: %w", collection, err))
	}
	return slices.DeleteFunc(indexes, func(index ttlIndex) bool { return index.Seconds == nil }), nil
}

// TTLFields returns the fields of a collection that have a TTL index.
func (d *Database) TTLFields(ctx context.Context, collection string) (fields []string, err error) {
	indexes, err := d.ttlIndexes(ctx, collection)
	for _, index := range indexes {
		fields = append(fields, index.Key[0].Key)
	}
	return fields, err
}

// DeleteExpired does at once what the server's TTL monitor does once a minute.
func (d *Database) DeleteExpired(ctx context.Context, collection string, now time.Time) (deleted int64, err error) {
	indexes, err := d.ttlIndexes(ctx, collection)
	if err != nil {
		return 0, err
	}
	for _, index := range indexes {
		limit := now.Add(-time.Duration(*index.Seconds) * time.Second)
		filters := bson.A{bson.M{index.Key[0].Key: bson.M{"$lte": limit}}}
		if len(index.Partial) > 0 {
			filters = append(filters, index.Partial)
		}
		result, err := d.collection(collection).DeleteMany(ctx, bson.M{"$and": filters})
		if err != nil {
			return 0, Inconclusive(fmt.Errorf("expire %s: %w", collection, err))
		}
		deleted += result.DeletedCount
	}
	return deleted, nil
}
