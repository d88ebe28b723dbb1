package mongosim

import (
	"reflect"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// similarDocuments have identical or nearly identical shapes.
var similarDocuments = []bson.D{
	{},
	{{Key: "a", Value: "one"}},
	{{Key: "a", Value: nil}},
	{{Key: "a", Value: 7}},
	{{Key: "a", Value: time.UnixMilli(5)}},
	{{Key: "a", Value: "$b"}},
	{{Key: "a", Value: "$c"}},
	{{Key: "a", Value: "$$NOW"}},
	{{Key: "b", Value: "one"}},
	{{Key: "a.b", Value: "one"}},
	{{Key: "a", Value: bson.D{}}},
	{{Key: "a", Value: bson.D{{Key: "b", Value: "one"}}}},
	{{Key: "a", Value: bson.D{{Key: "b", Value: "two"}}}},
	{{Key: "a", Value: bson.A{"one", 2}}},
	{{Key: "a", Value: bson.A{"two", nil}}},
	{{Key: "a", Value: bson.A(nil)}},
	{{Key: "a", Value: bson.Regex{Pattern: "o"}}},
	{{Key: "a", Value: "one"}, {Key: "b", Value: "two"}},
	{{Key: "b", Value: "one"}, {Key: "a", Value: "two"}},
}

var similarFilters = []bson.D{
	{{Key: "a", Value: bson.D{{Key: "$eq", Value: 1}}}},
	{{Key: "a", Value: bson.D{{Key: "$gt", Value: 1}}}},
	{{Key: "a", Value: bson.D{{Key: "$gt", Value: "one"}, {Key: "$lte", Value: "two"}}}},
	{{Key: "a", Value: bson.D{{Key: "$lt", Value: "one"}, {Key: "$gte", Value: "two"}}}},
	{{Key: "a", Value: bson.D{{Key: "$ne", Value: 1}}}},
	{{Key: "a", Value: bson.D{{Key: "$exists", Value: true}}}},
	{{Key: "a", Value: bson.D{{Key: "$exists", Value: false}}}},
	{{Key: "a", Value: bson.D{{Key: "$in", Value: bson.A{1, 2}}}}},
	{{Key: "a", Value: bson.D{{Key: "$in", Value: bson.A{"one"}}}}},
	{{Key: "a", Value: bson.D{{Key: "$in", Value: bson.A{bson.Regex{Pattern: "o"}}}}}},
	{{Key: "a", Value: bson.D{{Key: "$nin", Value: bson.A{1}}}}},
	{{Key: "$and", Value: bson.A{bson.D{{Key: "a", Value: 1}}, bson.D{{Key: "b", Value: 1}}}}},
	{{Key: "$or", Value: bson.A{bson.D{{Key: "a", Value: 1}}, bson.D{{Key: "b", Value: 1}}}}},
	{{Key: "$or", Value: bson.A{bson.D{{Key: "a", Value: "x"}}, bson.D{{Key: "b", Value: nil}}}}},
	{{Key: "$or", Value: bson.A{bson.D{{Key: "a", Value: "x"}}}}},
	{{Key: "$expr", Value: bson.D{{Key: "$lte", Value: bson.A{"$a", "$$NOW"}}}}},
	{{Key: "$expr", Value: bson.D{{Key: "$lte", Value: bson.A{"$a", 7}}}}},
	{{Key: "$expr", Value: bson.D{{Key: "$lte", Value: bson.A{"$b", 8}}}}},
	{{Key: "$expr", Value: bson.D{{Key: "$gte", Value: bson.A{"$b", 8}}}}},
	{{Key: "$comment", Value: "one"}},
}

var similarValues = []any{
	bson.D{{Key: "$literal", Value: "$a"}}, bson.D{{Key: "$literal", Value: bson.D{{Key: "b", Value: 3}}}},
	bson.D{{Key: "$add", Value: bson.A{"$a", 1}}}, bson.D{{Key: "$add", Value: bson.A{"$a", 2, 3}}}, bson.D{{Key: "$add", Value: "$a"}},
	bson.D{{Key: "$cond", Value: bson.A{true, "one", "two"}}}, bson.D{{Key: "$cond", Value: bson.A{false, "$a", "two"}}},
	bson.D{{Key: "$switch", Value: bson.A{true, "one", "two"}}},
}

// TestReusedCompilationEqualsFreshCompilation prepares every document after every other.
func TestReusedCompilationEqualsFreshCompilation(t *testing.T) {
	filters := append(append([]bson.D{}, similarDocuments...), similarFilters...)
	reused := everyPair(
		t, filters, func(p *prepared, d bson.D) (any, error) { return p.compileFilter(d) },
		func(p *prepared) any { return first(p.filter) },
	)
	if reused < len(filters) {
		t.Errorf("filters: %d of the conditions were used again", reused)
	}
	var changes []bson.D
	for _, d := range similarDocuments {
		changes = append(changes, bson.D{{Key: "$set", Value: d}})
	}
	for _, v := range similarValues {
		changes = append(changes, bson.D{{Key: "$set", Value: bson.D{{Key: "a", Value: v}}}})
	}
	changes = append(changes, bson.D{{Key: "$unset", Value: "a"}}, bson.D{{Key: "$unset", Value: "b"}})
	reused = everyPair(t, changes, func(p *prepared, d bson.D) (any, error) {
		u, err := p.compileUpdatePipeline([]bson.D{d})
		if err != nil {
			return nil, err
		}
		return u.(updates.Pipeline)[0].Set, nil
	}, func(p *prepared) any { return first(p.pipeline) })
	if reused < len(changes) {
		t.Errorf("pipelines: %d were used again", reused)
	}
}

// clearSources clears the input that each expression was last bound to, which does not affect its
// behaviour.
func clearSources(compiled any) {
	switch c := compiled.(type) {
	case []matcher.Node:
		for i := range c {
			clearSources(c[i].Expr)
		}
	case []agg.Addition:
		for i := range c {
			clearSources(c[i].Value)
		}
	case *expr.Expression:
		for i := 0; c != nil && i < len(c.Args); i++ {
			clearSources(&c.Args[i])
		}
		if c != nil {
			c.Given = nil
		}
	}
}

func first[T any](list []T) any {
	if len(list) == 0 {
		return nil
	}
	return &list[0]
}

// everyPair compiles each document fresh and after every other one, and counts the cache hits.
func everyPair(t *testing.T, documents []bson.D, compile func(*prepared, bson.D) (any, error), identity func(*prepared) any) (reused int) {
	t.Helper()
	for _, before := range documents {
		for _, d := range documents {
			fresh, freshErr := compile(&prepared{}, d)
			p := &prepared{}
			_, _ = compile(p, before)
			previous := identity(p)
			again, err := compile(p, d)
			clearSources(again)
			if (err == nil) != (freshErr == nil) || freshErr == nil && !reflect.DeepEqual(fresh, again) {
				t.Errorf("%v after %v: %+v, %v; fresh: %+v, %v", d, before, again, err, fresh, freshErr)
			}
			if previous != nil && previous == identity(p) {
				reused++
			}
		}
	}
	return reused
}
