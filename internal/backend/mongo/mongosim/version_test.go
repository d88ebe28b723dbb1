package mongosim

import (
	"errors"
	"fmt"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func TestOlderVersionsRefuseNewerFeatures(t *testing.T) {
	upsert := func(update bson.D) store.Command {
		return store.Command{Kind: store.Update, Collection: "c", Filter: doc("_id", 1), Update: update, Upsert: true}
	}
	aggregate := func(stage bson.D) store.Command {
		return store.Command{Kind: store.Aggregate, Collection: "c", Pipeline: []bson.D{stage}}
	}
	deep := doc("data", a{doc("$price", 1)})
	for _, c := range []struct {
		since   Version
		code    int32
		command store.Command
	}{
		{V50, mongoerr.DollarPrefixedFieldName, upsert(doc("$setOnInsert", deep))},
		{V50, mongoerr.DollarPrefixedFieldName, upsert(doc("$set", deep))},
		{V50, mongoerr.DollarPrefixedFieldName, upsert(deep)},
		{
			V50, mongoerr.DollarPrefixedFieldName,
			store.Command{Kind: store.Update, Collection: "old", Filter: bson.D{}, Update: doc("$set", deep)},
		},
		{
			V50, mongoerr.DollarPrefixedFieldName,
			store.Command{
				Kind: store.Update, Collection: "old", Filter: bson.D{},
				Update: doc("$set", doc("list.0", doc("$x", 1))),
			},
		},
		{
			V50, mongoerr.DollarPrefixedFieldName,
			store.Command{
				Kind: store.Update, Collection: "old", Filter: bson.D{}, Pipeline: []bson.D{doc("$set", doc("n", 1))},
			},
		},
		{V44, 0, store.Command{Kind: store.Update, Collection: "old", Filter: bson.D{}, Update: doc("$set", doc("n", 1))}},
		{V44, 0, upsert(doc("$set", doc("other", doc("$ref", "c", "$id", 1, "$db", "d"))))},
		{V50, mongoerr.BadValue, store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{doc("$price", 1)}}},
		{V44, 0, store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{deep}}},
		{V50, mongoerr.FailedToParse, upsert(doc("$set", doc("n", 1), "$unset", bson.D{}))},
		{V50, mongoerr.InvalidPipelineOperator, aggregate(doc("$set", doc("x", doc("$getField", "a.b"))))},
		{V60, mongoerr.InvalidPipelineOperator, aggregate(doc("$set", doc("x", doc("$sortArray", doc("input", a{2, 1}, "sortBy", 1)))))},
		{V44, 0, aggregate(doc("$set", doc("x", doc("$literal", doc("$getField", 1)))))},
		{V70, mongoerr.NamespaceExists, store.Command{Kind: store.CreateCollection, Collection: "old"}},
	} {
		for _, version := range Versions {
			s := New(Options{Version: version})
			insert := store.Command{
				Kind: store.Insert, Collection: "old",
				Documents: []bson.D{doc("stored", doc("$by", "an insert"), "list", a{1})},
			}
			run(t, s, insert)
			_, err := s.Run(noon, "db", c.command)
			var serverErr *store.Error
			if errors.As(err, &serverErr); version.Before(c.since) && (serverErr == nil || serverErr.Code != c.code) ||
				!version.Before(c.since) && err != nil {
				t.Errorf("%s: %+v: got %v; it is allowed since %s, and before the code is %d", version, c.command, err, c.since, c.code)
			}
		}
	}
}

// Source: manual, "$expr", "Behavior".
func TestExprComparisonsUseIndexesSinceMongoDB50(t *testing.T) {
	for _, version := range Versions {
		s := New(Options{Version: version})
		run(t, s, store.Command{Kind: store.CreateIndexes, Collection: "c", Indexes: []store.Index{{Keys: doc("n", 1)}}})
		for n := range 10 {
			insert(t, s, doc("n", n))
		}
		for operator, examined := range map[string]int{"$eq": 1, "$lte": 4} {
			if operator == "$lte" && version == V44 {
				examined = 10
			}
			plan, err := s.Explain("db", store.Command{Kind: store.Find, Collection: "c", Filter: doc("$expr", doc(operator, a{"$n", 3}))})
			if err != nil || plan.DocsExamined != examined {
				t.Errorf("%s: %s looks at %d documents (%v), want %d", version, operator, plan.DocsExamined, err, examined)
			}
		}
	}
}

func TestStreamFeaturesDependOnTheVersion(t *testing.T) {
	for _, version := range Versions {
		s := New(Options{Version: version})
		stream, err := s.OpenStream("db", store.Watch{Collection: "c"})
		if err != nil {
			t.Fatal(err)
		}
		insert(t, s, doc("_id", 1))
		event, err := stream.NextEvent()
		if has := !bsonval.IsMissing(bsonval.Get(event, "wallTime")); err != nil || has == version.Before(V60) {
			t.Errorf("%s: got %v, %v", version, event, err)
		}
		for _, request := range []StreamRequest{{Expanded: true}, {FullDocument: "whenAvailable"}, {BeforeChange: "whenAvailable"}} {
			if _, err := s.Stream("db", request); (err != nil) != version.Before(V60) {
				t.Errorf("%s: %+v: got %v", version, request, err)
			}
		}
	}
}

func TestAVersionThatIsNotModelledIsRefused(t *testing.T) {
	_, err := ParseVersion("5")
	if want := `MongoDB "5" is not modelled; the versions are 4.4 5.0 6.0 7.0 8.0`; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if version, err := ParseVersion(""); err != nil || New(Options{Version: version}).Version() != V80 {
		t.Errorf("got %q, %v; want the newest", version, err)
	}
}
