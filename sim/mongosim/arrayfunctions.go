package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Operators on arrays and sets. Sources: manual, "Array Expression Operators" and "Set Expression
// Operators"; codes from src/mongo/db/pipeline/expression.cpp.

var arrayFunctions = map[string]*function{
	"$slice":           strict(2, 3, evaluateSlice),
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

var namedArrayFunctions = map[string]func(string, any) (expression, error){
	"$reduce": parseReduce, "$sortArray": parseSortArray, "$zip": parseZip,
}

func evaluateSlice(_ string, values []any) (any, error) {
	if slices.ContainsFunc(values, absent) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, refuse(28724, "First argument to $slice must be an array, but is of type: %s", typeName(values[0]))
	}
	first, ok := wholeNumber(values[1])
	if !ok {
		return nil, refuse(28725, "Second argument to $slice must be a numeric value, but is of type: %s", typeName(values[1]))
	}
	length := int64(len(a))
	if len(values) == 2 {
		if first < 0 {
			return slices.Clip(a[max(0, length+first):]), nil
		}
		return slices.Clip(a[:min(first, length)]), nil
	}
	n, ok := wholeNumber(values[2])
	switch {
	case !ok:
		return nil, refuse(28727, "Third argument to $slice must be numeric, but is of type: %s", typeName(values[2]))
	case n <= 0:
		return nil, refuse(28729, "Third argument to $slice must be positive: %s", format(values[2]))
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
		n, ok := wholeNumber(v)
		if !ok || n != int64(int32(n)) {
			return nil, refuse([]int32{34444, 34446, 34448}[i], "$range requires numbers that a 32-bit integer can represent, found value: %s", format(v))
		}
		numbers[i] = n
	}
	start, end, step := numbers[0], numbers[1], numbers[2]
	if step == 0 {
		return nil, refuse(34449, "$range requires a non-zero step value")
	}
	if err := checkSize(int((end - start) / step * elementCost)); err != nil {
		return nil, err
	}
	out := bson.A{}
	for n := start; step > 0 && n < end || step < 0 && n > end; n += step {
		out = append(out, int32(n))
	}
	return out, nil
}

func evaluateReverse(_ string, values []any) (any, error) {
	if absent(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, refuse(34435, "The argument to $reverseArray must be an array, but was of type: %s", typeName(values[0]))
	}
	out := slices.Clone(a)
	slices.Reverse(out)
	return out, nil
}

func evaluateObjectToArray(_ string, values []any) (any, error) {
	if absent(values[0]) {
		return nil, nil
	}
	d, ok := values[0].(bson.D)
	if !ok {
		return nil, refuse(40390, "$objectToArray requires a document input, found: %s", typeName(values[0]))
	}
	out := make(bson.A, len(d))
	for i, field := range d {
		out[i] = bson.D{{Key: "k", Value: field.Key}, {Key: "v", Value: field.Value}}
	}
	return out, nil
}

// evaluateArrayToObject takes [["a", 1], …] and [{k: "a", v: 1}, …]. The last value of a name
// counts.
func evaluateArrayToObject(_ string, values []any) (any, error) {
	if absent(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, refuse(40386, "$arrayToObject requires an array input, found: %s", typeName(values[0]))
	}
	out := bson.D{}
	for _, element := range a {
		var name, value any = missing{}, missing{}
		switch e := element.(type) {
		case bson.A:
			if len(e) != 2 {
				return nil, refuse(40397, "$arrayToObject requires an array of size 2 arrays,found array of size: %d", len(e))
			}
			name, value = e[0], e[1]
		case bson.D:
			if name, value = get(e, "k"), get(e, "v"); len(e) != 2 || isMissing(name) || isMissing(value) {
				return nil, refuse(40393, "$arrayToObject requires an object with keys 'k' and 'v'. Missing either or both keys from: %s", format(e))
			}
		default:
			return nil, refuse(40398, "Unrecognised input type format for $arrayToObject: %s", typeName(element))
		}
		key, ok := name.(string)
		if !ok {
			return nil, refuse(40394, "$arrayToObject requires an object with keys 'k' and 'v', where the value of 'k' must be of type string. Found type: %s", typeName(name))
		}
		if i := position(out, key); i >= 0 {
			out[i].Value = value
		} else {
			out = append(out, bson.E{Key: key, Value: value})
		}
	}
	return out, nil
}

func evaluateIndexOfArray(name string, values []any) (any, error) {
	if absent(values[0]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, refuse(40090, "$indexOfArray requires an array as a first argument, found: %s", typeName(values[0]))
	}
	start, end, err := bounds(name, values[2:], len(a))
	if err != nil {
		return nil, err
	}
	for i := start; i < end; i++ {
		if equal(a[i], values[1]) {
			return int32(i), nil
		}
	}
	return int32(-1), nil
}

// sets reads the arguments of a set operator. null is true if one is null.
func sets(name string, values []any, code int32) (all []bson.A, null bool, err error) {
	for _, v := range values {
		if absent(v) {
			return nil, true, nil
		}
		a, ok := v.(bson.A)
		if !ok {
			return nil, false, refuse(code, "All operands of %s must be arrays. One argument is of type: %s", name, typeName(v))
		}
		all = append(all, a)
	}
	return all, false, nil
}

