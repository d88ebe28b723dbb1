package bsonval

import (
	"math"
	"math/big"
	"strconv"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Decimal128 arithmetic follows IEEE 754-2008, as on the server: a result has at most 34 digits,
// ties round to even, and trailing zeros are significant (1.10 + 2.20 is 3.30). Source:
// src/mongo/platform/decimal128.h.

const decimalDigits = 34

// scaled is a finite number, digits * 10^exponent. The sign is separate, so zero has one too.
type scaled struct {
	digits   *big.Int // never negative
	exponent int
	negative bool
}

// scale converts a number of any type. A double gets 15 digits, including trailing zeros. Source:
// src/mongo/platform/decimal128.cpp, the constructor for doubles.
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

// value rounds to a Decimal128.
func (d scaled) value() bson.Decimal128 {
	digits, exponent := d.digits, d.exponent
	if excess := max(len(digits.String())-decimalDigits, bson.MinDecimal128Exp-exponent); excess > 0 {
		unit, rest := powerOfTen(excess), new(big.Int)
		digits, rest = new(big.Int).QuoRem(digits, unit, rest)
		if half := rest.Lsh(rest, 1).Cmp(unit); half > 0 || half == 0 && digits.Bit(0) == 1 {
			digits.Add(digits, big.NewInt(1))
		}
		exponent += excess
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

// IsDecimal reports whether v is a Decimal128.
func IsDecimal(v any) bool { _, is := v.(bson.Decimal128); return is }

// CalculateDecimal applies compute to two numbers, at least one of which is a decimal.
func CalculateDecimal(a, b any, compute func(x, y scaled) scaled) (any, error) {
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

// DivideScaled returns x/y. y must not be zero.
func DivideScaled(x, y scaled) scaled {
	const extra = 2*decimalDigits + 2 // always more digits than a Decimal128 holds
	digits, rest := new(big.Int).QuoRem(new(big.Int).Mul(x.digits, powerOfTen(extra)), y.digits, new(big.Int))
	d := scaled{digits, x.exponent - y.exponent - extra, x.negative != y.negative}
	if rest.Sign() != 0 {
		digits.SetBit(digits, 0, 1) // sticky bit: the remainder breaks a rounding tie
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

// IsMultiple reports whether v is a multiple of a non-zero divisor. It divides as decimals, so 0.3
// is a multiple of 0.1.
func IsMultiple(v, divisor any) bool {
	x, okX := scale(v)
	y, okY := scale(divisor)
	return okX && okY &&
		new(big.Rat).Quo(decimalRational(x.value()), decimalRational(y.value())).IsInt()
}
