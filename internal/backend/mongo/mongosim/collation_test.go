package mongosim

import (
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func collationOf(strength int) bson.D { return doc("locale", "en", "strength", strength) }

func execute(t *testing.T, s *Server, request Request) Outcome {
	t.Helper()
	request.Collection = "c"
	outcome, err := s.Execute(Caller{Now: noon}, "db", &request)
	if err != nil {
		t.Fatalf("%s: %v", request.Kind, err)
	}
	return outcome
}

// Source: manual, "Collation Document", strength: level 1 compares base letters, level 2 accents,
// too, and level 3 case.
func TestCollationStrengthDecidesTextComparison(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "n", "cafe"), doc("_id", 2, "n", "Café"), doc("_id", 3, "n", "CAFE"),
		doc("_id", 4, "n", "zoo", "tags", a{"B", "x"}),
		doc("_id", 5, "n", 7), doc("_id", 6, "n", doc("in", "Bar")))
	for name, row := range map[string]struct {
		filter   bson.D
		strength int
		want     a
	}{
		"letters":        {doc("n", "CAFÉ"), 1, a{1, 2, 3}},
		"accents":        {doc("n", "cafe"), 2, a{1, 3}},
		"case":           {doc("n", "cafe"), 3, a{1}},
		"in":             {doc("n", doc("$in", a{"ZOO", "café"})), 2, a{2, 4}},
		"not":            {doc("n", doc("$not", doc("$eq", "cafe"))), 1, a{4, 5, 6}},
		"not equal":      {doc("n", doc("$ne", "cafe")), 2, a{2, 4, 5, 6}},
		"or":             {doc("$or", a{doc("n", "ZOO"), doc("n", 7)}), 2, a{4, 5}},
		"nor":            {doc("$nor", a{doc("n", "ZOO"), doc("n", "cafe")}), 1, a{5, 6}},
		"and":            {doc("$and", a{doc("n", "ZOO"), doc("tags", "b")}), 2, a{4}},
		"range":          {doc("n", doc("$gt", "CAFZ")), 2, a{4}},
		"inside":         {doc("n", doc("in", "bar")), 2, a{6}},
		"element":        {doc("tags", doc("$elemMatch", doc("$eq", "X"))), 2, a{4}},
		"expression":     {doc("n", doc("$regex", "^caf")), 1, a{1}}, // a regex ignores the collation
		"without text":   {doc("$expr", doc("$eq", a{"$n", 7})), 1, a{5}},
		"other type":     {doc("n", doc("$type", "object")), 1, a{6}},
		"simple, if not": {doc("n", "cafe"), 0, a{1}},
	} {
		rules := collationOf(row.strength)
		if row.strength == 0 {
			rules = doc("locale", "simple")
		}
		found := execute(t, s, Request{Command: store.Command{Kind: store.Find, Filter: row.filter, Sort: doc("_id", 1)}, Collation: rules})
		t.Run(name, func(t *testing.T) { same(t, ids(found.Documents), row.want) })
	}
}

