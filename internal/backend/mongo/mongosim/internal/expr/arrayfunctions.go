package expr

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Operators on arrays and sets. Sources: manual, "Array Expression Operators" and "Set Expression
// Operators"; codes from src/mongo/db/pipeline/expression.cpp.

var arrayFunctions = map[string]*Function{
	"$slice":           strict(2, 3, EvaluateSlice),
	"$range":           strict(2, 3, evaluateRange),
	"$reverseArray":    strict(1, 1, evaluateReverse),
	"$objectToArray":   strict(1, 1, evaluateObjectToArray),
	"$arrayToObject":   strict(1, 1, evaluateArrayToObject),
	"$indexOfArray":    strict(2, 4, evaluateIndexOfArray),
	"$setUnion":        strict(0, -1, evaluateSetUnion),
	"$setIntersection": strict(0, -1, evaluateSetIntersection),
	"$setDifference":   strict(2, 2, evaluateSetDifference),
	"$setEquals":       strict(2, -1, evaluateSetEquals),
	"$setIsSubset":     strict(2, 2, evaluateSetIsSubset),
	"$anyElementTrue":  strict(1, 1, elementsTrue(17041, true)),
	"$allElementsTrue": strict(1, 1, elementsTrue(17040, false)),
}

var namedArrayFunctions = map[string]func(string, any) (Expression, error){
	"$reduce": parseReduce, "$sortArray": parseSortArray, "$zip": parseZip,
}

// EvaluateSlice implements $slice on evaluated arguments.
func EvaluateSlice(_ string, values []any) (any, error) {
	if slices.ContainsFunc(values, bsonval.IsNullish) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(28724, "First argument to $slice must be an array, but is of type: %s",
			bsonval.TypeName(values[0]))
	}
	first, ok := bsonval.WholeNumber(values[1])
	if !ok {
		return nil, mongoerr.New(28725, "Second argument to $slice must be a numeric value, but is of type: %s",
			bsonval.TypeName(values[1]))
	}
	length := int64(len(a))
	if len(values) == 2 {
		if first < 0 {
			return slices.Clip(a[max(0, length+first):]), nil
		}
		return slices.Clip(a[:min(first, length)]), nil
	}
	n, ok := bsonval.WholeNumber(values[2])
	switch {
	case !ok:
		return nil, mongoerr.New(28727, "Third argument to $slice must be numeric, but is of type: %s",
			bsonval.TypeName(values[2]))
	case n <= 0:
		return nil, mongoerr.New(28729, "Third argument to $slice must be positive: %s", bsonval.Format(values[2]))
	}
	if first < 0 {
		first = max(0, length+first)
	}
	first = min(first, length)
	return slices.Clip(a[first : first+min(n, length-first)]), nil
}

func evaluateRange(_ string, values []any) (any, error) {
	numbers := []int64{0, 0, 1}
	for i, v := range values {
		n, ok := bsonval.WholeNumber(v)
		if !ok || n != int64(int32(n)) {
			return nil, mongoerr.New([]int32{34444, 34446, 34448}[i],
				"$range requires numbers that a 32-bit integer can represent, found value: %s", bsonval.Format(v))
		}
		numbers[i] = n
	}
	start, end, step := numbers[0], numbers[1], numbers[2]
	if step == 0 {
		return nil, mongoerr.New(34449, "$range requires a non-zero step value")
	}
	if err := bsonval.CheckSize(int((end - start) / step * bsonval.ElementCost)); err != nil {
		return nil, err
	}
	out := bson.A{}
	for n := start; step > 0 && n < end || step < 0 && n > end; n += step {
		out = append(out, int32(n))
	}
	return out, nil
}

func evaluateReverse(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(34435, "The argument to $reverseArray must be an array, but was of type: %s",
			bsonval.TypeName(values[0]))
	}
	out := slices.Clone(a)
	slices.Reverse(out)
	return out, nil
}

func evaluateObjectToArray(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	d, ok := values[0].(bson.D)
	if !ok {
		return nil, mongoerr.New(40390, "$objectToArray requires a document input, found: %s", bsonval.TypeName(values[0]))
	}
	out := make(bson.A, len(d))
	for i, field := range d {
		out[i] = bson.D{{Key: "k", Value: field.Key}, {Key: "v", Value: field.Value}}
	}
	return out, nil
}

