package mongosim

import (
	"math"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Source of each row: manual, the page on the operator.
func TestOperatorsOnTextArraysAndNumbers(t *testing.T) {
	id := bson.ObjectID{1, 2}
	for _, row := range []struct {
		expression any
		want       any
	}{
		{doc("$split", a{"a-b-c", "-"}), a{"a", "b", "c"}},
		{doc("$strLenCP", "Jalapeño"), 8},
		{doc("$strLenBytes", "Jalapeño"), 9},
		{doc("$substrCP", a{"Jalapeño", 6, 9}), "ño"},
		{doc("$substrBytes", a{"Jalapeño", 0, 3}), "Jal"},
		{doc("$substr", a{20250102, 4, -1}), "0102"},
		{doc("$strcasecmp", a{"13q1", "13Q4"}), -1},
		{doc("$indexOfCP", a{"cafétéria", "é", 4}), 5},
		{doc("$indexOfBytes", a{"cafétéria", "t"}), 5},
		{doc("$indexOfBytes", a{"vanilla", "ll", 0, 5}), -1},
		{doc("$trim", doc("input", " \n good  bye \t\n")), "good  bye"},
		{doc("$ltrim", doc("input", "ggggoodbyeeee", "chars", "ge")), "oodbyeeee"},
		{doc("$rtrim", doc("input", "ggggoodbyeeee", "chars", "ge")), "ggggoodby"},
		{doc("$replaceOne", doc("input", "blue paint, blue", "find", "blue", "replacement", "red")), "red paint, blue"},
		{doc("$replaceAll", doc("input", "blue paint, blue", "find", "blue", "replacement", "red")), "red paint, red"},
		{doc("$replaceAll", doc("input", nil, "find", "blue", "replacement", "red")), nil},
		{doc("$regexMatch", doc("input", "Bread and Butter", "regex", "butter", "options", "i")), true},
		{doc("$regexMatch", doc("input", "Bread", "regex", bson.Regex{Pattern: "butter"})), false},

		{doc("$slice", a{a{1, 2, 3}, 1, 1}), a{2}},
		{doc("$slice", a{a{1, 2, 3}, -2}), a{2, 3}},
		{doc("$slice", a{a{1, 2, 3}, 15, 2}), a{}},
		{doc("$slice", a{a{1, 2, 3}, -15, 2}), a{1, 2}},
		{doc("$range", a{0, 10, 3}), a{0, 3, 6, 9}},
		{doc("$range", a{0, 5, -1}), a{}},
		{doc("$reverseArray", a{a{1, 2, 3}}), a{3, 2, 1}},
		{doc("$objectToArray", doc("length", 25, "uom", "cm")), a{doc("k", "length", "v", 25), doc("k", "uom", "v", "cm")}},
		{doc("$arrayToObject", a{a{a{"item", "abc123"}, a{"qty", 25}}}), doc("item", "abc123", "qty", 25)},
		{doc("$arrayToObject", a{a{doc("k", "item", "v", 1), doc("k", "item", "v", 2)}}), doc("item", 2)},
		{doc("$indexOfArray", a{a{"a", "b", "c"}, "b"}), 1},
		{doc("$indexOfArray", a{a{"a", "b", "c"}, "b", 2}), -1},
		{doc("$setUnion", a{a{"b", "a"}, a{"b", "c"}}), a{"a", "b", "c"}},
		{doc("$setIntersection", a{a{"b", "a"}, a{"b", "c"}}), a{"b"}},
		{doc("$setDifference", a{a{"b", "a", "a"}, a{"b"}}), a{"a"}},
		{doc("$setEquals", a{a{"a", "b", "a"}, a{"b", "a"}}), true},
		{doc("$setIsSubset", a{a{"a"}, a{"b", "a"}}), true},
		{doc("$anyElementTrue", a{a{false, 1}}), true},
		{doc("$anyElementTrue", a{a{}}), false},
		{doc("$allElementsTrue", a{a{}}), true},
		{doc("$allElementsTrue", a{a{1, nil}}), false},
		{doc("$reduce", doc("input", a{"a", "b"}, "initialValue", "", "in", doc("$concat", a{"$$value", "$$this"}))), "ab"},
		{doc("$reduce", doc("input", nil, "initialValue", 0, "in", 1)), nil},
		{doc("$sortArray", doc("input", a{3, 1, 2}, "sortBy", -1)), a{3, 2, 1}},
		{doc("$sortArray", doc("input", a{doc("n", 2), doc("n", 1)}, "sortBy", doc("n", 1))), a{doc("n", 1), doc("n", 2)}},
		{doc("$zip", doc("inputs", a{a{1, 2}, a{"a", "b", "c"}})), a{a{1, "a"}, a{2, "b"}}},

		{doc("$sum", a{a{1, 2.5, "x"}}), 3.5},
		{doc("$sum", a{1, 2}), 3},
		{doc("$avg", a{a{1, 2}}), 1.5},
		{doc("$avg", a{a{}}), nil},
		{doc("$round", a{19.25, 1}), 19.2},
		{doc("$round", a{28.73, 1}), 28.7},
		{doc("$round", a{2.5}), 2.0},
		{doc("$round", a{1234, -2}), 1200},
		{doc("$round", a{-1250, -2}), -1200},
		{doc("$trunc", a{19.25, 1}), 19.2},
		{doc("$trunc", a{-34.32, 0}), -34.0},
		{doc("$trunc", 7.8), 7.0},
		{doc("$sqrt", 25), 5.0},
		{doc("$pow", a{5, 2}), 25},
		{doc("$pow", a{2, 40}), int64(1 << 40)},
		{doc("$pow", a{5, -2}), 0.04},
		{doc("$toObjectId", id.Hex()), id},
		{doc("$toString", 1234567.0), "1234567"},
		{doc("$toString", 1e15+0.5), "1000000000000000.5"},
		{doc("$toString", -2.5e16), "-2.5e+16"},
		{doc("$toString", 0.0001), "0.0001"},
		{doc("$toString", 0.00001), "1e-05"},
		{doc("$toString", math.Copysign(0, -1)), "-0"},
		{doc("$toString", math.Inf(-1)), "-Infinity"},
		{doc("$toString", math.NaN()), "NaN"},
		{doc("$convert", doc("input", "12", "to", "int")), 12},
		{doc("$convert", doc("input", "x", "to", 16, "onError", "no")), "no"},
		{doc("$convert", doc("input", nil, "to", "int", "onNull", 0)), 0},
	} {
		got, err := evaluateOnServer(t, row.expression)
		if want := canonical(t, row.want); err != nil || !bsonval.Identical(canonical(t, got), want) {
			t.Errorf("%s: got %s, %v; want %s", bsonval.Format(canonical(t, row.expression)), bsonval.Format(got), err,
				bsonval.Format(want))
		}
	}
}

// Source of the codes: src/mongo/db/pipeline/expression.cpp.
func TestOperatorsRejectInvalidArguments(t *testing.T) {
	for _, row := range []struct {
		expression bson.D
		code       int32
	}{
		{doc("$split", a{1, "x"}), 40085}, {doc("$split", a{"x", ""}), 40087}, {doc("$strLenCP", nil), 34471},
		{doc("$substrBytes", a{"é", 1, 1}), 28656}, {doc("$substrBytes", a{"é", 0, 1}), 28657}, {doc("$substrCP", a{"x", -1, 1}), 34455},
		{doc("$trim", doc("input", 1)), 50699}, {doc("$trim", doc("chars", "x")), 50695},
		{doc("$replaceOne", doc("input", 1, "find", "a", "replacement", "b")), 51746},
		{doc("$regexMatch", doc("input", 1, "regex", "a")), 51104}, {doc("$slice", a{1, 1}), 28724}, {doc("$slice", a{a{}, 1, 0}), 28729},
		{doc("$range", a{0, 5, 0}), 34449}, {doc("$objectToArray", 1), 40390}, {doc("$arrayToObject", a{a{1}}), 40398},
		{doc("$setUnion", a{1}), 17043},
		{doc("$reduce", doc("input", a{}, "in", 1)), 40078}, {doc("$reduce", doc("input", 1, "initialValue", 1, "in", 1)), 40080},
		{doc("$sortArray", doc("input", a{}, "sortBy", 2)), mongoerr.BadValue}, {doc("$round", a{1.5, 101}), 51083},
		{doc("$sqrt", -1), 28714},
		{doc("$pow", a{0, -1}), 28764}, {doc("$pow", a{2, 0.5}), mongoerr.NotImplemented},
		{doc("$toObjectId", "x"), mongoerr.ConversionFailure},
		{doc("$convert", doc("input", 1, "to", "decimal")), mongoerr.NotImplemented},
	} {
		if got, err := evaluateOnServer(t, row.expression); !store.HasCode(err, row.code) {
			t.Errorf("%s: got %v, %v; want code %d", bsonval.Format(canonical(t, row.expression)), got, err, row.code)
		}
	}
}

// Source: manual, "$bucket"; codes from src/mongo/db/pipeline/document_source_bucket.cpp.
func TestBucketsGroupByRange(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "born", 1842), doc("_id", 2, "born", 1850), doc("_id", 3, "born", 1849), doc("_id", 4, "born", 1900))
	bucket := doc("groupBy", "$born", "boundaries", a{1840, 1850, 1860}, "default", "other")
	found, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "c", Pipeline: stages(doc("$bucket", bucket))})
	if err != nil {
		t.Fatal(err)
	}
	same(t, found, []bson.D{doc("_id", 1840, "count", 2), doc("_id", 1850, "count", 1), doc("_id", "other", "count", 1)})
	for code, options := range map[int32]bson.D{
		40194: doc("groupBy", "$born", "boundaries", a{2, 1}), 40192: doc("groupBy", "$born", "boundaries", a{2}),
		40199: doc("groupBy", "$born", "boundaries", a{1, 3}, "default", 2), 40197: doc("by", 1),
	} {
		if _, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
			Collection: "c", Pipeline: stages(doc("$bucket", options)),
		}); !store.HasCode(err, code) {
			t.Errorf("%s: %v", bsonval.Format(canonical(t, options)), err)
		}
	}
}

