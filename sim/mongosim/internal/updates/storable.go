package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// storable refuses what no update could store before MongoDB 5.0: a field whose name begins with a
// dollar sign, unless it belongs to a DBRef. Source: src/mongo/db/update/storage_validation.cpp at
// that time.
func Storable(v any, path string) error {
	switch v := v.(type) {
	case bson.A:
		return Storable(bsonval.ArrayAsDocument(v), path)
	case bson.D:
		for i := range v {
			if err := storableField(v, i, strings.TrimPrefix(path+"."+v[i].Key, ".")); err != nil {
				return err
			}
		}
	}
	return nil
}

// storableField is storable for one field of a document, whose path is given.
func storableField(d bson.D, i int, path string) error {
	if strings.HasPrefix(d[i].Key, "$") && !isReference(d, i) {
		return mongoerr.New(mongoerr.DollarPrefixedFieldName, "The dollar ($) prefixed field '%s' in '%s' is not valid for storage.", d[i].Key, path)
	}
	return Storable(d[i].Value, path)
}

// insertable does the same for an insert, which was checked at the top level only. Source:
// src/mongo/db/ops/insert.cpp at that time.
func Insertable(d bson.D) error {
	for _, field := range d {
		if strings.HasPrefix(field.Key, "$") {
			return mongoerr.New(mongoerr.BadValue, "Document can't have $ prefixed field names: %s", field.Key)
		}
	}
	return nil
}

// isReference reports whether a field is one of those of a DBRef, in its place: $ref, $id, and
// perhaps $db.
func isReference(d bson.D, i int) bool {
	place := slices.Index([]string{"$ref", "$id", "$db"}, d[i].Key)
	first := i - place
	return place >= 0 && first >= 0 && first+1 < len(d) && d[first].Key == "$ref" && d[first+1].Key == "$id"
}
