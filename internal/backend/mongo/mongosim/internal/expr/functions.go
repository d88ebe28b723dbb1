package expr

import (
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// The operators of the expression language. Source for each: MongoDB manual, "Aggregation
// Operators".
var functions map[string]*Function

// namedArguments holds the parsers of operators with named arguments.
var namedArguments map[string]func(name string, value any) (Expression, error)

func strict(minimum, maximum int, f func(name string, values []any) (any, error)) *Function {
	return &Function{min: minimum, max: maximum, strict: f}
}

func lazy(minimum, maximum int, f func(args []Expression, s *Scope) (any, error)) *Function {
	return &Function{min: minimum, max: maximum, Lazy: f}
}

func init() { // avoids an initialization cycle
	functions = map[string]*Function{
		"$eq":  comparison(func(c int) any { return c == 0 }),
		"$ne":  comparison(func(c int) any { return c != 0 }),
		"$gt":  comparison(func(c int) any { return c > 0 }),
		"$gte": comparison(func(c int) any { return c >= 0 }),
		"$lt":  comparison(func(c int) any { return c < 0 }),
		"$lte": comparison(func(c int) any { return c <= 0 }),
		"$cmp": comparison(func(c int) any { return int32(c) }),

		"$and":    lazy(0, -1, evaluateAnd),
		"$or":     lazy(0, -1, evaluateOr),
		"$not":    strict(1, 1, func(_ string, v []any) (any, error) { return !bsonval.Truthy(v[0]), nil }),
		"$cond":   lazy(3, 3, evaluateCond),
		"$ifNull": lazy(2, -1, evaluateIfNull),

		"$add":      strict(0, -1, evaluateAdd),
		"$subtract": strict(2, 2, evaluateSubtract),
		"$multiply": strict(0, -1, evaluateMultiply),
		"$divide":   strict(2, 2, evaluateDivide),
		"$mod":      strict(2, 2, withoutDecimals(evaluateMod)),
		"$abs":      strict(1, 1, withoutDecimals(evaluateAbs)),
		"$floor":    strict(1, 1, withoutDecimals(rounding(math.Floor))),
		"$ceil":     strict(1, 1, withoutDecimals(rounding(math.Ceil))),
		"$max":      strict(1, -1, extreme(1)),
		"$min":      strict(1, -1, extreme(-1)),

		"$type":     strict(1, 1, func(_ string, v []any) (any, error) { return bsonval.TypeName(v[0]), nil }),
		"$isNumber": strict(1, 1, func(_ string, v []any) (any, error) { return bsonval.ClassOf(v[0]) == bsonval.ClassNumber, nil }),
		"$toLong":   strict(1, 1, evaluateToLong),
		"$toInt":    strict(1, 1, evaluateToInt),
		"$toDouble": strict(1, 1, evaluateToDouble),
		"$toDate":   strict(1, 1, evaluateToDate),
		"$toBool":   strict(1, 1, evaluateToBool),
		"$toString": strict(1, 1, evaluateToString),

		"$concat":       strict(0, -1, evaluateConcat),
		"$toLower":      strict(1, 1, changeCase(unicode.ToLower)),
		"$toUpper":      strict(1, 1, changeCase(unicode.ToUpper)),
		"$mergeObjects": strict(0, -1, EvaluateMergeObjects),
		"$in":           strict(2, 2, evaluateIn),
		"$size":         strict(1, 1, evaluateSize),
		"$isArray":      strict(1, 1, func(_ string, v []any) (any, error) { return bsonval.ClassOf(v[0]) == bsonval.ClassArray, nil }),
		"$arrayElemAt":  strict(2, 2, evaluateArrayElemAt),
		"$first":        strict(1, 1, elementAt(0)),
		"$last":         strict(1, 1, elementAt(-1)),
		"$concatArrays": strict(0, -1, evaluateConcatArrays),
	}
	for _, more := range []map[string]*Function{textFunctions, arrayFunctions, numberFunctions} {
		maps.Copy(functions, more)
	}
	for name, f := range functions {
		f.Name = name
	}
	for _, name := range []string{"$concat", "$concatArrays", "$setUnion", "$objectToArray"} {
		functions[name].embedsArgs = true
	}
	namedArguments = map[string]func(string, any) (Expression, error){
		"$cond":     parseCond,
		"$switch":   parseSwitch,
		"$let":      parseLet,
		"$map":      parseMap,
		"$filter":   parseFilterExpression,
		"$getField": parseGetField, "$setField": parseSetField, "$unsetField": parseSetField,
		"$rand": parseRand, "$convert": parseConvert,
	}
	for _, more := range []map[string]func(string, any) (Expression, error){namedTextFunctions, namedArrayFunctions} {
		maps.Copy(namedArguments, more)
	}
	for _, name := range slices.Sorted(maps.Keys(dateParts)) {
		namedArguments[name] = parseDatePart
	}
	for _, name := range slices.Sorted(maps.Keys(dateOperators)) {
		namedArguments[name] = parseDateOperator
	}
}

// unmodelledExpressions exist in MongoDB but not in the model.
var unmodelledExpressions = func() map[string]bool {
	names := "$accumulator $acos $acosh $asin $asinh $atan $atan2 $atanh $binarySize $bitAnd $bitNot $bitOr $bitXor $bsonSize " +
		"$cos $cosh $degreesToRadians $exp $firstN $function $lastN $ln $log $log10 $maxN $median $meta $minN $percentile " +
		"$radiansToDegrees $regexFind $regexFindAll $sampleRate $sin $sinh $stdDevPop $stdDevSamp $tan $tanh $toDecimal " +
		"$toHashedIndexKey $toUUID $tsIncrement $tsSecond"
	table := map[string]bool{}
	for _, name := range strings.Fields(names) {
		table[name] = true
	}
	return table
}()

// comparison orders values of all types; missing is below everything but MinKey. Source: manual,
// "Comparison/Sort Order".
func comparison(result func(c int) any) *Function {
	return strict(2, 2, func(_ string, v []any) (any, error) { return result(bsonval.Compare(v[0], v[1])), nil })
}

func evaluateAnd(args []Expression, s *Scope) (any, error) {
	for i := range args {
		v, err := args[i].EvaluateIn(s)
		if err != nil || !bsonval.Truthy(v) {
			return false, err
		}
	}
	return true, nil
}

func evaluateOr(args []Expression, s *Scope) (any, error) {
	for i := range args {
		v, err := args[i].EvaluateIn(s)
		if err != nil {
			return nil, err
		}
		if bsonval.Truthy(v) {
			return true, nil
		}
	}
	return false, nil
}

func evaluateCond(args []Expression, s *Scope) (any, error) {
	condition, err := args[0].EvaluateIn(s)
	if err != nil {
		return nil, err
	}
	if bsonval.Truthy(condition) {
		return args[1].EvaluateIn(s)
	}
	return args[2].EvaluateIn(s)
}

func parseCond(name string, value any) (Expression, error) {
	f := functions[name]
	d, ok := value.(bson.D)
	if !ok || len(d) > 0 && strings.HasPrefix(d[0].Key, "$") {
		a, _ := value.(bson.A)
		if len(a) != 3 {
			return Expression{}, arityError(name, f, max(len(a), 1))
		}
		return parseArguments(f, a)
	}
	for _, field := range d {
		if !slices.Contains([]string{"if", "then", "else"}, field.Key) {
			return Expression{}, mongoerr.New(17083, "Unrecognized parameter to $cond: %s", field.Key)
		}
	}
	arguments := make(bson.A, 3)
	for i, part := range []string{"if", "then", "else"} {
		if arguments[i] = bsonval.Get(d, part); bsonval.IsMissing(arguments[i]) {
			return Expression{}, mongoerr.New(int32(17080+i), "Missing '%s' parameter to $cond", part)
		}
	}
	return parseArguments(f, arguments)
}

func parseArguments(f *Function, arguments bson.A) (Expression, error) {
	e := Expression{Kind: KindCall, Function: f, Args: make([]Expression, len(arguments))}
	for i := range arguments {
		var err error
		if e.Args[i], err = parseValue(arguments[i]); err != nil {
			return e, err
		}
	}
	return e, nil
}

func evaluateIfNull(args []Expression, s *Scope) (v any, err error) {
	for i := range args {
		if v, err = args[i].EvaluateIn(s); err != nil || !bsonval.IsNullish(v) {
			return v, err
		}
	}
	return v, nil
}

// parseSwitch flattens the branches into arguments: case, then, case, then, …, and the default, if
// any.
func parseSwitch(name string, value any) (Expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(40060, "$switch requires an object as an argument, found: %s", bsonval.TypeName(value))
	}
	branches, ok := bsonval.Get(d, "branches").(bson.A)
	if !ok || len(branches) == 0 {
		return Expression{}, mongoerr.New(40068, "$switch requires at least one branch.")
	}
	var arguments bson.A
	for _, b := range branches {
		branch, _ := b.(bson.D)
		when, then := bsonval.Get(branch, "case"), bsonval.Get(branch, "then")
		if bsonval.IsMissing(when) {
			return Expression{}, mongoerr.New(40064, "$switch requires each branch have a 'case' expression")
		}
		if bsonval.IsMissing(then) {
			return Expression{}, mongoerr.New(40065, "$switch requires each branch have a 'then' expression.")
		}
		arguments = append(arguments, when, then)
	}
	if otherwise := bsonval.Get(d, "default"); !bsonval.IsMissing(otherwise) {
		arguments = append(arguments, otherwise)
	}
	return parseArguments(&Function{Name: name, Lazy: evaluateSwitch}, arguments)
}

