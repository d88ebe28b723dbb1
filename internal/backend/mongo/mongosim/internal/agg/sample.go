package agg

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// parseSample compiles $sample. Like $rand, it depends on the server's seed. Sources: manual,
// "$sample"; codes from src/mongo/db/pipeline/document_source_sample.cpp.
func parseSample(name string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(28745, "the $sample stage specification must be an object")
	}
	for _, field := range d {
		if field.Key != "size" {
			return nil, mongoerr.New(28748, "unrecognized option to $sample: %s", field.Key)
		}
	}
	size := bsonval.Get(d, "size")
	switch {
	case bsonval.IsMissing(size):
		return nil, mongoerr.New(28749, "$sample stage must specify a size")
	case bsonval.ClassOf(size) != bsonval.ClassNumber:
		return nil, mongoerr.New(28746, "size argument to $sample must be a number")
	}
	n, _ := bsonval.Truncated(size)
	if n <= 0 {
		return nil, mongoerr.New(28747, "size argument to $sample must be a positive integer")
	}
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		out := slices.Clone(in)
		chosen := int(min(n, int64(len(out))))
		for i := range chosen {
			j := i + int(r.Env.Random(name)%uint64(len(out)-i))
			out[i], out[j] = out[j], out[i]
		}
		return out[:chosen], nil
	}, nil
}
