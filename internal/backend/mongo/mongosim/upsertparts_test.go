package mongosim

import (
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// TestRacingUpsertsBehaveAsOnAServer lets another client do the same upsert between the search and
// the insertion of the first.
func TestRacingUpsertsBehaveAsOnAServer(t *testing.T) {
	for name, row := range map[string]struct {
		filter    bson.D
		unique    bson.D // an index
		multi     bool
		documents int
		duplicate bool
	}{
		"no index":              {filter: bson.D{{Key: "user", Value: "x"}}, documents: 2},
		"an index on the field": {filter: bson.D{{Key: "user", Value: "x"}}, unique: bson.D{{Key: "user", Value: 1}}, documents: 1},
		"an index on both": {
			filter: bson.D{{Key: "user", Value: "x"}, {Key: "day", Value: 1}},
			unique: bson.D{{Key: "day", Value: 1}, {Key: "user", Value: 1}}, documents: 1,
		},
		"the _id":                  {filter: bson.D{{Key: "_id", Value: "x"}}, documents: 1},
		"the _id in a list of one": {filter: bson.D{{Key: "_id", Value: bson.D{{Key: "$in", Value: bson.A{"x"}}}}}, documents: 1},
		"more than the _id":        {filter: bson.D{{Key: "_id", Value: "x"}, {Key: "kind", Value: "k"}}, documents: 1, duplicate: true},
		"not only equalities": {
			filter: bson.D{{Key: "_id", Value: "x"}, {Key: "n", Value: bson.D{{Key: "$lt", Value: 9}}}}, documents: 1,
			duplicate: true,
		},
		"updateMany is not run again": {filter: bson.D{{Key: "_id", Value: "x"}}, multi: true, documents: 1, duplicate: true},
	} {
		for _, kind := range []store.Kind{store.Update, store.FindAndModify} {
			if row.multi && kind == store.FindAndModify {
				continue
			}
			t.Run(name+", "+string(kind), func(t *testing.T) {
				s := New(Options{})
				if row.unique != nil {
					index := store.Index{Name: "only", Keys: row.unique, Unique: true}
					if _, err := s.Run(noon, "db", store.Command{
						Kind: store.CreateIndexes, Collection: "c", Indexes: []store.Index{index},
					}); err != nil {
						t.Fatal(err)
					}
				}
				upsert := func(part Part) error {
					_, err := s.Execute(Caller{Now: noon, Part: part}, "db", &Request{Command: store.Command{
						Kind: kind, Collection: "c", Filter: row.filter,
						Update: bson.D{{Key: "$inc", Value: bson.D{{Key: "n", Value: int32(1)}}}}, Upsert: true,
						Multi: row.multi,
					}})
					return err
				}
				if err := upsert(Search); !errors.Is(err, ErrNothingFound) {
					t.Fatalf("the search: %v", err)
				}
				if err := upsert(Whole); err != nil {
					t.Fatal(err)
				}
				if err := upsert(Insertion); store.IsDuplicateKey(err) != row.duplicate || err != nil && !row.duplicate {
					t.Errorf("the insertion: %v", err)
				}
				reply, err := s.Run(noon, "db", store.Command{Kind: store.Find, Collection: "c"})
				if err != nil || len(reply.Documents) != row.documents {
					t.Fatalf("%v, %v; want %d", reply.Documents, err, row.documents)
				}
				counted := int32(1)
				if row.documents == 1 && !row.duplicate {
					counted = 2
				}
				if n := bsonval.Get(reply.Documents[0], "n"); n != counted {
					t.Errorf("n is %v, want %d", n, counted)
				}
				if err := upsert(Search); err != nil {
					t.Errorf("a search that finds something: %v", err)
				}
			})
		}
	}
}
