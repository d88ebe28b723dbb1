package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// What a server in front of the model needs of BSON.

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
	return n.Matches(document, &expr.Moment{})
}

// SizeOf is the number of bytes of a document's encoding. Its values are of the types that the
// driver decodes into.
func SizeOf(d bson.D) int { return bsonval.Size(d) }

// Format writes a document the way servers write it into error messages.
func Format(d bson.D) string { return bsonval.Format(d) }

// TypeName is the alias of a value's BSON type, as servers write it into error messages.
func TypeName(v any) string { return bsonval.TypeName(v) }

// CompareBy orders two documents of a reply as a find with that sort does, by top-level fields.
// Without a sort it goes by _id.
func CompareBy(sort, a, b bson.D) int {
	for _, by := range append(sort[:len(sort):len(sort)], bson.E{Key: "_id", Value: int32(1)}) {
		if order := bsonval.Compare(bsonval.Get(a, by.Key), bsonval.Get(b, by.Key)); order != 0 {
			if way, _ := by.Value.(int32); way < 0 {
				return -order
			}
			return order
		}
	}
	return 0
}

// Refuse makes the error that a server answers with under the code, with MongoDB's name for it.
func Refuse(code int32, format string, args ...any) *store.Error {
	return mongoerr.New(code, format, args...)
}