// Source: manual, "Collation", "Operations that Support Collation".
func TestEveryOperationTakesACollation(t *testing.T) {
	s := New(Options{})
	insert(
		t, s, doc("_id", 1, "n", "b"), doc("_id", 2, "n", "C"), doc("_id", 3, "n", "a"), doc("_id", 4, "n", "B"),
		doc("_id", 5, "n", "a10"), doc("_id", 6, "n", "a9"),
	)
	rules := collationOf(2)
	sorted := execute(t, s, Request{Command: store.Command{Kind: store.Find, Sort: doc("n", 1, "_id", 1)}, Collation: rules})
	same(t, ids(sorted.Documents), a{3, 5, 6, 1, 4, 2})
	numbers := execute(t, s, Request{
		Command:   store.Command{Kind: store.Find, Sort: doc("n", -1), Limit: 5},
		Collation: doc("locale", "en", "numericOrdering", true),
	})
	same(t, ids(numbers.Documents), a{2, 4, 1, 5, 6})
	first := execute(t, s, Request{Command: store.Command{Kind: store.Find, Sort: doc("n", -1), Limit: 1}, Collation: rules})
	same(t, ids(first.Documents), a{2})

	values, err := s.Distinct(Caller{Now: noon}, "db", "n", &Request{Command: store.Command{Collection: "c"}, Collation: rules})
	if err != nil {
		t.Fatal(err)
	}
	same(t, values, a{"a", "a10", "a9", "b", "C"})
	groups, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "c", Collation: rules, Pipeline: stages(
		doc("$skip", 0), doc("$match", doc("n", doc("$in", a{"B", "c"}))), doc("$sort", doc("n", -1, "_id", 1)),
		doc("$group", doc("_id", "$n", "k", doc("$sum", 1))))})
	if err != nil {
		t.Fatal(err)
	}
	same(t, groups, []bson.D{doc("_id", "C", "k", 1), doc("_id", "b", "k", 2)})

	if n := execute(t, s, Request{
		Command:   store.Command{Kind: store.Update, Filter: doc("n", "B"), Update: doc("$set", doc("u", 1)), Multi: true},
		Collation: rules,
	}).Modified; n != 2 {
		t.Errorf("%d documents were updated", n)
	}
	if d := execute(t, s, Request{
		Command:   store.Command{Kind: store.FindAndModify, Filter: doc("n", "c"), Update: doc("$set", doc("u", 2))},
		Collation: rules,
	}).Document; bsonval.Compare(bsonval.Get(d, "_id"), int32(2)) != 0 {
		t.Errorf("found %v", d)
	}
	if n := execute(t, s, Request{
		Command: store.Command{Kind: store.Delete, Filter: doc("n", "A"), Multi: true}, Collation: rules,
	}).Matched; n != 1 {
		t.Errorf("%d documents were deleted", n)
	}
}

// Source: manual, "createIndexes", collation; src/mongo/db/storage/duplicate_key_error_info.cpp.
func TestUniqueIndexUsesItsCollation(t *testing.T) {
	s := New(Options{})
	unique := store.Index{Name: "n", Keys: doc("n", 1), Unique: true, Options: doc("collation", collationOf(2))}
	for range 2 { // creating it again succeeds
		run(t, s, store.Command{Kind: store.CreateIndexes, Collection: "c", Indexes: []store.Index{unique}})
	}
	insert(t, s, doc("_id", 1, "n", "Ann"), doc("_id", 2, "n", "Änn"))
	err := fail(t, s, mongoerr.DuplicateKey, store.Command{
		Kind: store.Insert, Collection: "c", Documents: []bson.D{doc("_id", 3, "n", "ANN")},
	})
	if !strings.Contains(err.Message, `index: n collation: { locale: "en"`) || !strings.Contains(err.Message, `dup key: { n: "0x`) {
		t.Errorf("got %s", err.Message)
	}
	fail(t, s, mongoerr.DuplicateKey, store.Command{
		Kind: store.Update, Collection: "c", Filter: doc("_id", 2), Update: doc("$set", doc("n", "ann")),
	})
	for i := range 20 { // so that an index would be used if it could
		insert(t, s, doc("n", i))
	}
	same(t, ids(find(t, s, doc("n", "Ann"))), a{1})
	same(t, ids(find(t, s, doc("n", "ann"))), a{})
	simple := unique
	simple.Options = nil
	fail(t, s, mongoerr.IndexKeySpecsConflict, store.Command{Kind: store.CreateIndexes, Collection: "c", Indexes: []store.Index{simple}})
	listed := run(t, s, store.Command{Kind: store.ListIndexes, Collection: "c"}).Documents[1]
	same(t, bsonval.Get(listed, "collation"), doc("locale", "en", "caseLevel", false, "caseFirst", "off", "strength", 2,
		"numericOrdering", false,
		"alternate", "non-ignorable", "maxVariable", "punct", "normalization", false, "backwards", false, "version", "57.1"))
}

