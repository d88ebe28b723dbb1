package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// SeedDocument builds an upsert's initial document from the filter's equalities, in path order
// (src/mongo/db/update/update_driver.cpp keeps them in a sorted map). A replacement takes only the
// _id.
func SeedDocument(filter *matcher.Node, u Updater) (bson.D, error) {
	equalities, err := matcher.AppendEqualities(nil, filter)
	if err != nil {
		return nil, err
	}
	if _, whole := u.(*Replacement); whole {
		equalities = slices.DeleteFunc(equalities, func(e bson.E) bool { return e.Key != "_id" })
	}
	slices.SortStableFunc(equalities, func(a, b bson.E) int { return strings.Compare(a.Key, b.Key) })
	for i := 1; i < len(equalities); i++ {
		a, b := equalities[i-1].Key, equalities[i].Key
		if a == b || strings.HasPrefix(b, a+".") {
			return nil, mongoerr.New(mongoerr.NotSingleValueField,
				"cannot infer query fields to set, path '%s' is matched twice", a)
		}
	}

	seed := make(bson.D, 0, len(equalities)+8)
	for _, e := range equalities {

		if seed, err = setPath(seed, e.Key, bsonval.SplitPath(e.Key), e.Value); err != nil {
			return nil, err
		}
	}
	return seed, nil
}

// setPath sets a value in a document under construction, creating intermediate documents.
func setPath(d bson.D, path string, parts []string, value any) (bson.D, error) {
	i := bsonval.FieldIndex(d, parts[0])
	if len(parts) == 1 {
		return append(d, bson.E{Key: parts[0], Value: value}), nil
	}
	if i < 0 {
		i, d = len(d), append(d, bson.E{Key: parts[0], Value: bson.D{}})
	}
	inner, ok := d[i].Value.(bson.D)
	if !ok {
		return nil, mongoerr.New(mongoerr.NotSingleValueField,
			"cannot infer query fields to set, path '%s' is matched twice", path)
	}
	inner, err := setPath(inner, path, parts[1:], value)
	d[i].Value = inner
	return d, err
}