// Sources: manual, "$slice (projection)", "$elemMatch (projection)" and "$ (projection)".
func TestAProjectionShortensArrays(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "born", 1842, "n", a{1, 2, 3}), doc("_id", 2, "n", "x"))
	for name, row := range map[string]struct {
		projection bson.D
		want       bson.D
	}{
		"the last":      {doc("n", doc("$slice", -1)), doc("_id", 1, "born", 1842, "n", a{3})},
		"from the 2nd":  {doc("n", doc("$slice", a{1, 1}), "born", 0), doc("_id", 1, "n", a{2})},
		"an element":    {doc("n", doc("$elemMatch", doc("$gt", 1)), "born", 1), doc("_id", 1, "born", 1842, "n", a{2})},
		"no element":    {doc("n", doc("$elemMatch", doc("$gt", 3))), doc("_id", 1)},
		"the match":     {doc("n.$", 1), doc("_id", 1, "n", a{3})},
		"match, others": {doc("n.$", 1, "born", 1), doc("_id", 1, "born", 1842, "n", a{3})},
	} {
		found := run(t, s, store.Command{
			Kind: store.Find, Collection: "c", Filter: doc("_id", 1, "n", 3), Projection: row.projection,
		}).Documents
		if !bsonval.IdenticalDocuments(found[0], canonical(t, row.want).(bson.D)) {
			t.Errorf("%s: got %s", name, bsonval.Format(found[0]))
		}
	}
	text := run(t, s, store.Command{Kind: store.Find, Collection: "c", Filter: doc("_id", 2), Projection: doc("n", doc("$slice", 1))})
	same(t, text.Documents, []bson.D{doc("_id", 2, "n", "x")})
	fail(t, s, 51246, store.Command{Kind: store.Find, Collection: "c", Filter: doc("_id", 1), Projection: doc("n.$", 1)})
	fail(t, s, mongoerr.NotImplemented, store.Command{Kind: store.Find, Collection: "c", Projection: doc("a.b", doc("$slice", 1))})
}
