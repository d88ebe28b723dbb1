package mongosim

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Source: manual, "$out", "Replace Existing Collection" and "Index Constraints".
func TestOutReplacesDocumentsAtomicallyAndKeepsIndexes(t *testing.T) {
	set, m := newThreeMemberSet(t)
	insert(t, m[0], doc("_id", 1, "x", 1), doc("_id", 2, "x", 1))
	options := doc("changeStreamPreAndPostImages", doc("enabled", true))
	if err := m[0].CreateWith(Caller{Now: noon}, "db", "old", options); err != nil {
		t.Fatal(err)
	}
	unique := createIndexes(store.Index{Name: "x", Keys: doc("x", 1), Unique: true})
	unique.Collection = "old"
	run(t, m[0], unique)
	run(t, m[0], store.Command{Kind: store.Insert, Collection: "old", Documents: []bson.D{doc("_id", 9)}})
	set.ReplicateAll(noon)
	insert(t, m[0], doc("_id", 3, "x", 1)) // not yet majority-committed
	for _, row := range []struct {
		limit int
		code  int32
		want  bson.D
	}{{2, mongoerr.DuplicateKey, doc("_id", 9)}, {1, 0, doc("_id", 1, "x", 1)}} {
		pipeline := stages(doc("$sort", doc("_id", 1)), doc("$limit", row.limit), doc("$out", "old"))
		if _, err := m[0].Aggregate(
			Caller{Now: noon, Majority: true}, "db", Aggregation{Collection: "c", Pipeline: pipeline},
		); code(err) != row.code {
			t.Errorf("%d documents: %v", row.limit, err)
		}
		set.ReplicateAll(noon)
		for _, s := range m {
			same(t, s.Documents("db", "old"), []bson.D{row.want})
			if old := s.catalog.lookup("db", "old"); len(old.indexes) != 2 || !old.indexes[1].unique() ||
				!old.settings.recordPreImages || len(s.catalog.collections("db")) != 2 {
				t.Errorf("%d documents: other indexes, settings or collections", row.limit)
			}
		}
	}
}

// Source: manual, "$merge".
func TestMergeByID(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "x", 1))
	run(t, s, store.Command{Kind: store.Insert, Collection: "into", Documents: []bson.D{doc("_id", 1, "y", 1)}})
	for _, row := range []struct {
		name  string
		value any
		code  int32
	}{
		{"on", "_id", 0}, {"on", a{"_id"}, 0}, {"on", a{"x"}, mongoerr.NotImplemented},
		{"let", doc("v", 1), mongoerr.NotImplemented}, {"lte", 1, 40415},
	} {
		if _, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
			Collection: "c", Pipeline: stages(doc("$merge", doc("into", "into", row.name, row.value))),
		}); code(err) != row.code {
			t.Errorf("%s: %v: %v", row.name, row.value, err)
		}
	}
	same(t, s.Documents("db", "into"), []bson.D{doc("_id", 1, "y", 1, "x", 1)})
	for _, row := range []struct {
		matched, unmatched string
		code               int32
	}{
		{"replace", "fail", 0}, {"merge", "discard", 0}, {"keepExisting", "insert", 0}, {"fail", "insert", mongoerr.DuplicateKey},
		{"keep", "insert", mongoerr.BadValue}, {"merge", "", mongoerr.BadValue}, {"keepExisting", "discard", 51181},
		{"fail", "fail", 51181},
	} {
		stage := doc("$merge", doc("into", "into", "whenMatched", row.matched, "whenNotMatched", row.unmatched))
		if _, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "c", Pipeline: stages(stage)}); code(err) != row.code {
			t.Errorf("%s and %s: %v", row.matched, row.unmatched, err)
		}
	}
}
