package agg

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// parseBucket compiles $bucket into a $group and a $sort, as the server does. Sources: manual,
// "$bucket"; src/mongo/db/pipeline/document_source_bucket.cpp.
func parseBucket(name string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(40201, "Argument to $bucket stage must be an object, but found type: %s.",
			bsonval.TypeName(value))
	}
	for _, field := range d {
		switch field.Key {
		case "groupBy", "boundaries", "default", "output":
		default:
			return nil, mongoerr.New(40197, "Unrecognized option to $bucket: %s.", field.Key)
		}
	}
	by, fallback := bsonval.Get(d, "groupBy"), bsonval.Get(d, "default")
	boundaries, ok := bsonval.Get(d, "boundaries").(bson.A)
	if bsonval.IsMissing(by) || !ok {
		return nil, mongoerr.New(40198, "$bucket requires 'groupBy' and 'boundaries' to be specified.")
	}
	if len(boundaries) < 2 {
		return nil, mongoerr.New(40192,
			"The $bucket 'boundaries' field must have at least 2 values, but found %d value(s).", len(boundaries))
	}
	branches := bson.A{}
	for i, low := range boundaries[:len(boundaries)-1] {
		high := boundaries[i+1]
		if bsonval.ClassOf(low) != bsonval.ClassOf(high) {
			return nil, mongoerr.New(40193,
				"All values in the 'boundaries' option to $bucket must have the same type. Found conflicting types %s and %s.",
				bsonval.TypeName(low), bsonval.TypeName(high))
		}
		if bsonval.Compare(low, high) >= 0 {
			return nil, mongoerr.New(40194,
				"The 'boundaries' option to $bucket must be sorted, "+
					"but elements %d and %d are not in sorted order (%s is not less than %s).",
				i, i+1, bsonval.Format(low), bsonval.Format(high))
		}
		within := bson.A{call("$gte", by, literal(low)), call("$lt", by, literal(high))}
		branches = append(branches, bson.D{
			{Key: "case", Value: bson.D{{Key: "$and", Value: within}}}, {Key: "then", Value: literal(low)},
		})
	}
	choice := bson.D{{Key: "branches", Value: branches}}
	if !bsonval.IsMissing(fallback) {
		if bsonval.Compare(fallback, boundaries[0]) >= 0 && bsonval.Compare(fallback, boundaries[len(boundaries)-1]) < 0 {
			return nil, mongoerr.New(40199,
				"The $bucket 'default' field must be less than the lowest boundary or greater than or equal to the highest boundary.")
		}
		choice = append(choice, bson.E{Key: "default", Value: literal(fallback)})
	}
	group := bson.D{{Key: "_id", Value: bson.D{{Key: "$switch", Value: choice}}}}
	if output, given := bsonval.Get(d, "output").(bson.D); given {
		group = append(group, output...)
	} else {
		group = append(group, bson.E{Key: "count", Value: bson.D{{Key: "$sum", Value: int32(1)}}})
	}
	grouped, err := parseGroup(name, group)
	if err != nil {
		return nil, err
	}
	order, err := parseSortStep(name, bson.D{{Key: "_id", Value: int32(1)}})
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) { return r.Run([]Step{grouped, order}, in) }, err
}

func literal(v any) bson.D { return bson.D{{Key: "$literal", Value: v}} }

func call(operator string, arguments ...any) bson.D {
	return bson.D{{Key: operator, Value: bson.A(arguments)}}
}
