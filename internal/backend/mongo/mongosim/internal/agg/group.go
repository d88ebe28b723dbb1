package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// groupField is one output field of $group.
type groupField struct {
	name           string
	newAccumulator func() expr.Accumulator
	value          *expr.Expression
}

func parseGroup(_ string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(15947, "a group's fields must be specified in an object")
	}
	key := bsonval.Get(d, "_id")
	if bsonval.IsMissing(key) {
		return nil, mongoerr.New(15955, "a group specification must include an _id")
	}
	id, err := expr.Parse(key)
	if err != nil {
		return nil, err
	}
	var fields []groupField
	for _, field := range d {
		if field.Key == "_id" {
			continue
		}
		f, err := parseGroupField(field)
		if err != nil {
			return nil, err
		}
		fields = append(fields, f)
	}
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) { return r.group(in, id, fields) }, nil
}

func parseGroupField(field bson.E) (groupField, error) {
	f := groupField{name: field.Key}
	if strings.Contains(field.Key, ".") {
		return f, mongoerr.New(40235, "The field name '%s' cannot contain '.'", field.Key)
	}
	if strings.HasPrefix(field.Key, "$") {
		return f, mongoerr.New(40236, "The field name '%s' cannot be an operator name", field.Key)
	}
	call, ok := field.Value.(bson.D)
	if !ok || len(call) == 0 {
		return f, mongoerr.New(40234, "The field '%s' must be an accumulator object", field.Key)
	}
	if len(call) != 1 {
		return f, mongoerr.New(40238, "The field '%s' must specify one accumulator", field.Key)
	}
	name, operand := call[0].Key, call[0].Value
	if pickers[name] != nil {
		var err error
		if f.newAccumulator, operand, err = parsePicker(name, operand); err == nil {
			f.value, err = expr.Parse(operand)
		}
		return f, err
	}
	if f.newAccumulator = expr.Accumulators[name]; f.newAccumulator == nil {
		if slices.Contains(unmodelledAccumulators, name) {
			return f, mongoerr.Unmodelled("the accumulator " + name)
		}
		return f, mongoerr.New(15952, "unknown group operator '%s'", name)
	}
	if name == "$count" {
		if empty, ok := operand.(bson.D); !ok || len(empty) > 0 {
			return f, mongoerr.New(mongoerr.TypeMismatch, "$count takes no arguments, i.e. $count:{}")
		}
		operand = int32(1)
	}
	if a, isArray := operand.(bson.A); isArray {
		return f, mongoerr.New(40237, "The %s accumulator is a unary operator, but got %d arguments", name, len(a))
	}
	var err error
	f.value, err = expr.Parse(operand)
	return f, err
}

var unmodelledAccumulators = []string{
	"$accumulator", "$median", "$percentile", "$stdDevPop", "$stdDevSamp",
}

func parseSortByCount(name string, value any) (Step, error) {
	if s, ok := value.(string); !ok || !strings.HasPrefix(s, "$") {
		if d, ok := value.(bson.D); !ok || len(d) == 0 {
			return nil, mongoerr.New(40147,
				"the sortByCount field must be defined as a $-prefixed path or an expression inside an object")
		}
	}
	group, err := parseGroup(name, bson.D{
		{Key: "_id", Value: value}, {Key: "count", Value: bson.D{{Key: "$sum", Value: int32(1)}}},
	})
	if err != nil {
		return nil, err
	}
	order, err := parseSortStep(name, bson.D{{Key: "count", Value: int32(-1)}})
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) { return r.Run([]Step{group, order}, in) }, err
}
