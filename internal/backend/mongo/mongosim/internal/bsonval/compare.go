package bsonval

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Class is the rank of a BSON type in the cross-type sort order. Types of one class are compared by
// value. Source: MongoDB manual, "Comparison/Sort Order". The numbers follow the server's order
// (canonicalizeBSONType) and are all between 1 and 127, which the key encoding relies on.
type Class uint8

// The classes, in sort order.
const (
	ClassMinKey    Class = 1
	ClassUndefined Class = 2 // and missing
	ClassNull      Class = 5
	ClassNumber    Class = 10
	ClassString    Class = 15 // and symbol
	ClassObject    Class = 20
	ClassArray     Class = 25
	classBinary    Class = 30
	classObjectID  Class = 35
	classBool      Class = 40
	ClassDate      Class = 45
	classTimestamp Class = 47
	ClassRegex     Class = 50
	classDBPointer Class = 55
	classCode      Class = 60
	classScoped    Class = 65
	ClassMaxKey    Class = 127
)

// ClassOf returns the class of a canonical value.
func ClassOf(v any) Class {
	switch v.(type) {
	case string, bson.Symbol:
		return ClassString
	case int32, int64, float64, bson.Decimal128:
		return ClassNumber
	case bson.DateTime:
		return ClassDate
	case nil:
		return ClassNull
	case bool:
		return classBool
	case bson.D:
		return ClassObject
	case bson.A:
		return ClassArray
	case bson.Timestamp:
		return classTimestamp
	case bson.ObjectID:
		return classObjectID
	case bson.Binary:
		return classBinary
	case bson.Regex:
		return ClassRegex
	case bson.JavaScript:
		return classCode
	case bson.CodeWithScope:
		return classScoped
	case bson.DBPointer:
		return classDBPointer
	case bson.MinKey:
		return ClassMinKey
	case bson.MaxKey:
		return ClassMaxKey
	default:
		return ClassUndefined
	}
}

// Compare orders two canonical values as MongoDB sorts them.
func Compare(a, b any) int {
	if x, ok := a.(string); ok {
		if y, ok := b.(string); ok {
			return strings.Compare(x, y)
		}
	}
	ca, cb := ClassOf(a), ClassOf(b)
	if ca != cb {
		return cmp.Compare(ca, cb)
	}
	switch ca {
	case ClassNumber:
		return CompareNumbers(a, b)
	case ClassString:
		return strings.Compare(text(a), text(b))
	case ClassObject:
		return CompareDocuments(a.(bson.D), b.(bson.D))
	case ClassArray:
		return CompareArrays(a.(bson.A), b.(bson.A))
	case classBinary:
		return compareBinaries(a.(bson.Binary), b.(bson.Binary))
	case classObjectID:
		x, y := a.(bson.ObjectID), b.(bson.ObjectID)
		return bytes.Compare(x[:], y[:])
	case classBool:
		return compareBools(a.(bool), b.(bool))
	case ClassDate:
		return cmp.Compare(a.(bson.DateTime), b.(bson.DateTime))
	case classTimestamp:
		return a.(bson.Timestamp).Compare(b.(bson.Timestamp))
	case ClassRegex:
		x, y := a.(bson.Regex), b.(bson.Regex)
		return cmp.Or(strings.Compare(x.Pattern, y.Pattern), strings.Compare(x.Options, y.Options))
	case classDBPointer:
		x, y := a.(bson.DBPointer), b.(bson.DBPointer)
		return cmp.Or(cmp.Compare(len(x.DB), len(y.DB)), strings.Compare(x.DB, y.DB), bytes.Compare(x.Pointer[:], y.Pointer[:]))
	case classCode:
		return strings.Compare(string(a.(bson.JavaScript)), string(b.(bson.JavaScript)))
	case classScoped:
		x, y := a.(bson.CodeWithScope), b.(bson.CodeWithScope)
		return cmp.Or(strings.Compare(string(x.Code), string(y.Code)), Compare(x.Scope, y.Scope))
	}
	return 0 // the classes with one value
}

// Equal reports whether two values are equal in a query. Numbers of different types can be equal.
func Equal(a, b any) bool {
	switch x := a.(type) {
	case string:
		if y, ok := b.(string); ok {
			return x == y
		}
	case bson.DateTime:
		y, ok := b.(bson.DateTime)
		return ok && x == y
	case int32:
		if y, ok := b.(int32); ok {
			return x == y
		}
	}
	return Compare(a, b) == 0
}

// Identical reports whether two values have the same type and encoding, so that overwriting one
// with the other changes nothing.
func Identical(a, b any) bool {
	switch x := a.(type) {
	case string:
		y, ok := b.(string)
		return ok && x == y
	case int32, int64, bson.DateTime, bson.Timestamp, bson.ObjectID, bool, nil, bson.Decimal128, bson.Regex,
		bson.JavaScript, bson.Symbol, bson.DBPointer, bson.Undefined, bson.MinKey, bson.MaxKey, Missing:
		return a == b
	case float64:
		y, ok := b.(float64)
		return ok && math.Float64bits(x) == math.Float64bits(y)
	case bson.D:
		y, ok := b.(bson.D)
		return ok && IdenticalDocuments(x, y)
	case bson.A:
		y, ok := b.(bson.A)
		return ok && IdenticalArrays(x, y)
	case bson.Binary:
		y, ok := b.(bson.Binary)
		return ok && x.Equal(y)
	case bson.CodeWithScope:
		y, ok := b.(bson.CodeWithScope)
		return ok && x.Code == y.Code && Identical(x.Scope, y.Scope)
	}
	return false
}

