package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// BSON helpers for the wire server.

// Matches reports whether a document matches a filter.
func Matches(filter, document bson.D) (bool, error) {
	canonical, err := bsonval.NormalizeDocument(filter)
	if err != nil {
		return false, err
	}
	n, err := matcher.Parse(canonical)
	if err != nil {
		return false, err
	}
	return n.Matches(document, &expr.Env{})
}

// SizeOf returns a document's encoded size in bytes. Its values must have the types that the driver
// decodes into.
func SizeOf(d bson.D) int { return bsonval.Size(d) }

// Format renders a document as servers do in error messages.
func Format(d bson.D) string { return bsonval.Format(d) }

// TypeName returns the alias of a value's BSON type, as used in server error messages.
func TypeName(v any) string { return bsonval.TypeName(v) }

// CompareBy orders two documents by the top-level fields of a sort specification, then by _id.
func CompareBy(sort, a, b bson.D) int {
	for _, by := range append(sort[:len(sort):len(sort)], bson.E{Key: "_id", Value: int32(1)}) {
		if order := bsonval.Compare(bsonval.Get(a, by.Key), bsonval.Get(b, by.Key)); order != 0 {
			if direction, _ := by.Value.(int32); direction < 0 {
				return -order
			}
			return order
		}
	}
	return 0
}

// Refuse returns a server error with the given code and MongoDB's name for it.
func Refuse(code int32, format string, args ...any) *store.Error {
	return mongoerr.New(code, format, args...)
}