// evaluateArrayToObject accepts [["a", 1], …] and [{k: "a", v: 1}, …]. For a repeated key, the last
// value wins.
func evaluateArrayToObject(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(40386, "$arrayToObject requires an array input, found: %s", bsonval.TypeName(values[0]))
	}
	out := bson.D{}
	for _, element := range a {
		var name, value any = bsonval.Missing{}, bsonval.Missing{}
		switch e := element.(type) {
		case bson.A:
			if len(e) != 2 {
				return nil, mongoerr.New(40397,
					"$arrayToObject requires an array of size 2 arrays,found array of size: %d", len(e))
			}
			name, value = e[0], e[1]
		case bson.D:
			name, value = bsonval.Get(e, "k"), bsonval.Get(e, "v")
			if len(e) != 2 || bsonval.IsMissing(name) || bsonval.IsMissing(value) {
				return nil, mongoerr.New(40393,
					"$arrayToObject requires an object with keys 'k' and 'v'. Missing either or both keys from: %s",
					bsonval.Format(e))
			}
		default:
			return nil, mongoerr.New(40398, "Unrecognised input type format for $arrayToObject: %s", bsonval.TypeName(element))
		}
		key, ok := name.(string)
		if !ok {
			return nil, mongoerr.New(40394,
				"$arrayToObject requires an object with keys 'k' and 'v', "+
					"where the value of 'k' must be of type string. Found type: %s",
				bsonval.TypeName(name))
		}
		if i := bsonval.FieldIndex(out, key); i >= 0 {
			out[i].Value = value
		} else {
			out = append(out, bson.E{Key: key, Value: value})
		}
	}
	return out, nil
}

func evaluateIndexOfArray(name string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(40090, "$indexOfArray requires an array as a first argument, found: %s",
			bsonval.TypeName(values[0]))
	}
	start, end, err := searchBounds(name, values[2:], len(a))
	if err != nil {
		return nil, err
	}
	for i := start; i < end; i++ {
		if bsonval.Equal(a[i], values[1]) {
			return int32(i), nil
		}
	}
	return int32(-1), nil
}

// setOperands converts the arguments of a set operator. null is true if any of them is null.
func setOperands(name string, values []any, code int32) (all []bson.A, null bool, err error) {
	for _, v := range values {
		if bsonval.IsNullish(v) {
			return nil, true, nil
		}
		a, ok := v.(bson.A)
		if !ok {
			return nil, false, mongoerr.New(code, "All operands of %s must be arrays. One argument is of type: %s",
				name, bsonval.TypeName(v))
		}
		all = append(all, a)
	}
	return all, false, nil
}

func includes(a bson.A, v any) bool {
	return slices.ContainsFunc(a, func(e any) bool { return bsonval.Equal(e, v) })
}

// asSet returns the elements sorted and deduplicated, as the server does.
func asSet(a bson.A) bson.A {
	out := append(bson.A{}, a...)
	bsonval.SortElements(out, int32(1))
	return slices.CompactFunc(out, bsonval.Equal)
}

func evaluateSetUnion(name string, values []any) (any, error) {
	all, null, err := setOperands(name, values, 17043)
	if null || err != nil {
		return nil, err
	}
	return asSet(slices.Concat(all...)), nil
}

func evaluateSetIntersection(name string, values []any) (any, error) {
	all, null, err := setOperands(name, values, 17047)
	if null || err != nil {
		return nil, err
	}
	out := bson.A{}
	for i, a := range all {
		if i == 0 {
			out = asSet(a)
		}
		out = slices.DeleteFunc(out, func(v any) bool { return !includes(a, v) })
	}
	return out, nil
}

func evaluateSetDifference(name string, values []any) (any, error) {
	all, null, err := setOperands(name, values, 17048)
	if null || err != nil {
		return nil, err
	}
	out := bson.A{}
	for _, v := range all[0] {
		if !includes(all[1], v) && !includes(out, v) {
			out = append(out, v)
		}
	}
	return out, nil
}

func evaluateSetEquals(name string, values []any) (any, error) {
	all, null, err := setOperands(name, values, 17044)
	if null {
		err = mongoerr.New(17044, "All operands of $setEquals must be arrays. One argument is of type: null")
	}
	if err != nil {
		return nil, err
	}
	first := asSet(all[0])
	for _, a := range all[1:] {
		if bsonval.CompareArrays(first, asSet(a)) != 0 {
			return false, nil
		}
	}
	return true, nil
}

func evaluateSetIsSubset(name string, values []any) (any, error) {
	all, null, err := setOperands(name, values, 17046)
	if null {
		err = mongoerr.New(17046, "both operands of $setIsSubset must be arrays. One argument is of type: null")
	}
	if err != nil {
		return nil, err
	}
	return !slices.ContainsFunc(all[0], func(v any) bool { return !includes(all[1], v) }), nil
}