// IdenticalDocuments is Identical for documents.
func IdenticalDocuments(x, y bson.D) bool {
	if len(x) != len(y) {
		return false
	}
	if len(x) == 0 || &x[0] == &y[0] {
		return true
	}
	for i := range x {
		if x[i].Key != y[i].Key || !Identical(x[i].Value, y[i].Value) {
			return false
		}
	}
	return true
}

// IdenticalArrays is Identical for arrays.
func IdenticalArrays(x, y bson.A) bool {
	if len(x) != len(y) {
		return false
	}
	for i := range x {
		if !Identical(x[i], y[i]) {
			return false
		}
	}
	return true
}

// CompareDocuments compares field by field: the value's class, then the name, then the value. A
// prefix sorts before the longer document. Source: manual, "Comparison/Sort Order", "Objects".
func CompareDocuments(x, y bson.D) int {
	for i := range min(len(x), len(y)) {
		if c := cmp.Compare(ClassOf(x[i].Value), ClassOf(y[i].Value)); c != 0 {
			return c
		}
		if c := strings.Compare(x[i].Key, y[i].Key); c != 0 {
			return c
		}
		if c := Compare(x[i].Value, y[i].Value); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(x), len(y))
}

// CompareArrays compares element by element. A prefix sorts before the longer array.
func CompareArrays(x, y bson.A) int {
	for i := range min(len(x), len(y)) {
		if c := Compare(x[i], y[i]); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(x), len(y))
}

// compareBinaries orders by length, then subtype, then content. Source: manual, "Comparison/Sort
// Order", "BinData".
func compareBinaries(x, y bson.Binary) int {
	return cmp.Or(cmp.Compare(len(x.Data), len(y.Data)), cmp.Compare(x.Subtype, y.Subtype), bytes.Compare(x.Data, y.Data))
}

func compareBools(x, y bool) int {
	switch {
	case x == y:
		return 0
	case y:
		return -1
	}
	return 1
}

func text(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	return string(v.(bson.Symbol))
}

// CompareNumbers compares numbers of any type by value. NaN equals itself and sorts below every
// other number.
func CompareNumbers(a, b any) int {
	x, xInt := Integer(a)
	y, yInt := Integer(b)
	if xInt && yInt {
		return cmp.Compare(x, y)
	}
	f, fIs := a.(float64)
	g, gIs := b.(float64)
	switch {
	case fIs && gIs:
		return cmp.Compare(f, g) // NaN sorts first, and -0 equals 0
	case fIs && yInt:
		return -compareIntFloat(y, f)
	case xInt && gIs:
		return compareIntFloat(x, g)
	}
	return compareDecimals(a, b)
}

// Integer returns the value of an int32 or int64.
func Integer(v any) (int64, bool) {
	switch v := v.(type) {
	case int32:
		return int64(v), true
	case int64:
		return v, true
	}
	return 0, false
}

// compareIntFloat is exact even if a float64 cannot represent the integer.
func compareIntFloat(n int64, f float64) int {
	switch {
	case math.IsNaN(f):
		return 1
	case f >= 1<<63:
		return -1
	case f < -1<<63:
		return 1
	}
	whole, fraction := math.Modf(f)
	return cmp.Or(cmp.Compare(n, int64(whole)), cmp.Compare(0, fraction))
}

func compareDecimals(a, b any) int {
	x, xSpecial := Rational(a)
	y, ySpecial := Rational(b)
	if xSpecial != ySpecial || x == nil || y == nil {
		return cmp.Compare(xSpecial, ySpecial)
	}
	return x.Cmp(y)
}

// Rational returns the exact value of a finite number. Otherwise special is -2 for NaN, -1 for -Inf
// and 1 for +Inf.
func Rational(v any) (exact *big.Rat, special int) {
	switch v := v.(type) {
	case int32:
		return new(big.Rat).SetInt64(int64(v)), 0
	case int64:
		return new(big.Rat).SetInt64(v), 0
	case float64:
		switch {
		case math.IsNaN(v):
			return nil, -2
		case math.IsInf(v, -1):
			return nil, -1
		case math.IsInf(v, 1):
			return nil, 1
		}
		return new(big.Rat).SetFloat64(v), 0
	case bson.Decimal128:
		if v.IsNaN() {
			return nil, -2
		}
		if s := v.IsInf(); s != 0 {
			return nil, s
		}
		return decimalRational(v), 0
	}
	return nil, -2
}

func decimalRational(d bson.Decimal128) *big.Rat {
	digits, exponent, err := d.BigInt()
	if err != nil {
		return new(big.Rat)
	}
	power := powerOfTen(max(exponent, -exponent))
	if exponent < 0 {
		return new(big.Rat).SetFrac(digits, power)
	}
	return new(big.Rat).SetInt(digits.Mul(digits, power))
}