func evaluateSwitch(args []Expression, s *Scope) (any, error) {
	for ; len(args) >= 2; args = args[2:] {
		v, err := args[0].EvaluateIn(s)
		if err != nil {
			return nil, err
		}
		if bsonval.Truthy(v) {
			return args[1].EvaluateIn(s)
		}
	}
	if len(args) == 0 {
		return nil, mongoerr.New(40066,
			"$switch could not find a matching branch for an input, and no default was specified.")
	}
	return args[0].EvaluateIn(s)
}

func parseLet(_ string, value any) (Expression, error) {
	d, _ := value.(bson.D)
	vars, ok := bsonval.Get(d, "vars").(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(16876, "Missing 'vars' parameter to $let")
	}
	body := bsonval.Get(d, "in")
	if bsonval.IsMissing(body) {
		return Expression{}, mongoerr.New(16877, "Missing 'in' parameter to $let")
	}
	var arguments bson.A
	var names []string
	for _, v := range vars {
		names, arguments = append(names, v.Key), append(arguments, v.Value)
	}
	return parseArguments(&Function{Name: "$let", Lazy: func(args []Expression, s *Scope) (any, error) {
		inner, budget := s, bsonval.Budget(bsonval.MaxValueSize)
		for i, name := range names {
			v, err := args[i].evaluateCharged(s, &budget)
			if err != nil {
				return nil, err
			}
			inner = &Scope{Root: s.Root, Env: s.Env, name: name, value: v, outer: inner}
		}
		return args[len(names)].EvaluateIn(inner)
	}}, append(arguments, body))
}

