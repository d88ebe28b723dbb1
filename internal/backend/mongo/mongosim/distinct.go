package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// Distinct returns the sorted, distinct values of a field in the matching documents. An array
// contributes its elements. Source: manual, "distinct".
func (s *Server) Distinct(caller Caller, database, field string, request *Request) (values bson.A, err error) {
	request.Kind = store.Find
	err = s.runAs(caller, false, func() error {
		request.Collation = s.effectiveCollation(database, request.Collection, request.Collation)
		found, err := s.find(database, request)
		if err != nil {
			return err
		}
		rules, err := bsonval.ParseCollation(request.Collation)
		values = distinct(found.Documents, bsonval.SplitPath(field), rules)
		return err
	})
	return values, err
}

func distinct(documents []bson.D, path []string, rules *bsonval.Collation) bson.A {
	type value struct {
		key   string
		value any
	}
	found, seen := []value{}, map[string]bool{}
	add := func(v any) {
		folded := v
		if rules != nil {
			folded = rules.Fold(v)
		}
		if key := bsonval.KeyOf(folded); !seen[key] {
			seen[key], found = true, append(found, value{key, v})
		}
	}
	for _, d := range documents {
		bsonval.VisitPath(d, path, add)
	}
	slices.SortFunc(found, func(x, y value) int { return strings.Compare(x.key, y.key) })
	values := make(bson.A, len(found))
	for i := range found {
		values[i] = found[i].value
	}
	return values
}
