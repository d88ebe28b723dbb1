package bsonval

import (
	"math"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// Arithmetic keeps the wider of two types, and widens an int32 that overflows to int64; that is
// what expressions and $inc and $mul share. They differ in what becomes of an int64 that overflows.

// operation is one kind of arithmetic, on each type of numbers.
type Operation struct {
	Ints     func(x, y int64) (z int64, fits bool)
	floats   func(x, y float64) float64
	decimals func(x, y scaled) scaled
}

var (
	Plus  = &Operation{addInts, func(x, y float64) float64 { return x + y }, addScaled}
	Minus = &Operation{subtractInts, func(x, y float64) float64 { return x - y }, subtractScaled}
	Times = &Operation{MultiplyInts, func(x, y float64) float64 { return x * y }, multiplyScaled}
)

// total adds a number to a sum. Releases of MongoDB differ in how many digits of a double they add
// to a decimal.
func Total(sum, v any) (any, error) {
	_, double := sum.(float64)
	_, another := v.(float64)
	if double && IsDecimal(v) || another && IsDecimal(sum) {
		return nil, mongoerr.Unmodelled("a sum of doubles and decimals")
	}
	return Widened(sum, v, Plus)
}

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

func MultiplyInts(x, y int64) (int64, bool) {
	if x == 0 || y == 0 {
		return 0, true
	}
	z := x * y
	return z, z/y == x && (z < 0) == ((x < 0) != (y < 0))
}

// widened is the arithmetic of expressions: an int64 that overflows becomes a double.
func Widened(a, b any, by *Operation) (any, error) {
	x, intX := Integer(a)
	y, intY := Integer(b)
	if intX && intY {
		if z, ok := by.Ints(x, y); ok {
			return SameWidth(z, a, b), nil
		}
	}
	f, okX := Float(a)
	g, okY := Float(b)
	if !okX || !okY {
		return Decimally(a, b, by.decimals)
	}
	return by.floats(f, g), nil
}
