package expr

import (
	"math"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func evaluateAdd(_ string, values []any) (any, error) {
	var date, hasDate = bson.DateTime(0), false
	var sum any = int32(0)
	for _, v := range values {
		switch x := v.(type) {
		case nil, bsonval.Missing, bson.Undefined:
			return nil, nil
		case bson.DateTime:
			if hasDate {
				return nil, mongoerr.New(16612, "only one date allowed in an $add expression")
			}
			date, hasDate = x, true
			continue
		}
		if bsonval.ClassOf(v) != bsonval.ClassNumber {
			return nil, mongoerr.New(mongoerr.TypeMismatch, "$add only supports numeric or date types, not %s",
				bsonval.TypeName(v))
		}
		var err error
		if sum, err = bsonval.AddToSum(sum, v); err != nil {
			return nil, err
		}
	}
	if hasDate {
		return addMillis(date, sum, 1)
	}
	return sum, nil
}

// addMillis adds milliseconds to a date, rounding a fractional amount.
func addMillis(date bson.DateTime, by any, sign int64) (any, error) {
	n, ok := bsonval.Integer(by)
	if !ok {
		f, ok := by.(float64)
		if !ok {
			return nil, mongoerr.Unmodelled("a date and a decimal")
		}
		if f = math.Round(f); math.IsNaN(f) || math.Abs(f) >= 1<<62 {
			return nil, mongoerr.New(mongoerr.Overflow, "date overflow")
		}
		n = int64(f)
	}
	return date + bson.DateTime(sign*n), nil
}

func evaluateSubtract(_ string, values []any) (any, error) {
	a, b := values[0], values[1]
	if bsonval.IsNullish(a) || bsonval.IsNullish(b) {
		return nil, nil
	}
	if date, ok := a.(bson.DateTime); ok {
		if other, ok := b.(bson.DateTime); ok {
			return int64(date - other), nil
		}
		if bsonval.ClassOf(b) == bsonval.ClassNumber {
			return addMillis(date, b, -1)
		}
	}
	if bsonval.ClassOf(a) != bsonval.ClassNumber || bsonval.ClassOf(b) != bsonval.ClassNumber {
		return nil, mongoerr.New(mongoerr.TypeMismatch, "can't $subtract %s from %s", bsonval.TypeName(b), bsonval.TypeName(a))
	}
	return bsonval.Calculate(a, b, bsonval.Minus)
}

func evaluateMultiply(_ string, values []any) (any, error) {
	var product any = int32(1)
	for _, v := range values {
		if bsonval.IsNullish(v) {
			return nil, nil
		}
		if bsonval.ClassOf(v) != bsonval.ClassNumber {
			return nil, mongoerr.New(mongoerr.TypeMismatch, "$multiply only supports numeric types, not %s", bsonval.TypeName(v))
		}
		var err error
		if product, err = bsonval.Calculate(product, v, bsonval.Times); err != nil {
			return nil, err
		}
	}
	return product, nil
}

func evaluateDivide(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) || bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	if bsonval.ClassOf(values[0]) != bsonval.ClassNumber || bsonval.ClassOf(values[1]) != bsonval.ClassNumber {
		return nil, mongoerr.New(mongoerr.TypeMismatch,
			"$divide only supports numeric types, not %s and %s", bsonval.TypeName(values[0]), bsonval.TypeName(values[1]))
	}
	if bsonval.Equal(values[1], int32(0)) {
		return nil, mongoerr.New(mongoerr.BadValue, "can't $divide by zero")
	}
	x, okX := bsonval.Float(values[0])
	y, okY := bsonval.Float(values[1])
	if !okX || !okY {
		return bsonval.CalculateDecimal(values[0], values[1], bsonval.DivideScaled)
	}
	return x / y, nil
}

func evaluateMod(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) || bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	x, intX := bsonval.Integer(values[0])
	y, intY := bsonval.Integer(values[1])
	if intX && intY {
		if y == 0 {
			return nil, mongoerr.New(16610, "can't $mod by zero")
		}
		return bsonval.SameWidth(x%y, values[0], values[1]), nil
	}
	f, okX := bsonval.Float(values[0])
	g, okY := bsonval.Float(values[1])
	if !okX || !okY {
		return nil, mongoerr.New(16611,
			"$mod only supports numeric types, not %s and %s", bsonval.TypeName(values[0]), bsonval.TypeName(values[1]))
	}
	if g == 0 {
		return nil, mongoerr.New(16610, "can't $mod by zero")
	}
	return math.Mod(f, g), nil
}