func parseMap(name string, value any) (Expression, error) {
	return parseEach(name, value, "in", func(out bson.A, _, result any) bson.A {
		if bsonval.IsMissing(result) {
			result = nil
		}
		return append(out, result)
	})
}

func parseFilterExpression(name string, value any) (Expression, error) {
	return parseEach(name, value, "cond", func(out bson.A, element, result any) bson.A {
		if bsonval.Truthy(result) {
			out = append(out, element)
		}
		return out
	})
}

// parseEach compiles an operator that evaluates its body for each element of an array.
func parseEach(name string, value any, body string, collect func(out bson.A, element, result any) bson.A) (Expression, error) {
	d, _ := value.(bson.D)
	input, each := bsonval.Get(d, "input"), bsonval.Get(d, body)
	if bsonval.IsMissing(input) {
		return Expression{}, mongoerr.New(16880, "Missing 'input' parameter to %s", name)
	}
	if bsonval.IsMissing(each) {
		return Expression{}, mongoerr.New(16882, "Missing '%s' parameter to %s", body, name)
	}
	if !bsonval.IsMissing(bsonval.Get(d, "limit")) {
		return Expression{}, mongoerr.Unmodelled("the limit of $filter")
	}
	as, named := bsonval.Get(d, "as").(string)
	if !named {
		as = "this"
	}
	return parseArguments(&Function{Name: name, Lazy: func(args []Expression, s *Scope) (any, error) {
		v, err := args[0].EvaluateIn(s)
		if err != nil || bsonval.IsNullish(v) {
			return nil, err
		}
		elements, ok := v.(bson.A)
		if !ok {
			return nil, mongoerr.New(16883, "input to %s must be an array not %s", name, bsonval.TypeName(v))
		}
		out, budget := bson.A{}, bsonval.Budget(bsonval.MaxValueSize)
		for _, element := range elements {
			inner := &Scope{Root: s.Root, Env: s.Env, name: as, value: element, outer: s}
			result, err := args[1].evaluateCharged(inner, &budget)
			if err != nil {
				return nil, err
			}
			out = collect(out, element, result)
		}
		return out, nil
	}}, bson.A{input, each})
}