func includes(a bson.A, v any) bool {
	return slices.ContainsFunc(a, func(e any) bool { return equal(e, v) })
}

// asSet returns the elements in order, each once, as servers do.
func asSet(a bson.A) bson.A {
	out := append(bson.A{}, a...)
	sortElements(out, int32(1))
	return slices.CompactFunc(out, equal)
}

func evaluateSetUnion(name string, values []any) (any, error) {
	all, null, err := sets(name, values, 17043)
	if null || err != nil {
		return nil, err
	}
	return asSet(slices.Concat(all...)), nil
}

func evaluateSetIntersection(name string, values []any) (any, error) {
	all, null, err := sets(name, values, 17047)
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
	all, null, err := sets(name, values, 17048)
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
	all, null, err := sets(name, values, 17044)
	if null {
		err = refuse(17044, "All operands of $setEquals must be arrays. One argument is of type: null")
	}
	if err != nil {
		return nil, err
	}
	first := asSet(all[0])
	for _, a := range all[1:] {
		if compareArrays(first, asSet(a)) != 0 {
			return false, nil
		}
	}
	return true, nil
}

func evaluateSetIsSubset(name string, values []any) (any, error) {
	all, null, err := sets(name, values, 17046)
	if null {
		err = refuse(17046, "both operands of $setIsSubset must be arrays. One argument is of type: null")
	}
	if err != nil {
		return nil, err
	}
	return !slices.ContainsFunc(all[0], func(v any) bool { return !includes(all[1], v) }), nil
}

// elementsTrue looks for an element that decides: for one that is true, or that is not.
func elementsTrue(code int32, decisive bool) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		a, ok := values[0].(bson.A)
		if !ok {
			return nil, refuse(code, "%s's argument must be an array, but is %s", name, typeName(values[0]))
		}
		return slices.ContainsFunc(a, func(v any) bool { return truth(v) == decisive }) == decisive, nil
	}
}

func parseReduce(name string, value any) (expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return expression{}, refuse(40075, "$reduce requires an object as an argument, found: %s", typeName(value))
	}
	arguments := bson.A{get(d, "input"), get(d, "initialValue"), get(d, "in")}
	for i, argument := range []string{"input", "initialValue", "in"} {
		if isMissing(arguments[i]) {
			return expression{}, refuse(int32(40077+i), "$reduce requires '%s' to be specified", argument)
		}
	}
	if len(d) > 3 {
		return expression{}, refuse(40076, "$reduce found an unknown argument")
	}
	return parseArguments(&function{name: name, lazy: func(args []expression, s *scope) (any, error) {
		v, err := args[0].in(s)
		if err != nil || absent(v) {
			return nil, err
		}
		a, ok := v.(bson.A)
		if !ok {
			return nil, refuse(40080, "$reduce requires that 'input' be an array, found: %s", format(v))
		}
		value, err := args[1].in(s)
		for i := 0; i < len(a) && err == nil; i++ {
			outer := &scope{root: s.root, at: s.at, name: "value", value: value, outer: s}
			value, err = args[2].in(&scope{root: s.root, at: s.at, name: "this", value: a[i], outer: outer})
		}
		return value, err
	}}, arguments)
}

func parseSortArray(name string, value any) (expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return expression{}, refuse(2942500, "$sortArray requires an object as an argument, found: %s", typeName(value))
	}
	by := get(d, "sortBy")
	switch {
	case isMissing(get(d, "input")):
		return expression{}, refuse(2942502, "$sortArray requires 'input' to be specified")
	case isMissing(by):
		return expression{}, refuse(2942503, "$sortArray requires 'sortBy' to be specified")
	}
	directions, several := by.(bson.D)
	if !several {
		directions = bson.D{{Value: by}}
	}
	for _, direction := range directions {
		if n, ok := wholeNumber(direction.Value); !ok || n != 1 && n != -1 {
			return expression{}, refuse(codeBadValue, "The $sort element value must be either 1 or -1")
		}
	}
	return parseArguments(&function{name: name, strict: func(_ string, values []any) (any, error) {
		if absent(values[0]) {
			return nil, nil
		}
		a, ok := values[0].(bson.A)
		if !ok {
			return nil, refuse(2942504, "The input argument to $sortArray must be an array, but was of type: %s", typeName(values[0]))
		}
		out := slices.Clone(a)
		sortElements(out, by)
		return out, nil
	}}, bson.A{get(d, "input")})
}

func parseZip(name string, value any) (expression, error) {
	return signature{"inputs:34465 useLongestLength defaults", 34460, 34464}.parse(name, value, func(p *parameters) (any, error) {
		if p.has("useLongestLength") || p.has("defaults") {
			return nil, unmodelled("useLongestLength and defaults of $zip")
		}
		v, err := p.value("inputs", nil)
		if err != nil {
			return nil, err
		}
		inputs, _ := v.(bson.A)
		all, null, err := sets(name, inputs, 34468)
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