func evaluateAbs(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case int32:
		if v == math.MinInt32 {
			return -int64(v), nil
		}
		return max(v, -v), nil
	case int64:
		if v == math.MinInt64 {
			return nil, mongoerr.New(28680, "can't take $abs of long long min")
		}
		return max(v, -v), nil
	case float64:
		return math.Abs(v), nil
	}
	return nil, mongoerr.New(28765, "$abs only supports numeric types, not %s", bsonval.TypeName(values[0]))
}

func rounding(round func(float64) float64) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		switch v := values[0].(type) {
		case nil, bsonval.Missing, bson.Undefined:
			return nil, nil
		case int32, int64:
			return v, nil
		case float64:
			return round(v), nil
		}
		return nil, mongoerr.New(28765, "%s only supports numeric types, not %s", name, bsonval.TypeName(values[0]))
	}
}

func conversionError(v any, to string) error {
	return mongoerr.New(241, "Unsupported conversion from %s to %s in $convert with no onError value", bsonval.TypeName(v), to)
}

func evaluateToLong(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case bool:
		return map[bool]int64{true: 1}[v], nil
	case bson.DateTime:
		return int64(v), nil
	case string:
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return nil, mongoerr.New(241, "Failed to parse number '%s' in $convert with no onError value", v)
		}
		return n, nil
	case int32, int64, float64, bson.Decimal128:
		if n, ok := bsonval.Truncated(v); ok {
			return n, nil
		}
		return nil, mongoerr.New(241,
			"Conversion would overflow target type in $convert with no onError value: %s", bsonval.Format(v))
	}
	return nil, conversionError(values[0], "long")
}

func evaluateToInt(name string, values []any) (any, error) {
	if _, date := values[0].(bson.DateTime); date {
		return nil, conversionError(values[0], "int")
	}
	v, err := evaluateToLong(name, values)
	if v == nil || err != nil {
		return nil, err
	}
	n := v.(int64)
	if n < math.MinInt32 || n > math.MaxInt32 {
		return nil, mongoerr.New(241, "Conversion would overflow target type in $convert with no onError value: %d", n)
	}
	return int32(n), nil
}

func evaluateToDouble(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case bool:
		return map[bool]float64{true: 1}[v], nil
	case bson.DateTime:
		return float64(v), nil
	case string:
		f, err := strconv.ParseFloat(v, 64)
		if err != nil {
			return nil, mongoerr.New(241, "Failed to parse number '%s' in $convert with no onError value", v)
		}
		return f, nil
	case int32, int64, float64, bson.Decimal128:
		if exact, special := bsonval.Rational(v); special == 0 {
			f, _ := exact.Float64()
			return f, nil
		}
		if f, ok := v.(float64); ok {
			return f, nil
		}
	}
	return nil, conversionError(values[0], "double")
}

func evaluateToDate(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case bson.DateTime:
		return v, nil
	case bson.Timestamp:
		return bson.DateTime(int64(v.T) * 1000), nil
	case bson.ObjectID:
		return bson.NewDateTimeFromTime(v.Timestamp()), nil
	case int64, float64, bson.Decimal128:
		if n, ok := bsonval.Truncated(v); ok {
			return bson.DateTime(n), nil
		}
	case string:
		t, err := parseFreeformDate(v, time.UTC)
		if err != nil {
			return nil, err
		}
		return bson.NewDateTimeFromTime(t), nil
	}
	return nil, conversionError(values[0], "date")
}

func evaluateToBool(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	return bsonval.Truthy(values[0]), nil
}

func evaluateToString(_ string, values []any) (any, error) {
	switch v := values[0].(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return nil, nil
	case string:
		return v, nil
	case bson.ObjectID:
		return v.Hex(), nil
	case bson.DateTime:
		return v.Time().UTC().Format("2006-01-02T15:04:05.000Z"), nil
	case float64:
		return formatDouble(v), nil
	case bool, int32, int64, bson.Decimal128:
		return bsonval.Format(v), nil
	}
	return nil, conversionError(values[0], "string")
}

// formatDouble formats a double as $toString does: with an exponent from 1e16 up and below 0.0001.
// Source: src/mongo/db/pipeline/expression.cpp, performFormatDouble, and
// src/mongo/bson/util/builder.h, which delegates to the fmt library.
func formatDouble(v float64) string {
	switch abs := math.Abs(v); {
	case math.IsInf(v, 0):
		return map[bool]string{true: "-Infinity", false: "Infinity"}[v < 0]
	case abs >= 1e16 || abs < 1e-4 && abs > 0:
		return strconv.FormatFloat(v, 'e', -1, 64)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}
