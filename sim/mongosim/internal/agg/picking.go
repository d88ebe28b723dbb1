package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// Accumulators that keep several values of a group, or the one that comes first in an order.
// Sources: manual, "$firstN", "$maxN", "$top", "$topN" and their opposites;
// src/mongo/db/pipeline/accumulator_multi.cpp.

// picker is one of them.
type picker struct {
	most     int // -1 for the whole answer instead of an array of it
	keep     func(all []picked, most int) []picked
	sort     []bsonval.KeyField // of $top and $bottom
	gathered []picked
}

type picked struct {
	key   string // in the order of which it is kept
	value any
}

func (p *picker) Add(v any) error {
	pick := picked{value: v}
	if p.sort != nil {
		d := v.(bson.D) // as parsePicker makes it
		key, err := bsonval.SortKey(nil, d[0].Value.(bson.D), p.sort)
		if err != nil {
			return err
		}
		pick = picked{string(key), bsonval.Get(d, "output")}
	}
	if bsonval.IsMissing(pick.value) {
		pick.value = nil
	}
	p.gathered = append(p.gathered, pick)
	return nil
}

func (p *picker) Result() any {
	kept := p.keep(p.gathered, max(p.most, 1))
	if p.most < 0 {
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

// extremes keeps the smallest, or with the sign -1 the largest, without null.
func extremes(sign int) func([]picked, int) []picked {
	return func(all []picked, n int) []picked {
		all = slices.DeleteFunc(slices.Clone(all), func(p picked) bool { return bsonval.Absent(p.value) })
		slices.SortStableFunc(all, func(x, y picked) int { return sign * bsonval.Compare(x.value, y.value) })
		return firstOf(all, n)
	}
}

func topOf(all []picked, n int) []picked { return firstOf(inOrder(all, 1), n) }

// bottomOf keeps, as topOf does, the first of those whose keys are equal.
func bottomOf(all []picked, n int) []picked { return inOrder(firstOf(inOrder(all, -1), n), 1) }

func inOrder(all []picked, sign int) []picked {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(x, y picked) int { return sign * strings.Compare(x.key, y.key) })
	return all
}

var pickers = map[string]func([]picked, int) []picked{
	"$firstN": firstOf, "$lastN": lastOf, "$minN": extremes(1), "$maxN": extremes(-1),
	"$top": topOf, "$topN": topOf, "$bottom": bottomOf, "$bottomN": bottomOf,
}

// parsePicker compiles the operand of one, and returns what makes the accumulator and the value
// that it gets of each document.
func parsePicker(name string, operand any) (func() expr.Accumulator, any, error) {
	ordered := strings.HasPrefix(name, "$top") || strings.HasPrefix(name, "$bottom")
	// the arguments, with the codes for their absence, and those for no document and for others
	wanted, missed, wrong := []string{"n", "input"}, []int32{5787906, 5787907}, []int32{5787801, 5787901}
	if ordered {
		wanted, missed, wrong = []string{"n", "output", "sortBy"}, []int32{5788003, 5788004, 5788005}, []int32{5788001, 5788002}
	}
	p := picker{most: -1, keep: pickers[name]}
	if !strings.HasSuffix(name, "N") {
		wanted, missed = wanted[1:], missed[1:]
	}
	d, ok := operand.(bson.D)
	if !ok {
		return nil, nil, mongoerr.New(wrong[0], "specification must be an object; found %s", bsonval.Format(operand))
	}
	for _, field := range d {
		if !slices.Contains(wanted, field.Key) {
			return nil, nil, mongoerr.New(wrong[1], "Unknown argument to %s '%s'", name, field.Key)
		}
	}
	for i, argument := range wanted {
		if bsonval.Position(d, argument) < 0 {
			return nil, nil, mongoerr.New(missed[i], "Missing value for '%s'", argument)
		}
	}
	if wanted[0] == "n" {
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
		p.most = int(min(n, 1<<31-1))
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
	return func() expr.Accumulator { made := p; return &made }, value, nil
}
