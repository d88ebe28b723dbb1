package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// Operators by which a projection keeps some elements of an array. Sources: manual, "$slice
// (projection)", "$elemMatch (projection)" and "$ (projection)".

// shorten compiles such an operator, or returns nil for others, which are expressions. including
// says that the projection then shows no other fields.
func shorten(field bson.E) (made *expr.Expression, including bool, err error) {
	if path, positional := strings.CutSuffix(field.Key, ".$"); positional {
		made, err = shortening(path, "the positional operator", elementThatMatched)
		return made, true, err
	}
	d, _ := field.Value.(bson.D)
	if len(d) == 0 {
		return nil, false, nil
	}
	switch operand := d[0].Value; d[0].Key {
	case "$meta":
		return nil, false, mongoerr.Unmodelled("$meta in a projection")
	case "$slice":
		arguments, several := operand.(bson.A)
		if several && slices.ContainsFunc(arguments, func(v any) bool { return bsonval.ClassOf(v) != bsonval.ClassNumber }) {
			return nil, false, nil // the expression
		}
		if !several {
			arguments = bson.A{operand}
		}
		made, err = shortening(field.Key, "$slice", func(a bson.A, _ *expr.Scope) (any, error) {
			return expr.EvaluateSlice("$slice", append([]any{a}, arguments...))
		})
		return made, false, err
	case "$elemMatch":
		n, err := matcher.Parse(bson.D{{Key: "e", Value: d}})
		if err != nil {
			return nil, true, err
		}
		made, err = shortening(field.Key, "$elemMatch", func(a bson.A, s *expr.Scope) (any, error) {
			for _, e := range a {
				if ok, err := n.Matches(bson.D{{Key: "e", Value: bson.A{e}}}, s.At); ok || err != nil {
					return bson.A{e}, err
				}
			}
			return bsonval.Missing{}, nil
		})
		return made, true, err
	}
	return nil, false, nil
}

// shortening makes an expression of what becomes of the array in a field. Other values stay, but
// $elemMatch drops them.
func shortening(path, operator string, change func(a bson.A, s *expr.Scope) (any, error)) (*expr.Expression, error) {
	if strings.Contains(path, ".") {
		return nil, mongoerr.Unmodelled(operator + " on an embedded field in a projection")
	}
	return &expr.Expression{Kind: expr.KindCall, Function: &expr.Function{Name: operator, Lazy: func(_ []expr.Expression, s *expr.Scope) (any, error) {
		v := bsonval.Get(s.Root, path)
		a, ok := v.(bson.A)
		if !ok && operator == "$elemMatch" {
			return bsonval.Missing{}, nil
		}
		if !ok {
			return v, nil
		}
		return change(a, s)
	}}}, nil
}

// elementThatMatched keeps the element by which the query has found the document.
func elementThatMatched(a bson.A, s *expr.Scope) (any, error) {
	if s.At.Filter == nil {
		return nil, mongoerr.Unmodelled("the positional operator in the projection of findAndModify")
	}
	i, found := s.At.Filter.Locate(s.Root, s.At)
	if !found || i >= len(a) {
		return nil, mongoerr.New(51246, "Executor error during find command :: caused by :: positional operator '.$' couldn't find a matching element in the array")
	}
	return bson.A{a[i]}, nil
}
