package expr

import (
	"math"
	"strconv"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// More operators on numbers, and conversions. Sources: manual, "Arithmetic Expression Operators"
// and "$convert"; codes from src/mongo/db/pipeline/expression.cpp. Functions whose last digit
// depends on the machine, such as $sin and $exp, are left out.

var numberFunctions = map[string]*Function{
	"$sum":        strict(0, -1, accumulate("$sum")),
	"$avg":        strict(0, -1, accumulate("$avg")),
	"$round":      strict(1, 2, withoutDecimals(toPlace(math.RoundToEven))),
	"$trunc":      strict(1, 2, withoutDecimals(toPlace(math.Trunc))),
	"$sqrt":       strict(1, 1, withoutDecimals(evaluateSqrt)),
	"$pow":        strict(2, 2, withoutDecimals(evaluatePow)),
	"$toObjectId": strict(1, 1, evaluateToObjectID),
}

// accumulate applies an accumulator to the arguments, or to the elements of a single array
// argument.
func accumulate(accumulator string) func(string, []any) (any, error) {
	return func(_ string, values []any) (any, error) {
		if len(values) == 1 {
			if a, ok := values[0].(bson.A); ok {
				values = a
			}
		}
		sum := Accumulators[accumulator]()
		for _, v := range values {
			if err := sum.Add(v); err != nil {
				return nil, err
			}
		}
		return sum.Result(), nil
	}
}

// toPlace rounds to a decimal place. A negative place is left of the decimal point.
func toPlace(round func(float64) float64) func(string, []any) (any, error) {
	whole := rounding(round)
	return func(name string, values []any) (any, error) {
		if len(values) == 1 || bsonval.IsNullish(values[0]) {
			return whole(name, values[:1])
		}
		if bsonval.IsNullish(values[1]) {
			return nil, nil
		}
		place, ok := bsonval.WholeNumber(values[1])
		if !ok || place < -20 || place > 100 {
			return nil, mongoerr.New(51083, "cannot apply %s with precision value %s value must be in [-20, 100]",
				name, bsonval.Format(values[1]))
		}
		if n, isInt := bsonval.Integer(values[0]); isInt {
			if place >= 0 {
				return values[0], nil
			}
			return bsonval.SameWidth(roundInteger(n, -place, name == "$round"), values[0], values[0]), nil
		}
		f, ok := values[0].(float64)
		switch {
		case !ok:
			return nil, mongoerr.New(51081, "%s only supports numeric types, not %s", name, bsonval.TypeName(values[0]))
		case place <= 0:
			unit := math.Pow10(int(-place))
			return round(f/unit) * unit, nil
		case math.IsNaN(f) || math.IsInf(f, 0):
			return f, nil
		case name == "$round":
			return strconv.ParseFloat(strconv.FormatFloat(f, 'f', int(place), 64), 64)
		}
		digits := strconv.FormatFloat(f, 'f', 1100, 64) // enough for the exact value of any double
		return strconv.ParseFloat(digits[:len(digits)-1100+int(place)], 64)
	}
}

// roundInteger truncates the last digits, or rounds half to even if nearest is true.
func roundInteger(n, digits int64, nearest bool) int64 {
	if digits > 18 {
		return 0
	}
	unit := int64(1)
	for range digits {
		unit *= 10
	}
	quotient, rest := n/unit, n%unit
	if twice := 2 * max(rest, -rest); nearest && (twice > unit || twice == unit && quotient%2 != 0) {
		quotient += map[bool]int64{true: 1, false: -1}[n > 0]
	}
	return quotient * unit
}

func evaluateSqrt(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	f, ok := bsonval.Float(values[0])
	if !ok {
		return nil, mongoerr.New(28765, "$sqrt only supports numeric types, not %s", bsonval.TypeName(values[0]))
	}
	if f < 0 {
		return nil, mongoerr.New(28714, "$sqrt's argument must be greater than or equal to 0")
	}
	return math.Sqrt(f), nil
}

func evaluatePow(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) || bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	base, okBase := bsonval.Float(values[0])
	if !okBase {
		return nil, mongoerr.New(28762, "$pow's base must be numeric, not %s", bsonval.TypeName(values[0]))
	}
	if bsonval.ClassOf(values[1]) != bsonval.ClassNumber {
		return nil, mongoerr.New(28763, "$pow's exponent must be numeric, not %s", bsonval.TypeName(values[1]))
	}
	exponent, whole := bsonval.WholeNumber(values[1])
	switch {
	case !whole || exponent > 1<<20 || exponent < -1<<20:
		return nil, mongoerr.Unmodelled("$pow with an exponent that is not whole") // its last digit depends on the machine
	case base == 0 && exponent < 0:
		return nil, mongoerr.New(28764, "$pow cannot take a base of 0 and a negative exponent")
	}
	n, isInt := bsonval.Integer(values[0])
	_, intExponent := bsonval.Integer(values[1])
	if !isInt || !intExponent || exponent < 0 {
		return math.Pow(base, float64(exponent)), nil
	}
	product := int64(1)
	for range exponent {
		var ok bool
		if product, ok = bsonval.MultiplyInts(product, n); !ok {
			return math.Pow(base, float64(exponent)), nil
		}
		if product == 0 || product == 1 && n == 1 {
			break
		}
	}
	return bsonval.SameWidth(product, values[0], values[1]), nil
}

func evaluateToObjectID(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case bson.ObjectID:
		return v, nil
	case string:
		id, err := bson.ObjectIDFromHex(v)
		if err != nil {
			return nil, mongoerr.New(mongoerr.ConversionFailure,
				"Failed to parse objectId '%s' in $convert with no onError value: "+
					"Invalid string length for parsing to OID, expected 24 but found %d", v, len(v))
		}
		return id, nil
	}
	return nil, conversionError(values[0], "objectId")
}

// conversions maps the target type of $convert, by alias and by number, to its operator.
var conversions = map[any]string{
	"double": "$toDouble", int32(1): "$toDouble",
	"string": "$toString", int32(2): "$toString",
	"objectId": "$toObjectId", int32(7): "$toObjectId",
	"bool": "$toBool", int32(8): "$toBool",
	"date": "$toDate", int32(9): "$toDate",
	"int": "$toInt", int32(16): "$toInt",
	"long": "$toLong", int32(18): "$toLong",
}

func parseConvert(name string, value any) (Expression, error) {
	return signature{"input:50667 to:50668 onError onNull", 50666, 50667}.parse(name, value, func(p *parameters) (any, error) {
		to, err := p.value("to", nil)
		if err != nil {
			return nil, err
		}
		input, err := p.value("input", nil)
		if err != nil || bsonval.IsNullish(to) {
			return nil, err
		}
		if bsonval.IsNullish(input) {
			return p.value("onNull", nil)
		}
		if n, ok := bsonval.WholeNumber(to); ok {
			to = int32(n)
		}
		operator := ""
		switch to.(type) {
		case string, int32:
			operator = conversions[to]
		}
		if operator == "" {
			return nil, mongoerr.Unmodelled("$convert to " + bsonval.Format(to))
		}
		v, err := functions[operator].strict(operator, []any{input})
		if err != nil && p.has("onError") {
			return p.value("onError", nil)
		}
		return v, err
	})
}

// withoutDecimals wraps a function that is not modelled for decimals, so that it rejects them.
func withoutDecimals(f func(string, []any) (any, error)) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		for _, v := range values {
			if bsonval.IsDecimal(v) {
				return nil, mongoerr.Unmodelled(name + " with decimals")
			}
		}
		return f(name, values)
	}
}
