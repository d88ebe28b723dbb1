package bsonval

import (
	"math"
	"math/big"
	"strconv"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// Arithmetic on Decimal128 by IEEE 754-2008, as servers do it: a result has at most 34 digits, a
// half goes to the even digit, and zeros at the end count: 1.10 + 2.20 is 3.30. Source:
// src/mongo/platform/decimal128.h.

const decimalDigits = 34

// scaled is a number that is neither infinite nor NaN: digits * 10^exponent, with a sign, which
// zero has, too.
type scaled struct {
	digits   *big.Int // not below zero
	exponent int
	negative bool
}

// scale reads a number of any type. A double counts with 15 digits, zeros at the end among them.
// Source: src/mongo/platform/decimal128.cpp, the constructor for doubles.
func scale(v any) (scaled, bool) {
	if n, ok := Integer(v); ok {
		digits := big.NewInt(n)
		return scaled{digits: digits.Abs(digits), negative: n < 0}, true
	}
	if f, ok := v.(float64); ok {
		if f == 0 {
			return scaled{digits: new(big.Int), negative: math.Signbit(f)}, true
		}
		v, _ = bson.ParseDecimal128(strconv.FormatFloat(f, 'e', 14, 64))
	}
	d, ok := v.(bson.Decimal128)
	digits, exponent, err := d.BigInt()
	if !ok || err != nil {
		return scaled{}, false
	}
	high, _ := d.GetBytes()
	return scaled{digits.Abs(digits), exponent, high>>63 == 1}, true
}

// value rounds to what a Decimal128 can hold.
func (d scaled) value() bson.Decimal128 {
	digits, exponent := d.digits, d.exponent
	if more := max(len(digits.String())-decimalDigits, bson.MinDecimal128Exp-exponent); more > 0 {
		unit, rest := powerOfTen(more), new(big.Int)
		digits, rest = new(big.Int).QuoRem(digits, unit, rest)
		if half := rest.Lsh(rest, 1).Cmp(unit); half > 0 || half == 0 && digits.Bit(0) == 1 {
			digits.Add(digits, big.NewInt(1))
		}
		exponent += more
	}
	rounded, ok := bson.ParseDecimal128FromBigInt(digits, exponent)
	if !ok {
		rounded, _ = bson.ParseDecimal128("Infinity")
	}
	high, low := rounded.GetBytes()
	if d.negative {
		high |= 1 << 63
	}
	return bson.NewDecimal128(high, low)
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

func IsDecimal(v any) bool { _, is := v.(bson.Decimal128); return is }

// decimally computes with two numbers of which one is a decimal.
func Decimally(a, b any, compute func(x, y scaled) scaled) (any, error) {
	x, okX := scale(a)
	y, okY := scale(b)
	if !okX || !okY {
		return nil, mongoerr.Unmodelled("arithmetic on a decimal with what is infinite or no number")
	}
	return compute(x, y).value(), nil
}

func addScaled(x, y scaled) scaled {
	exponent := min(x.exponent, y.exponent)
	sum := new(big.Int)
	for _, d := range []scaled{x, y} {
		digits := new(big.Int).Mul(d.digits, powerOfTen(d.exponent-exponent))
		if d.negative {
			digits.Neg(digits)
		}
		sum.Add(sum, digits)
	}
	negative := sum.Sign() < 0 || sum.Sign() == 0 && x.negative && y.negative
	return scaled{sum.Abs(sum), exponent, negative}
}

func subtractScaled(x, y scaled) scaled {
	y.negative = !y.negative
	return addScaled(x, y)
}

func multiplyScaled(x, y scaled) scaled {
	return scaled{new(big.Int).Mul(x.digits, y.digits), x.exponent + y.exponent, x.negative != y.negative}
}

// divideScaled divides by what is not zero.
func DivideScaled(x, y scaled) scaled {
	const extra = 2*decimalDigits + 2 // so that there is always more than a Decimal128 can hold
	digits, rest := new(big.Int).QuoRem(new(big.Int).Mul(x.digits, powerOfTen(extra)), y.digits, new(big.Int))
	d := scaled{digits, x.exponent - y.exponent - extra, x.negative != y.negative}
	if rest.Sign() != 0 {
		digits.SetBit(digits, 0, 1) // what is left is too small to see, but it decides a half
		return d
	}
	for ten := big.NewInt(10); d.exponent < x.exponent-y.exponent; d.exponent++ {
		shorter, last := new(big.Int).QuoRem(d.digits, ten, new(big.Int))
		if last.Sign() != 0 {
			break
		}
		d.digits = shorter
	}
	return d
}

// isMultiple divides as decimals, so that 0.3 is a multiple of 0.1. The divisor is not zero.
func IsMultiple(v, divisor any) bool {
	x, okX := scale(v)
	y, okY := scale(divisor)
	return okX && okY &&
		new(big.Rat).Quo(decimalRational(x.value()), decimalRational(y.value())).IsInt()
}