// Source: manual, "create", collation.
func TestOperationsInheritTheCollectionCollation(t *testing.T) {
	s := New(Options{})
	if err := create(s, "c", "collation", collationOf(2), "capped", true, "size", 4096); err != nil {
		t.Fatal(err)
	}
	run(t, s, store.Command{
		Kind: store.CreateIndexes, Collection: "c",
		Indexes: []store.Index{{Name: "n", Keys: doc("n", 1), Unique: true}},
	})
	insert(t, s, doc("_id", 1, "n", "Ann"), doc("_id", 2, "n", "Bob"))
	fail(t, s, mongoerr.DuplicateKey, store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{doc("_id", 3, "n", "ANN")}})
	same(t, ids(find(t, s, doc("n", "ann"))), a{1})
	simple := execute(t, s, Request{Command: store.Command{Kind: store.Find, Filter: doc("n", "ann")}, Collation: doc("locale", "simple")})
	same(t, ids(simple.Documents), a{})
	found, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "c", Pipeline: stages(doc("$match", doc("n", "BOB")))})
	if err != nil {
		t.Fatal(err)
	}
	same(t, ids(found), a{2})
	values, err := s.Distinct(Caller{Now: noon}, "db", "n", &Request{Command: store.Command{Collection: "c", Filter: doc("n", "bob")}})
	if err != nil {
		t.Fatal(err)
	}
	same(t, values, a{"Bob"})
	tail, err := s.Tail(Caller{Now: noon}, "db", &Request{Command: store.Command{Collection: "c", Filter: doc("n", "BOB")}})
	if err != nil {
		t.Fatal(err)
	}
	if d, err := tail.NextEvent(); err != nil || bsonval.Compare(bsonval.Get(d, "_id"), int32(2)) != 0 {
		t.Errorf("a tailable cursor found %v, %v", d, err)
	}
	if n := run(t, s, store.Command{
		Kind: store.Update, Collection: "c", Filter: doc("n", "bob"), Update: doc("$set", doc("m", 1)),
	}).Matched; n != 1 {
		t.Errorf("%d documents were updated", n)
	}
	fail(t, s, mongoerr.NotImplemented, store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{doc("_id", "text")}})
}

func TestACollationThatIsNotModelledIsRefused(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "n", a{"x"}))
	for name, row := range map[string]struct {
		request Request
		code    int32
	}{
		"strength 4":      {Request{Collation: collationOf(4)}, mongoerr.NotImplemented},
		"strength 6":      {Request{Collation: collationOf(6)}, mongoerr.BadValue},
		"case level":      {Request{Collation: doc("locale", "en", "caseLevel", true)}, mongoerr.NotImplemented},
		"own rules":       {Request{Collation: doc("locale", "da")}, mongoerr.NotImplemented},
		"no language":     {Request{Collation: doc("locale", "en-US-")}, mongoerr.BadValue},
		"no locale":       {Request{Collation: doc("strength", 1)}, 40414},
		"unknown field":   {Request{Collation: doc("locale", "en", "level", 1)}, 40415},
		"simple and more": {Request{Collation: doc("locale", "simple", "strength", 1)}, mongoerr.BadValue},
		"expression": {
			Request{Command: store.Command{Filter: doc("$expr", doc("$eq", a{"$n", "x"}))}, Collation: collationOf(1)},
			mongoerr.NotImplemented,
		},
		"pull": {
			Request{
				Command:   store.Command{Kind: store.Update, Update: doc("$pull", doc("n", "X"))},
				Collation: collationOf(1),
			},
			mongoerr.NotImplemented,
		},
		"positional": {Request{Command: store.Command{Kind: store.Update, Filter: doc("n", "X"), Update: doc("$set", doc("n.$", "y"))},
			Collation: collationOf(1)}, mongoerr.NotImplemented},
	} {
		row.request.Collection = "c"
		if row.request.Kind == "" {
			row.request.Kind = store.Find
		}
		if _, err := s.Execute(Caller{Now: noon}, "db", &row.request); !store.HasCode(err, row.code) {
			t.Errorf("%s: got %v, want code %d", name, err, row.code)
		}
	}
	for _, stage := range []bson.D{
		doc("$lookup", doc()), doc("$facet", doc("f", a{doc("$lookup", doc())})),
		doc("$set", doc("a", doc("$eq", a{"$n", "x"}))),
		doc("$match", doc("$expr", doc("$gt", a{"$n", "$m"}))),
	} {
		if _, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
			Collection: "c", Collation: collationOf(1), Pipeline: stages(stage),
		}); !store.HasCode(err, mongoerr.NotImplemented) {
			t.Errorf("%v: %v", stage, err)
		}
	}
}
