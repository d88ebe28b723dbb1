package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Replacement is an update that replaces the whole document except its _id.
type Replacement struct {
	Document bson.D
	Stamp    func() bson.Timestamp
}

func parseReplacement(d bson.D, stamp func() bson.Timestamp) (Updater, error) {
	for _, field := range d {
		if strings.HasPrefix(field.Key, "$") {
			return nil, mongoerr.New(mongoerr.DollarPrefixedFieldName,
				"The dollar ($) prefixed field '%s' in '%s' is not allowed in the context of an "+
					"update's replacement document. Consider using an aggregation pipeline with $replaceWith.", field.Key, field.Key)
		}
	}
	return &Replacement{d, stamp}, nil
}

// Apply implements Updater.
func (r *Replacement) Apply(before bson.D, _ Selection, inserting bool) (bson.D, bool, error) {
	after := r.Document
	if id := bsonval.Get(before, "_id"); !bsonval.IsMissing(id) {
		if given := bsonval.Get(after, "_id"); bsonval.IsMissing(given) {
			after = append(bson.D{{Key: "_id", Value: id}}, after...)
		} else if !inserting || !bsonval.Equal(given, id) {
			after = bsonval.WithIDFirst(after) // the caller rejects a changed _id
		}
	}
	after = FillEmptyTimestamps(after, r.Stamp)
	// A server compares before it adds the _id, so a replacement without one is always a write.
	return after, !bsonval.IdenticalDocuments(before, r.Document) || !bsonval.IdenticalDocuments(before, after), nil
}

// FillEmptyTimestamps replaces empty top-level timestamps, except in _id, with the server's time.
// Source: manual, "BSON Types", "Timestamps".
func FillEmptyTimestamps(d bson.D, stamp func() bson.Timestamp) bson.D {
	copied := false
	for i := range d {
		if t, ok := d[i].Value.(bson.Timestamp); ok && t.IsZero() && d[i].Key != "_id" {
			if !copied {
				d, copied = slices.Clone(d), true
			}
			d[i].Value = stamp()
		}
	}
	return d
}
