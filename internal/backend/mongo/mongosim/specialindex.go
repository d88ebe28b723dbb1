package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Text, hashed, wildcard and 2dsphere indexes can be created, listed and dropped, so that
// applications start. They hold no keys, and queries that need them are refused.

// indexKind returns the kind of such an index, or "" for an ordinary one.
func indexKind(keys bson.D) string {
	for _, key := range keys {
		if kind, ok := key.Value.(string); ok {
			return kind
		}
		if bsonval.LastComponent(key.Key) == "$**" {
			return "wildcard"
		}
	}
	return ""
}

// checkSpecial returns the definition as listIndexes shows it.
func checkSpecial(x store.Index) (store.Index, error) {
	switch kind := indexKind(x.Keys); {
	case kind != "text" && bsonval.FieldIndex(x.Options, "weights") >= 0:
		return x, mongoerr.New(mongoerr.CannotCreateIndex, "'weights' is only allowed in a text index")
	case kind != "wildcard" && bsonval.FieldIndex(x.Options, "wildcardProjection") >= 0:
		return x, mongoerr.New(mongoerr.BadValue, "'wildcardProjection' is only allowed in a wildcard index")
	case kind == "hashed" && x.Unique:
		return x, mongoerr.New(16764, "Currently hashed indexes cannot guarantee uniqueness.")
	case kind == "wildcard" && (x.Unique || x.Sparse || x.ExpireAfterSeconds != nil):
		return x, mongoerr.New(mongoerr.CannotCreateIndex, "A wildcard index cannot be unique, sparse or TTL")
	case kind != "" && (x.Unique || x.ExpireAfterSeconds != nil):
		return x, mongoerr.Unmodelled("a unique or TTL index of type " + kind)
	case kind == "2dsphere":
		x.Options = withDefault(x.Options, "2dsphereIndexVersion", int32(3))
	case kind == "text":
		return textDefinition(x), nil
	}
	return x, nil
}

func withDefault(d bson.D, name string, v any) bson.D {
	if bsonval.FieldIndex(d, name) >= 0 {
		return d
	}
	return append(slices.Clip(d), bson.E{Key: name, Value: v})
}

// textDefinition moves the text fields from the key pattern to the weights.
func textDefinition(x store.Index) store.Index {
	weights, _ := bsonval.Get(x.Options, "weights").(bson.D)
	var keys bson.D
	for _, key := range x.Keys {
		if key.Value != "text" {
			keys = withDefault(keys, key.Key, key.Value)
			continue
		}
		keys = withDefault(withDefault(keys, "_fts", "text"), "_ftsx", int32(1))
		if key.Key != "_fts" {
			weights = withDefault(weights, key.Key, int32(1))
		}
	}
	weights = append(bson.D{}, weights...)
	slices.SortFunc(weights, func(a, b bson.E) int { return strings.Compare(a.Key, b.Key) })
	x.Keys, x.Options = keys, bsonval.ReplaceAt(x.Options, []string{"weights"}, weights)
	x.Options = withDefault(x.Options, "default_language", "english")
	x.Options = withDefault(x.Options, "language_override", "language")
	x.Options = withDefault(x.Options, "textIndexVersion", int32(3))
	return x
}

// checkIndexable refuses an array in a hashed index.
func (x *index) checkIndexable(d bson.D) error {
	if x.kind != "hashed" {
		return nil
	}
	if _, single := bsonval.AppendSingleKey(nil, d, x.fields); !single {
		return mongoerr.New(16766, "hashed indexes do not currently support array values")
	}
	return nil
}