func extreme(sign int) func(string, []any) (any, error) {
	return func(_ string, values []any) (any, error) {
		if len(values) == 1 {
			if a, ok := values[0].(bson.A); ok {
				values = a
			}
		}
		var best any
		for _, v := range values {
			if !bsonval.IsNullish(v) && (best == nil || bsonval.Compare(v, best)*sign > 0) {
				best = v
			}
		}
		return best, nil
	}
}

func evaluateConcat(_ string, values []any) (any, error) {
	var b strings.Builder
	for _, v := range values {
		if bsonval.IsNullish(v) {
			return nil, nil
		}
		s, ok := v.(string)
		if !ok {
			return nil, mongoerr.New(16702, "$concat only supports strings, not %s", bsonval.TypeName(v))
		}
		b.WriteString(s)
	}
	return b.String(), nil
}

func changeCase(change func(rune) rune) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		if bsonval.IsNullish(values[0]) {
			return "", nil
		}
		s, ok := values[0].(string)
		if !ok {
			return nil, mongoerr.Unmodelled(name + " of " + bsonval.TypeName(values[0]))
		}
		return mapASCII(change, s), nil
	}
}

// EvaluateMergeObjects implements $mergeObjects on evaluated arguments.
func EvaluateMergeObjects(_ string, values []any) (any, error) {
	if len(values) == 1 {
		if a, ok := values[0].(bson.A); ok {
			values = a
		}
	}
	merged := bson.D{}
	for _, v := range values {
		if bsonval.IsNullish(v) {
			continue
		}
		d, ok := v.(bson.D)
		if !ok {
			return nil, mongoerr.New(40400,
				"$mergeObjects requires object inputs, but input %s is of type %s", bsonval.Format(v), bsonval.TypeName(v))
		}
		for _, field := range d {
			if i := bsonval.FieldIndex(merged, field.Key); i >= 0 {
				merged[i].Value = field.Value
			} else {
				merged = append(merged, field)
			}
		}
	}
	return merged, nil
}

func evaluateIn(_ string, values []any) (any, error) {
	a, ok := values[1].(bson.A)
	if !ok {
		return nil, mongoerr.New(40081, "$in requires an array as a second argument, found: %s", bsonval.TypeName(values[1]))
	}
	return slices.ContainsFunc(a, func(e any) bool { return bsonval.Equal(e, values[0]) }), nil
}

func evaluateSize(_ string, values []any) (any, error) {
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(17124, "The argument to $size must be an array, but was of type: %s",
			bsonval.TypeName(values[0]))
	}
	return int32(len(a)), nil
}

func evaluateArrayElemAt(name string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) || bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	a, ok := values[0].(bson.A)
	if !ok {
		return nil, mongoerr.New(28689, "%s's first argument must be an array, but is %s", name, bsonval.TypeName(values[0]))
	}
	i, ok := bsonval.WholeNumber(values[1])
	if !ok {
		return nil, mongoerr.New(28690,
			"%s's second argument must be a numeric value, but is %s", name, bsonval.TypeName(values[1]))
	}
	if i < 0 {
		i += int64(len(a))
	}
	if i < 0 || i >= int64(len(a)) {
		return bsonval.Missing{}, nil
	}
	return a[i], nil
}

func elementAt(i int32) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) { return evaluateArrayElemAt(name, []any{values[0], i}) }
}

func evaluateConcatArrays(_ string, values []any) (any, error) {
	out := bson.A{}
	for _, v := range values {
		if bsonval.IsNullish(v) {
			return nil, nil
		}
		a, ok := v.(bson.A)
		if !ok {
			return nil, mongoerr.New(28664, "$concatArrays only supports arrays, not %s", bsonval.TypeName(v))
		}
		out = append(out, a...)
	}
	return out, nil
}

// mapASCII changes the case of ASCII letters only, as the server does.
func mapASCII(change func(rune) rune, s string) string {
	out := []byte(s)
	for i, b := range out {
		if b < utf8.RuneSelf {
			out[i] = byte(change(rune(b)))
		}
	}
	return string(out)
}
