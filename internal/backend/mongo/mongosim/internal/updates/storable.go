package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// CheckStorable rejects what an update could not store before MongoDB 5.0: a $-prefixed field name
// outside a DBRef. Source: src/mongo/db/update/storage_validation.cpp in those versions.
func CheckStorable(v any, path string) error {
	switch v := v.(type) {
	case bson.A:
		return CheckStorable(bsonval.ArrayAsDocument(v), path)
	case bson.D:
		for i := range v {
			if err := checkStorableField(v, i, strings.TrimPrefix(path+"."+v[i].Key, ".")); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkStorableField checks field i of d, whose full path is given.
func checkStorableField(d bson.D, i int, path string) error {
	if strings.HasPrefix(d[i].Key, "$") && !isDBRefField(d, i) {
		return mongoerr.New(mongoerr.DollarPrefixedFieldName,
			"The dollar ($) prefixed field '%s' in '%s' is not valid for storage.", d[i].Key, path)
	}
	return CheckStorable(d[i].Value, path)
}

// CheckInsertable rejects $-prefixed names in an insert before MongoDB 5.0, which checked only the
// top level. Source: src/mongo/db/ops/insert.cpp in those versions.
func CheckInsertable(d bson.D) error {
	for _, field := range d {
		if strings.HasPrefix(field.Key, "$") {
			return mongoerr.New(mongoerr.BadValue, "Document can't have $ prefixed field names: %s", field.Key)
		}
	}
	return nil
}

// isDBRefField reports whether field i is part of a well-ordered DBRef: $ref, $id, optional $db.
func isDBRefField(d bson.D, i int) bool {
	offset := slices.Index([]string{"$ref", "$id", "$db"}, d[i].Key)
	first := i - offset
	return offset >= 0 && first >= 0 && first+1 < len(d) && d[first].Key == "$ref" && d[first+1].Key == "$id"
}
