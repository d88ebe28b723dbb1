package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Accumulators that select N values of a group, or the first or last in a sort order. Sources:
// manual, "$firstN", "$maxN", "$top", "$topN" and their opposites;
// src/mongo/db/pipeline/accumulator_multi.cpp.

// picker collects all values of a group and selects from them at the end.
type picker struct {
	limit      int // -1 returns a single value instead of an array
	keep       func(all []picked, limit int) []picked
	sort       []bsonval.KeyField // of $top and $bottom
	candidates []picked
}

type picked struct {
	key   string // sort key
	value any
}

func (p *picker) Add(v any) error {
	pick := picked{value: v}
	if p.sort != nil {
		d := v.(bson.D) // built by parsePicker
		key, err := bsonval.SortKey(nil, d[0].Value.(bson.D), p.sort)
		if err != nil {
			return err
		}
		pick = picked{string(key), bsonval.Get(d, "output")}
	}
	if bsonval.IsMissing(pick.value) {
		pick.value = nil
	}
	p.candidates = append(p.candidates, pick)
	return nil
}

func (p *picker) Result() any {
	kept := p.keep(p.candidates, max(p.limit, 1))
	if p.limit < 0 {
		return kept[0].value
	}
	values := make(bson.A, len(kept))
	for i := range kept {
		values[i] = kept[i].value
	}
	return values
}

func firstOf(all []picked, n int) []picked { return all[:min(n, len(all))] }
func lastOf(all []picked, n int) []picked  { return all[max(0, len(all)-n):] }

// extremes keeps the smallest values, or the largest if sign is -1. It ignores nulls.
func extremes(sign int) func([]picked, int) []picked {
	return func(all []picked, n int) []picked {
		all = slices.DeleteFunc(slices.Clone(all), func(p picked) bool { return bsonval.IsNullish(p.value) })
		slices.SortStableFunc(all, func(x, y picked) int { return sign * bsonval.Compare(x.value, y.value) })
		return firstOf(all, n)
	}
}

func topOf(all []picked, n int) []picked { return firstOf(sortedByKey(all, 1), n) }

// bottomOf, like topOf, prefers earlier values among equal keys.
func bottomOf(all []picked, n int) []picked { return sortedByKey(firstOf(sortedByKey(all, -1), n), 1) }

func sortedByKey(all []picked, sign int) []picked {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(x, y picked) int { return sign * strings.Compare(x.key, y.key) })
	return all
}

var pickers = map[string]func([]picked, int) []picked{
	"$firstN": firstOf, "$lastN": lastOf, "$minN": extremes(1), "$maxN": extremes(-1),
	"$top": topOf, "$topN": topOf, "$bottom": bottomOf, "$bottomN": bottomOf,
}

// parsePicker compiles a picker's operand. It returns the accumulator's constructor and the
// expression to evaluate for each document.
func parsePicker(name string, operand any) (func() expr.Accumulator, any, error) {
	ordered := strings.HasPrefix(name, "$top") || strings.HasPrefix(name, "$bottom")
	// wrongCodes are the error codes for a non-document operand and for an unknown argument.
	required := []string{"n", "input"}
	missingCodes, wrongCodes := []int32{5787906, 5787907}, []int32{5787801, 5787901}
	if ordered {
		required = []string{"n", "output", "sortBy"}
		missingCodes, wrongCodes = []int32{5788003, 5788004, 5788005}, []int32{5788001, 5788002}
	}
	p := picker{limit: -1, keep: pickers[name]}
	if !strings.HasSuffix(name, "N") {
		required, missingCodes = required[1:], missingCodes[1:]
	}
	d, ok := operand.(bson.D)
	if !ok {
		return nil, nil, mongoerr.New(wrongCodes[0], "specification must be an object; found %s", bsonval.Format(operand))
	}
	for _, field := range d {
		if !slices.Contains(required, field.Key) {
			return nil, nil, mongoerr.New(wrongCodes[1], "Unknown argument to %s '%s'", name, field.Key)
		}
	}
	for i, argument := range required {
		if bsonval.FieldIndex(d, argument) < 0 {
			return nil, nil, mongoerr.New(missingCodes[i], "Missing value for '%s'", argument)
		}
	}
	if required[0] == "n" {
		v := bsonval.Get(d, "n")
		n, ok := bsonval.WholeNumber(v)
		switch {
		case !ok && bsonval.ClassOf(v) != bsonval.ClassNumber:
			return nil, nil, mongoerr.Unmodelled(name + " with an n that is no constant")
		case !ok:
			return nil, nil, mongoerr.New(5787903, "Value for 'n' must be of integral type, but found %s", bsonval.Format(v))
		case n < 1:
			return nil, nil, mongoerr.New(5787908, "'n' must be greater than 0, found %d", n)
		}
		p.limit = int(min(n, 1<<31-1))
	}
	value := bsonval.Get(d, "input")
	if ordered {
		by, ok := bsonval.Get(d, "sortBy").(bson.D)
		var err error
		if !ok || len(by) == 0 {
			return nil, nil, mongoerr.New(mongoerr.TypeMismatch, "'sortBy' of %s must be an object with fields", name)
		}
		if p.sort, _, err = bsonval.ParseSort(by); err != nil {
			return nil, nil, err
		}

		value = bson.D{{Key: "root", Value: "$$ROOT"}, {Key: "output", Value: bsonval.Get(d, "output")}}
	}
	return func() expr.Accumulator { fresh := p; return &fresh }, value, nil
}
