package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Projection operators that keep a subset of an array. Sources: manual, "$slice (projection)",
// "$elemMatch (projection)" and "$ (projection)".

// parseArrayProjection compiles an array projection operator, and returns nil for any other field.
// including reports whether the operator makes this an inclusion projection.
func parseArrayProjection(field bson.E) (compiled *expr.Expression, including bool, err error) {
	if path, positional := strings.CutSuffix(field.Key, ".$"); positional {
		compiled, err = arrayExpression(path, "the positional operator", matchedElement)
		return compiled, true, err
	}
	d, _ := field.Value.(bson.D)
	if len(d) == 0 {
		return nil, false, nil
	}
	switch operand := d[0].Value; d[0].Key {
	case "$meta":
		return nil, false, mongoerr.Unmodelled("$meta in a projection")
	case "$slice":
		arguments, isArray := operand.(bson.A)
		if isArray && slices.ContainsFunc(arguments, func(v any) bool { return bsonval.ClassOf(v) != bsonval.ClassNumber }) {
			return nil, false, nil // the aggregation operator $slice
		}
		if !isArray {
			arguments = bson.A{operand}
		}
		compiled, err = arrayExpression(field.Key, "$slice", func(a bson.A, _ *expr.Scope) (any, error) {
			return expr.EvaluateSlice("$slice", append([]any{a}, arguments...))
		})
		return compiled, false, err
	case "$elemMatch":
		n, err := matcher.Parse(bson.D{{Key: "e", Value: d}})
		if err != nil {
			return nil, true, err
		}
		compiled, err = arrayExpression(field.Key, "$elemMatch", func(a bson.A, s *expr.Scope) (any, error) {
			for _, e := range a {
				if ok, err := n.Matches(bson.D{{Key: "e", Value: bson.A{e}}}, s.Env); ok || err != nil {
					return bson.A{e}, err
				}
			}
			return bsonval.Missing{}, nil
		})
		return compiled, true, err
	}
	return nil, false, nil
}

// arrayExpression returns an expression that applies change to the array at path. Other values are
// kept, except by $elemMatch, which drops them.
func arrayExpression(path, operator string, change func(a bson.A, s *expr.Scope) (any, error)) (*expr.Expression, error) {
	if strings.Contains(path, ".") {
		return nil, mongoerr.Unmodelled(operator + " on an embedded field in a projection")
	}
	evaluate := func(_ []expr.Expression, s *expr.Scope) (any, error) {
		v := bsonval.Get(s.Root, path)
		a, ok := v.(bson.A)
		if !ok && operator == "$elemMatch" {
			return bsonval.Missing{}, nil
		}
		if !ok {
			return v, nil
		}
		return change(a, s)
	}
	return &expr.Expression{Kind: expr.KindCall, Function: &expr.Function{Name: operator, Lazy: evaluate}}, nil
}

// matchedElement keeps the array element that the query matched.
func matchedElement(a bson.A, s *expr.Scope) (any, error) {
	if s.Env.Filter == nil {
		return nil, mongoerr.Unmodelled("the positional operator in the projection of findAndModify")
	}
	i, found := s.Env.Filter.Locate(s.Root, s.Env)
	if !found || i >= len(a) {
		return nil, mongoerr.New(51246,
			"Executor error during find command :: caused by :: positional operator '.$' couldn't find a matching element in the array")
	}
	return bson.A{a[i]}, nil
}