// elementsTrue implements $anyElementTrue if decisive is true, and $allElementsTrue otherwise.
func elementsTrue(code int32, decisive bool) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		a, ok := values[0].(bson.A)
		if !ok {
			return nil, mongoerr.New(code, "%s's argument must be an array, but is %s", name, bsonval.TypeName(values[0]))
		}
		return slices.ContainsFunc(a, func(v any) bool { return bsonval.Truthy(v) == decisive }) == decisive, nil
	}
}

func parseReduce(name string, value any) (Expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(40075, "$reduce requires an object as an argument, found: %s", bsonval.TypeName(value))
	}
	arguments := bson.A{bsonval.Get(d, "input"), bsonval.Get(d, "initialValue"), bsonval.Get(d, "in")}
	for i, argument := range []string{"input", "initialValue", "in"} {
		if bsonval.IsMissing(arguments[i]) {
			return Expression{}, mongoerr.New(int32(40077+i), "$reduce requires '%s' to be specified", argument)
		}
	}
	if len(d) > 3 {
		return Expression{}, mongoerr.New(40076, "$reduce found an unknown argument")
	}
	return parseArguments(&Function{Name: name, Lazy: func(args []Expression, s *Scope) (any, error) {
		v, err := args[0].EvaluateIn(s)
		if err != nil || bsonval.IsNullish(v) {
			return nil, err
		}
		a, ok := v.(bson.A)
		if !ok {
			return nil, mongoerr.New(40080, "$reduce requires that 'input' be an array, found: %s", bsonval.Format(v))
		}
		value, err := args[1].EvaluateIn(s)
		for i := 0; i < len(a) && err == nil; i++ {
			outer := &Scope{Root: s.Root, Env: s.Env, name: "value", value: value, outer: s}
			value, err = args[2].EvaluateIn(&Scope{Root: s.Root, Env: s.Env, name: "this", value: a[i], outer: outer})
		}
		return value, err
	}}, arguments)
}

func parseSortArray(name string, value any) (Expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(2942500, "$sortArray requires an object as an argument, found: %s",
			bsonval.TypeName(value))
	}
	by := bsonval.Get(d, "sortBy")
	switch {
	case bsonval.IsMissing(bsonval.Get(d, "input")):
		return Expression{}, mongoerr.New(2942502, "$sortArray requires 'input' to be specified")
	case bsonval.IsMissing(by):
		return Expression{}, mongoerr.New(2942503, "$sortArray requires 'sortBy' to be specified")
	}
	directions, isDocument := by.(bson.D)
	if !isDocument {
		directions = bson.D{{Value: by}}
	}
	for _, direction := range directions {
		if n, ok := bsonval.WholeNumber(direction.Value); !ok || n != 1 && n != -1 {
			return Expression{}, mongoerr.New(mongoerr.BadValue, "The $sort element value must be either 1 or -1")
		}
	}
	return parseArguments(&Function{Name: name, strict: func(_ string, values []any) (any, error) {
		if bsonval.IsNullish(values[0]) {
			return nil, nil
		}
		a, ok := values[0].(bson.A)
		if !ok {
			return nil, mongoerr.New(2942504, "The input argument to $sortArray must be an array, but was of type: %s",
				bsonval.TypeName(values[0]))
		}
		out := slices.Clone(a)
		bsonval.SortElements(out, by)
		return out, nil
	}}, bson.A{bsonval.Get(d, "input")})
}

func parseZip(name string, value any) (Expression, error) {
	return signature{"inputs:34465 useLongestLength defaults", 34460, 34464}.parse(name, value, func(p *parameters) (any, error) {
		if p.has("useLongestLength") || p.has("defaults") {
			return nil, mongoerr.Unmodelled("useLongestLength and defaults of $zip")
		}
		v, err := p.value("inputs", nil)
		if err != nil {
			return nil, err
		}
		inputs, _ := v.(bson.A)
		all, null, err := setOperands(name, inputs, 34468)
		if null || err != nil {
			return nil, err
		}
		out := bson.A{}
		for i := 0; len(all) > 0 && !slices.ContainsFunc(all, func(a bson.A) bool { return i >= len(a) }); i++ {
			row := make(bson.A, len(all))
			for j := range all {
				row[j] = all[j][i]
			}
			out = append(out, row)
		}
		return out, nil
	})
}
