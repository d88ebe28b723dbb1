package bsonval

import (
	"math"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Arithmetic keeps the wider of two types, and widens an overflowing int32 to int64. Expressions,
// $inc and $mul share these rules. They differ in how they handle int64 overflow.

// Operation is an arithmetic operation, implemented for each numeric type.
type Operation struct {
	Ints     func(x, y int64) (z int64, fits bool)
	floats   func(x, y float64) float64
	decimals func(x, y scaled) scaled
}

// The arithmetic operations.
var (
	Plus  = &Operation{addInts, func(x, y float64) float64 { return x + y }, addScaled}
	Minus = &Operation{subtractInts, func(x, y float64) float64 { return x - y }, subtractScaled}
	Times = &Operation{MultiplyInts, func(x, y float64) float64 { return x * y }, multiplyScaled}
)

// AddToSum adds a number to a sum. Mixing doubles and decimals is not modelled: MongoDB versions
// differ in how many digits of the double they use.
func AddToSum(sum, v any) (any, error) {
	_, sumIsDouble := sum.(float64)
	_, valueIsDouble := v.(float64)
	if sumIsDouble && IsDecimal(v) || valueIsDouble && IsDecimal(sum) {
		return nil, mongoerr.Unmodelled("a sum of doubles and decimals")
	}
	return Calculate(sum, v, Plus)
}

// SameWidth returns n as an int32 if a and b are both int32 and n fits, otherwise as an int64.
func SameWidth(n int64, a, b any) any {
	_, narrowA := a.(int32)
	_, narrowB := b.(int32)
	if narrowA && narrowB && n >= math.MinInt32 && n <= math.MaxInt32 {
		return int32(n)
	}
	return n
}

func addInts(x, y int64) (int64, bool) { z := x + y; return z, (z > x) == (y > 0) }

func subtractInts(x, y int64) (int64, bool) { z := x - y; return z, (z < x) == (y > 0) }

// MultiplyInts returns x*y and whether it fits in an int64.
func MultiplyInts(x, y int64) (int64, bool) {
	if x == 0 || y == 0 {
		return 0, true
	}
	z := x * y
	return z, z/y == x && (z < 0) == ((x < 0) != (y < 0))
}

// Calculate applies an operation as expressions do: an overflowing int64 becomes a double.
func Calculate(a, b any, op *Operation) (any, error) {
	x, intX := Integer(a)
	y, intY := Integer(b)
	if intX && intY {
		if z, ok := op.Ints(x, y); ok {
			return SameWidth(z, a, b), nil
		}
	}
	f, okX := Float(a)
	g, okY := Float(b)
	if !okX || !okY {
		return CalculateDecimal(a, b, op.decimals)
	}
	return op.floats(f, g), nil
}
