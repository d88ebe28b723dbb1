package lifecycle

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

var (
	absent  any = bson.D{is("$exists", false)}
	present any = bson.D{is("$exists", true)}

	byID = Ascending("_id")
)

// Ascending is a sort order or an index key. It also serves as a projection of the fields.
func Ascending(fields ...string) (keys bson.D) {
	for _, field := range fields {
		keys = append(keys, is(field, int32(1)))
	}
	return keys
}

// After adds a duration to a date.
func After(date bson.DateTime, d time.Duration) bson.DateTime {
	return date + bson.DateTime(d.Milliseconds())
}

// Map applies a function to each item.
func Map[T, U any](items []T, f func(T) U) []U {
	mapped := make([]U, len(items))
	for i, item := range items {
		mapped[i] = f(item)
	}
	return mapped
}

func array(values []string) bson.A { return Map(values, func(value string) any { return value }) }

func in(field string, values []string) bson.E { return is(field, bson.D{is("$in", array(values))}) }

// among matches documents whose field has the value of one of the items. For a single item it is an
// equality, which the server plans faster.
func among[T any](field string, items []T, value func(T) string) bson.E {
	if len(items) == 1 {
		return is(field, value(items[0]))
	}
	return in(field, Map(items, value))
}

// GroupBy splits items by a key, in the order of first appearance.
func GroupBy[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, item := range items {
		i, known := index[key(item)]
		if !known {
			i, index[key(item)] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}

func literal(value any) bson.D { return bson.D{is("$literal", value)} }

func ifNull(field string, value any) bson.D { return bson.D{is("$ifNull", bson.A{"$" + field, value})} }

func match(conditions ...bson.E) bson.D { return bson.D{is("$match", bson.D(conditions))} }

// union is a stage that appends the results of a pipeline on another collection.
func union(collection string, stages ...bson.D) bson.D {
	pipeline := bson.A(Map(stages, func(stage bson.D) any { return stage }))
	return bson.D{is("$unionWith", bson.D{is("coll", collection), is("pipeline", pipeline)})}
}

// lookup is a stage that joins the results of a pipeline on the matching documents of a collection.
func lookup(as, from, local, foreign string, stages ...bson.D) bson.D {
	pipeline := bson.A(Map(stages, func(stage bson.D) any { return stage }))
	return bson.D{is("$lookup", bson.D{
		is("from", from), is("localField", local), is("foreignField", foreign), is("as", as), is("pipeline", pipeline),
	})}
}

var limitOne = bson.D{is("$limit", int32(1))}

// setStage is an update pipeline that sets the fields.
func setStage(fields ...bson.E) []bson.D { return []bson.D{{is("$set", bson.D(fields))}} }

func set(fields ...bson.E) bson.D { return bson.D{is("$set", bson.D(fields))} }

func unset(fields ...string) bson.E {
	return is("$unset", bson.D(Map(fields, func(field string) bson.E { return is(field, "") })))
}

// Number reads any BSON number. Other values are zero.
func Number(value any) float64 {
	switch n := value.(type) {
	case int32:
		return float64(n)
	case int64:
		return float64(n)
	case float64:
		return n
	}
	return 0
}
